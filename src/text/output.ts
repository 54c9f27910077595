import { once } from 'node:events';
import { fchmodSync, fstatSync } from 'node:fs';
import widthOf from 'fast-string-width';
import { formatBytes } from '../base/format-bytes.ts';
import { jsonText, printable } from './terminal-text.ts';

/** Answers of commands on standard output. */
const STDOUT = 1;
/** The width that tables for people keep to. */
export const TABLE_COLUMNS = 100;
/** A shorter cell would tell nothing. */
const CELL_CHARACTERS_MIN = 10;
const CLAUSE_END = /(?<=[:;]) /;
const INDENT = '  ';

export function printJson(value: unknown): void {
  process.stdout.write(`${jsonText(value, 2)}\n`);
}

export function printLines(lines: readonly string[]): void {
  process.stdout.write(lines.map((line) => `${printable(line)}\n`).join(''));
}

/** Prints the result of a command: `lines` for people, or `json` with the mark of a dry run. */
export function report(
  flags: DryRunFlags & { readonly json?: boolean | undefined },
  json: object,
  lines: string | readonly string[],
): void {
  if (flags.json === true) printJson({ ...json, ...dryRunJson(flags) });
  else printLines([lines].flat());
}

/** The first of `count` lines, and a last one that counts those which are left out. */
export const withRest = (lines: readonly string[], count: number): string[] =>
  count > lines.length ? [...lines, `and ${count - lines.length} more`] : [...lines];

type Row = readonly (string | number)[];

const filled = (text: string, width: number): string => text + ' '.repeat(width - widthOf(text));

/** Fills each cell up to the width that its column has in a terminal. */
function padded(rows: readonly Row[]): { readonly widths: number[]; readonly cells: string[][] } {
  const texts = rows.map((row) => row.map((cell) => printable(String(cell))));
  const widths = texts[0]!.map((_, at) =>
    texts.reduce((most, row) => Math.max(most, widthOf(row[at] ?? '')), 0),
  );
  const cells = texts.map((row) => widths.map((width, at) => filled(row[at] ?? '', width)));
  return { widths, cells };
}

/** Lines of a table with borders. */
export function table(head: readonly string[], rows: readonly Row[]): string[] {
  const { widths, cells } = padded([head, ...rows]);
  const rule = (joint: string): string => widths.map((width) => '─'.repeat(width + 2)).join(joint);
  const [top, between, bottom] = [`┌${rule('┬')}┐`, `├${rule('┼')}┤`, `└${rule('┴')}┘`];
  return [...cells.flatMap((row, at) => [at === 0 ? top : between, `│ ${row.join(' │ ')} │`]), bottom];
}

/** Lines of a table without borders, for small terminals. The first one is the head. */
export function plainTable(head: readonly string[], rows: readonly Row[]): readonly string[] {
  return padded([head, ...rows]).cells.map((row) => `${row.join('  ')} `);
}

export { formatBytes };

/** The reader of standard output has closed it, as in `ringfs ls | head -1`. */
export class OutputClosedError extends Error {
  override readonly name = 'OutputClosedError';
}

/** Writes to standard output, and waits while its reader is slow. Throws OutputClosedError. */
export async function write(data: string | Uint8Array): Promise<void> {
  const { stdout } = process;
  if (stdout.destroyed) throw new OutputClosedError();
  if (stdout.write(data)) return;
  const over = new AbortController();
  try {
    await Promise.race([once(stdout, 'drain', over), once(stdout, 'close', over)]);
  } catch {
    throw new OutputClosedError();
  } finally {
    // The listeners of the other event would pile up, and Node.js would print a warning.
    over.abort();
  }
}

/** A JSON array that is written as its items come. */
export class JsonList {
  #items = 0;

  async add(item: unknown): Promise<void> {
    await write(`${this.#items++ === 0 ? '[' : ','}\n  ${jsonText(item)}`);
  }

  async end(): Promise<void> {
    await write(this.#items === 0 ? '[]\n' : '\n]\n');
  }
}

/** `1 file`, `2 files`. */
export const numbered = (count: number, one: string, many = `${one}s`): string =>
  `${count} ${count === 1 ? one : many}`;

/** Prints a secret. If standard output is a file, only its owner keeps access to it. */
export function printSecret(text: string): void {
  if (fstatSync(STDOUT).isFile()) fchmodSync(STDOUT, 0o600);
  process.stdout.write(text);
}

export interface DryRunFlags {
  readonly dryRun?: boolean;
}

/** Such as `deleted` or `would delete`. */
export const didOrWould = ({ dryRun }: DryRunFlags, did: string, verb: string): string =>
  dryRun === true ? `would ${verb}` : did;

/** The field that marks the JSON of a dry run. */
export const dryRunJson = ({ dryRun }: DryRunFlags): DryRunFlags => (dryRun === true ? { dryRun } : {});

/** Both ends of a path or a name tell more than its middle. */
function shortened(text: string, length: number): string {
  const characters = [...text];
  if (characters.length <= length) return text;
  const head = Math.floor((length - 1) / 3);
  return `${characters.slice(0, head).join('')}…${characters.slice(head + 1 - length).join('')}`;
}

/** `plainTable`, with the widest of the `elastic` columns shortened until it fits `columns`. */
export function fittedTable(
  head: readonly string[],
  rows: readonly (readonly (string | number)[])[],
  elastic: readonly number[],
  columns: number = TABLE_COLUMNS,
): readonly string[] {
  const cells = rows.map((row) => row.map((cell) => printable(String(cell))));
  const widths = head.map((title, at) =>
    cells.reduce((width, row) => Math.max(width, [...row[at]!].length), title.length),
  );
  for (let excess = widths.reduce((sum, width) => sum + width + 2, -2) - columns; excess > 0; excess--) {
    const widest = elastic.reduce((a, b) => (widths[b]! > widths[a]! ? b : a));
    if (widths[widest]! <= CELL_CHARACTERS_MIN) break;
    widths[widest]!--;
  }
  const fitted = cells.map((row) => row.map((cell, at) => shortened(cell, widths[at]!)));
  return plainTable(head, fitted).map((line) => line.trimEnd());
}

/**
 * Breaks a line so that it fits `columns`, and indents the further lines. A clause stays in one
 * line if it can, so that a command in it can be copied.
 */
export function wrap(line: string, columns: number): string[] {
  if (line.length <= columns) return [line];
  const room = Math.max(1, columns - INDENT.length);
  const split = (piece: string): string[] =>
    piece.length <= room ? [piece] : (piece.match(new RegExp(`\\S{1,${room}}`, 'gu')) ?? []);
  const lines: string[] = [];
  for (const piece of line.split(CLAUSE_END).flatMap(split)) {
    const last = lines.at(-1);
    if (last === undefined) lines.push(piece);
    else if (last.length + 1 + piece.length <= columns) lines[lines.length - 1] = `${last} ${piece}`;
    else lines.push(INDENT + piece);
  }
  return lines;
}
