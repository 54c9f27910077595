import { renameSync, rmSync, statSync, writeFileSync } from 'node:fs';

/**
 * Replaces a small text file at once, so that a reader never finds it empty. On a full file system,
 * it overwrites the file in place, and pads the text with spaces. Throws the errors of node:fs.
 */
export function rewriteFile(file: string, text: string, mode: number): void {
  const next = `${file}.${process.pid}.tmp`;
  try {
    writeFileSync(next, text, { mode });
    renameSync(next, file);
  } catch (error) {
    rmSync(next, { force: true });
    const old = statSync(file, { throwIfNoEntry: false });
    if (old === undefined) throw error;
    writeFileSync(file, text + ' '.repeat(Math.max(0, old.size - Buffer.byteLength(text))), { flag: 'r+' });
  }
}
