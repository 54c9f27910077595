import { readFileSync } from 'node:fs';

/** A process can end at any time, and those of other users do not show everything. */
export function ifReadable<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

/** The text of a file below /proc. Empty if it is missing, or not readable. */
export function readProc(name: string): string {
  return ifReadable(() => readFileSync(`/proc/${name}`, 'latin1')) ?? '';
}
