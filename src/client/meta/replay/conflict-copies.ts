import { totalLength } from '../../../base/bytes.ts';
import { unless } from '../../../base/errno.ts';
import { CHUNKS_PER_REQUEST } from '../../../base/limits.ts';
import { copyModeOf, listedName, newNode } from '../../../core/namespace/conflict-nodes.ts';
import { chunkOf, extentsIn } from '../../../core/namespace/extents.ts';
import type { Attr, Chunk, Extent, Time } from '../../../gen/ringfs/v1/namespace.ts';
import { BlocksMissing } from '../../../ports/meta-service.ts';
import { BATCH_BYTES_MAX, REPLAY_EXTENTS_PER_COMMIT_MAX, REPLAY_TRIES_MAX } from '../../limits.ts';
import type { Base, TreeChange } from '../write-behind/log/pending-change.ts';
import { hasVersion } from './cluster-access.ts';
import { type ReplayTree, untilDone } from './replay-tree.ts';
import type { InodeStep, OpBody, Place } from './steps.ts';

/** Each takes seconds, in which all later changes wait. Beyond it, the copy gets no more rows. */
const UNREADABLE_CHUNKS_MAX = 16;

/** Another client has written or removed the file while it was being filled, or may have. */
export class CopyDisturbed extends Error {
  override readonly name = 'CopyDisturbed';
}

/** Makes the files that keep the content of this client beside that of another one. */
export class ConflictCopies {
  readonly #tree: ReplayTree;
  /** They are read before the first copy, which takes over the number of the original. */
  readonly #chunks = new WeakMap<Base, readonly Chunk[]>();

  constructor(tree: ReplayTree) {
    this.#tree = tree;
  }

