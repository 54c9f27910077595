import { ROOT_INO } from '../../../src/base/ids.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { mkdir, mkfile } from '../../support/namespace/namespace-ops.ts';

const FILES_PER_COMMIT = 500;
const FILES_PER_DIRECTORY = 1_000;
const IN_FLIGHT = 4;

/**
 * Creates empty files in the directories `d0`, `d1` and so on, until there are `files`. Returns the
 * inodes of the directories.
 */
export async function fill(
  client: MetaClient,
  files: number,
  onDirectory?: (at: number, filesSoFar: number) => Promise<void>,
): Promise<number[]> {
  const directories: number[] = [];
  let next = 0;
  const lane = async (): Promise<void> => {
    for (let at = next++; at * FILES_PER_DIRECTORY < files; at = next++) {
      const parent = (await client.commit([mkdir(ROOT_INO, `d${at}`)])).results[0]!.ino;
      directories.push(parent);
      const count = Math.min(FILES_PER_DIRECTORY, files - at * FILES_PER_DIRECTORY);
      for (let first = 0; first < count; first += FILES_PER_COMMIT) {
        const length = Math.min(FILES_PER_COMMIT, count - first);
        await client.commit(Array.from({ length }, (_, n) => mkfile(parent, `file-${first + n}`)));
      }
      await onDirectory?.(at, at * FILES_PER_DIRECTORY + count);
    }
  };
  await Promise.all(Array.from({ length: IN_FLIGHT }, lane));
  return directories;
}
