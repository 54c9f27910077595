import { assert } from '../../base/assert.ts';
import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX, CHUNK_SIZE_BYTES, NEXT_FILES_MAX } from '../../base/limits.ts';
import type { WholeFiles } from '../../ports/whole-files.ts';
import { type FileInfo, inoOfVersion, versionOf } from './file-info.ts';
import { countRead, type Tree } from './tree.ts';

/** The start of a file that is fetched. The stream of a larger file fetches the rest. */
const FILE_BYTES_MAX = BLOCK_SIZE_BYTES_MAX;
/** A group ends at this size, or with the entries whose layouts share one request. */
const GROUP_BYTES = BLOCK_SIZE_BYTES_MAX;
/** Groups that are fetched while the caller reads an earlier one. They cover two round trips. */
const GROUPS_AHEAD_MAX = 3;

export type ListedFile = Pick<FileInfo, 'ino' | 'size' | 'type'>;
/** Whether the caller will read this file. It may be asked long before the file is yielded. */
export type WillRead<E> = (file: E) => boolean | Promise<boolean>;

const bytesOf = ({ type, size }: ListedFile): number =>
  type === 'file' ? Math.min(size, FILE_BYTES_MAX) : 0;

/**
 * Yields `entries` unchanged, for a caller that reads their files in that order. The layouts and
 * the content of the next files are fetched meanwhile. That only fills caches, so the reads make
 * all checks and see all changes. An error of `entries` comes after the entries before it.
 */
export async function* prefetching<E extends ListedFile>(
  files: Pick<WholeFiles, 'prefetch'>,
  entries: AsyncIterable<E> | Iterable<E>,
  willRead: WillRead<E> = () => true,
): AsyncGenerator<E, void> {
  const fetch = async (group: readonly E[]): Promise<readonly E[]> => {
    const filled = group.filter((entry) => bytesOf(entry) > 0);
    const answers = await Promise.allSettled(filled.map(async (file) => await willRead(file)));
    const wanted = filled.filter((_, at) => answers[at]!.status === 'fulfilled' && answers[at]!.value);
    await files.prefetch(wanted.map((file) => ({ ino: file.ino, bytes: bytesOf(file) })));
    return group;
  };
  const ahead: Promise<readonly E[]>[] = [];
  let failure: { readonly error: unknown } | undefined;
  try {
    for await (const group of groupsOf(entries)) {
      if (ahead.push(fetch(group)) > GROUPS_AHEAD_MAX) yield* await ahead.shift()!;
    }
  } catch (error) {
    failure = { error };
  }
  for (const group of ahead) yield* await group;
  if (failure !== undefined) throw failure.error;
}

async function* groupsOf<E extends ListedFile>(
  entries: AsyncIterable<E> | Iterable<E>,
): AsyncGenerator<readonly E[], void> {
  let [group, bytes]: [E[], number] = [[], 0];
  try {
    for await (const entry of entries) {
      bytes += bytesOf(entry);
      if (group.push(entry) < NEXT_FILES_MAX && bytes < GROUP_BYTES) continue;
      yield group;
      [group, bytes] = [[], 0];
    }
  } catch (error) {
    yield group;
    throw error;
  }
  yield group;
}

/**
 * One version of a file that fits into a chunk. `version` must come from a listing of this tree.
 * Blocks never change, so one layout is all that the read needs. Throws EAGAIN or ESTALE if the
 * file has changed or gone.
 */
export async function readListed(tree: Tree, version: string): Promise<Uint8Array> {
  const { attr, chunks } = await tree.meta.getChunks(inoOfVersion(version) as Ino, 0, 1);
  if (attr.nlink === 0 || versionOf(attr) !== version) throw new FsError('EAGAIN', 'the file has changed');
  assert(attr.size <= CHUNK_SIZE_BYTES, 'one row has all extents');
  countRead(tree, attr.parent);
  tree.files.load?.read(tree.user, attr.parent, attr.size);
  tree.files.noteRead(attr);
  return await tree.files.readWhole({ size: attr.size, extents: chunks[0]?.extents ?? [] });
}
