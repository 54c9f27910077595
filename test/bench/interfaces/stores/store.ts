import { inParallel, numbers } from '../../compare/async-files.ts';
import type { FileSet } from '../file-sets.ts';

/** An interface that moves whole files. Its paths have no leading slash. */
export interface Store {
  mkdir(directory: string): Promise<unknown>;
  put(path: string, content: Buffer): Promise<unknown>;
  /** The content may go into `room`. */
  get(path: string, room?: Buffer): Promise<Uint8Array>;
  /** All pages, as text that has the names. */
  list(directory: string): Promise<string>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Calls `work` for each file of the set, in so many lanes. Returns its results by the relative
 * paths.
 */
export async function forEachFile<T>(
  set: FileSet,
  lanes: number,
  work: (path: string, content: Buffer) => Promise<T>,
): Promise<Map<string, T>> {
  const [entries, results] = [[...set.files], new Map<string, T>()];
  await inParallel(lanes, numbers(entries.length), async (i) => {
    const [name, content] = entries[i]!;
    results.set(name, await work(`${set.name}/${name}`, content));
  });
  return results;
}
