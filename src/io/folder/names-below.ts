import { readdir } from 'node:fs/promises';
import path from 'node:path';
import { STATE_DIRECTORY } from '../../ports/local-folder.ts';

/**
 * The relative paths of a synced folder, without its state. Follows no link, and passes over
 * directories that cannot be read. Rejects if the folder itself cannot.
 */
export async function namesBelow(folder: string): Promise<string[]> {
  const names: string[] = [];
  const todo = [''];
  for (let directory = todo.pop(); directory !== undefined; directory = todo.pop()) {
    const listing = readdir(path.join(folder, directory), { withFileTypes: true });
    for (const entry of await (directory === '' ? listing : listing.catch(() => []))) {
      if (entry.name === STATE_DIRECTORY) continue;
      const name = path.join(directory, entry.name);
      names.push(name);
      if (entry.isDirectory()) todo.push(name);
    }
  }
  return names;
}
