import { readFileSync } from 'node:fs';

/** The text of a file below /proc. Empty if it is missing, or not readable. */
export function readProc(name: string): string {
  try {
    return readFileSync(`/proc/${name}`, 'latin1');
  } catch {
    return '';
  }
}
