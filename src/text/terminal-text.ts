import { escapeUnsafeInJson, maskUnsafe } from '../base/unsafe-characters.ts';

/** Text for people, without the characters that a terminal would obey. */

/** One line for people, with `?` for each unsafe character. */
export const printable = (text: string): string => maskUnsafe(text);

/** For a message of several lines. Each line after the first begins with two spaces. */
export const printableLines = (text: string): string => text.split('\n  ').map(printable).join('\n  ');

/** A line of standard output. A program that reads it gets the exact text. */
export const shown = (text: string, terminal = process.stdout.isTTY): string =>
  terminal ? printable(text) : text;

/** JSON of the same value as JSON.stringify gives. */
export const jsonText = (value: unknown, indent?: number): string =>
  escapeUnsafeInJson(JSON.stringify(value, null, indent));

/** Tells the user of a likely slip that does not stop the command. */
export function warn(message: string): void {
  process.stderr.write(`ringfs: ${printableLines(message)}\n`);
}

const guarded = new WeakSet<object>();

/**
 * Masks the unsafe characters of every string that is written to `stream` while `isForPeople`. Only
 * line feeds and tabs stay, because they may be layout. Bytes pass unchanged: they are the content
 * of files, or come from withControls().
 */
function guard(stream: NodeJS.WriteStream, isForPeople: () => boolean): void {
  if (guarded.has(stream)) return;
  guarded.add(stream);
  const write = stream.write.bind(stream) as (...args: unknown[]) => boolean;
  stream.write = (data: unknown, ...rest: unknown[]): boolean =>
    write(typeof data === 'string' && isForPeople() ? maskUnsafe(data, '\n\t') : data, ...rest);
}

/** From now on, no command can send an unsafe character to a terminal by mistake. */
export function guardTerminal({ stdout, stderr }: Pick<NodeJS.Process, 'stdout' | 'stderr'> = process): void {
  guard(stdout, () => stdout.isTTY);
  guard(stderr, () => true);
}

/** Output with colours or moves of the cursor, which guardTerminal() lets pass. */
export const withControls = (text: string): Uint8Array => Buffer.from(text);

export const hasTerminal = (): boolean => process.stdout.isTTY && process.stdin.isTTY;
