import { once } from 'node:events';
import { fchmodSync, fstatSync } from 'node:fs';
import Table from 'cli-table3';
import { formatBytes } from '../base/format-bytes.ts';
import { type DryRunFlags, dryRunJson } from './dry-run.ts';
import { jsonText, printable } from './terminal-text.ts';

/** Answers of commands on standard output. */
const STDOUT = 1;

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

/** cli-table3 takes a time that grows with the square of its rows. So it gets so many at once. */
const ROWS_PER_PART = 50;
const STYLE = { head: [], border: [] };

function render(rows: readonly Row[], options: Table.TableConstructorOptions): string[] {
  const out = new Table({ style: STYLE, ...options });
  out.push(...rows.map((row) => row.map((cell) => printable(String(cell)))));
  return out.toString().split('\n');
}

function partsOf(rows: readonly Row[]): Row[][] {
  const count = Math.ceil(rows.length / ROWS_PER_PART);
  return Array.from({ length: count }, (_, i) => rows.slice(i * ROWS_PER_PART, (i + 1) * ROWS_PER_PART));
}

/** With a space on both sides. The top border of a part shows the width of its columns. */
function columnWidths(parts: readonly Row[][]): number[] {
  const widths: number[] = [];
  for (const part of parts) {
    const columns = render(part, {})[0]!.slice(1, -1).split('┬');
    for (const [i, { length }] of columns.entries()) widths[i] = Math.max(widths[i] ?? 0, length);
  }
  return widths;
}

/** Lines of a table with borders. */
export function table(head: readonly string[], rows: readonly Row[]): string[] {
  const parts = partsOf([head, ...rows]);
  const colWidths = columnWidths(parts);
  const joint = { 'top-left': '├', 'top-mid': '┼', 'top-right': '┤' };
  return parts.flatMap((part, i) => {
    const lines = render(part, { colWidths, chars: i === 0 ? {} : joint });
    return i === parts.length - 1 ? lines : lines.slice(0, -1);
  });
}

/** Lines of a table without borders, for small terminals. The first one is the head. */
export function plainTable(head: readonly string[], rows: readonly Row[]): readonly string[] {
  const sides = ['top', 'bottom', 'left', 'right'].flatMap((side) =>
    ['', '-mid', '-left', '-right'].map((part) => [`${side}${part}`, '']),
  );
  const chars = { ...Object.fromEntries(sides), mid: '', 'mid-mid': '', middle: ' ' };
  const style = { ...STYLE, 'padding-left': 0, 'padding-right': 1 };
  const parts = partsOf([head, ...rows]);
  const colWidths = columnWidths(parts).map((width) => width - 1);
  return parts.flatMap((part) => render(part, { colWidths, chars, style }));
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
