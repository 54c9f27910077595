import { once } from 'node:events';
import Table from 'cli-table3';
import { jsonText, printable } from './terminal-text.ts';

/** Answers of commands on standard output. */

export function printJson(value: unknown): void {
  process.stdout.write(`${jsonText(value, 2)}\n`);
}

const cellsOf = (row: readonly (string | number)[]): string[] => row.map((cell) => printable(String(cell)));

export function table(head: readonly string[], rows: readonly (readonly (string | number)[])[]): string {
  const out = new Table({ head: [...head], style: { head: [], border: [] } });
  out.push(...rows.map(cellsOf));
  return out.toString();
}

/** Lines of a table without borders, for small terminals. The first one is the head. */
export function plainTable(
  head: readonly string[],
  rows: readonly (readonly (string | number)[])[],
): readonly string[] {
  const sides = ['top', 'bottom', 'left', 'right'].flatMap((side) =>
    ['', '-mid', '-left', '-right'].map((part) => [`${side}${part}`, '']),
  );
  const chars = { ...Object.fromEntries(sides), mid: '', 'mid-mid': '', middle: ' ' };
  const out = new Table({ chars, style: { head: [], border: [], 'padding-left': 0, 'padding-right': 1 } });
  out.push([...head], ...rows.map(cellsOf));
  return out.toString().split('\n');
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'];

/** `1.5 GiB`. */
export function formatBytes(n: number): string {
  const exponent = n <= 0 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log2(n) / 10));
  return `${(n / 1024 ** exponent).toFixed(exponent === 0 ? 0 : 1)} ${UNITS[exponent]}`;
}

/** The reader of standard output has closed it, as in `ringfs ls | head -1`. */
export class OutputClosedError extends Error {
  override readonly name = 'OutputClosedError';
}

/** Writes to standard output, and waits while its reader is slow. Throws OutputClosedError. */
export async function write(data: string | Uint8Array): Promise<void> {
  const { stdout } = process;
  if (stdout.destroyed) throw new OutputClosedError();
  if (stdout.write(data)) return;
  await Promise.race([once(stdout, 'drain'), once(stdout, 'close')]).catch(() => {
    throw new OutputClosedError();
  });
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