  /**
   * Makes a file with the content of `base`. It takes over the local number of the original, so a
   * program that has the file open goes on writing to the copy. Returns false if it has holes in
   * place of bytes that the cluster does not have any more. Throws CopyDisturbed.
   */
  async make(base: Base, name: Place | undefined): Promise<boolean> {
    const tree = this.#tree;
    const { attr } = base;
    const { ino, size } = attr;
    const wanted = name ?? tree.places.get(ino) ?? (await this.#listedName(attr));
    const chunks = base.complete ? base.chunks : (this.#chunks.get(base) ?? (await this.#withUncached(base)));
    this.#chunks.set(base, chunks);
    const time = tree.cluster.port.now();
    await untilDone(async () => {
      const place = await tree.freePlace(wanted, attr, true);
      if (!(await tree.make(newNode(place, copyModeOf(attr), attr), time, ino, true))) return false;
      tree.settled(ino, wanted, place, true);
      return true;
    });
    if (size === 0) return true;
    await commitRepeatable(tree, ino, { $case: 'setAttr', value: { ino, size, clearSuidSgid: false } }, time);
    const extents = chunks.flatMap((chunk) => chunk.extents);
    const isWhole = totalLength(extents) >= attr.allocatedBytes;
    return (await writeExtents(tree, ino, extents, time)) && isWhole;
  }

  async #listedName({ ino, parent }: Attr): Promise<Place> {
    const exists = (await this.#tree.find(parent)) !== undefined;
    const name = await listedName(ino, async (after, limit) =>
      exists
        ? await this.#tree.cluster
            .ask('readDir', { ino: parent, after, limit, withAttrs: false })
            .catch(unless('EACCES'))
        : undefined,
    );
    return { parent, name };
  }

  /** Adds the rows of the cluster that have not changed since `base`, and can be read. */
  async #withUncached({ attr, chunks }: Base): Promise<readonly Chunk[]> {
    const all = new Map(chunks.map((chunk) => [chunk.index, chunk]));
    let failures = 0;
    for (let first = 0; first <= chunkOf(attr.size) && !this.#tree.isOldEpoch; ) {
      // After a failure each request has one chunk, so only the unreadable ones are left out.
      const found = await this.#tree.cluster.chunks(attr.ino, first, failures === 0 ? CHUNKS_PER_REQUEST : 1);
      if (found === 'unreadable') {
        if (failures > 0) first++;
        if (++failures > UNREADABLE_CHUNKS_MAX) break;
        continue;
      }
      for (const chunk of found) {
        if (chunk.version <= attr.version && !all.has(chunk.index)) all.set(chunk.index, chunk);
      }
      first = (found.at(-1)?.index ?? Number.POSITIVE_INFINITY) + 1;
    }
    return [...all.values()].sort((a, b) => a.index - b.index);
  }
}

/**
 * Replays a step with copy_file_range(2) whose source has changed, from the extents that the copy
 * had. Returns false if some of their blocks were deleted. Throws CopyDisturbed.
 */
export async function copyByExtents(
  tree: ReplayTree,
  { change, ino, ops }: InodeStep,
  uploadedAt: number | undefined,
): Promise<boolean> {
  const { time, kept } = change;
  const copied = change.copied.filter((chunk) => chunk.ino === ino);
  const extents = copied.toSorted((a, b) => a.index - b.index).flatMap((chunk) => chunk.extents);
  let isWhole = true;
  for (const op of ops) {
    if (op.$case !== 'copyRange') {
      await commitRepeatable(tree, ino, op, time, { uploadedAt, kept });
      continue;
    }
    const { offset, length, clearSuidSgid } = op.value;
    if (length === 0) continue;
    for (const punch of [false, true]) {
      const value = { ino, offset, length, punch, keepSize: punch, clearSuidSgid };
      await commitRepeatable(tree, ino, { $case: 'fallocate', value }, time);
    }
    isWhole = (await writeExtents(tree, ino, extentsIn(extents, offset, offset + length), time)) && isWhole;
  }
  return isWhole;
}

/** Writes extents whose blocks are not in memory. Returns false if some had to be left out. */
async function writeExtents(
  tree: ReplayTree,
  ino: number,
  all: readonly Extent[],
  time: Time,
): Promise<boolean> {
  const bytes = all.reduce((sum, { inline }) => sum + inline.length, 0);
  if (all.length <= 1 || (all.length <= REPLAY_EXTENTS_PER_COMMIT_MAX && bytes <= BATCH_BYTES_MAX)) {
    const value = { ino, extents: [...all], clearSuidSgid: false, keepSize: false, keepTimes: false };
    try {
      if (all.length > 0) await commitRepeatable(tree, ino, { $case: 'writeExtents', value }, time);
      return true;
    } catch (error) {
      if (!(error instanceof BlocksMissing)) throw error;
      if (all.length === 1) return false;
    }
  }
  const half = all.length >> 1;
  const first = await writeExtents(tree, ino, all.slice(0, half), time);
  return (await writeExtents(tree, ino, all.slice(half), time)) && first;
}

/** Commits an operation that may take effect twice. Throws CopyDisturbed. */
async function commitRepeatable(
  tree: ReplayTree,
  ino: number,
  op: OpBody,
  time: Time,
  upload?: Pick<TreeChange, 'uploadedAt' | 'kept'>,
): Promise<void> {
  let beforeDoubt: Attr | undefined;
  for (let tries = 0; tries < REPLAY_TRIES_MAX; tries++) {
    const now = await tree.find(ino);
    if (now === undefined) break;
    if (now.version - 1 === beforeDoubt?.version && now.ctimeNsec === time.nsec) {
      tree.versions.changed(beforeDoubt, now);
    }
    if (!tree.versions.hasOwnContent(now)) break;
    const commit = { ops: [op], time, preconditions: [hasVersion(now)], uploadedAt: upload?.uploadedAt };
    const outcome = await tree.commit(commit, upload?.kept);
    if (typeof outcome !== 'string') return;
    beforeDoubt = outcome === 'doubt' ? now : undefined;
  }
  throw new CopyDisturbed();
}
