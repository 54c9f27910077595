import { COMMAND_BYTES_MAX, INLINE_BYTES_MAX } from '../../../base/limits.ts';
import { RELATIVE_INO_MAX } from '../../../core/namespace/limits.ts';
import { extentsSentBy } from '../../../core/namespace/operations.ts';
import { isCostly } from '../../../core/rules/commit.ts';
import { COSTLY_OPS_PER_COMMIT_MAX, EXTENTS_PER_COMMIT_MAX } from '../../../core/rules/limits.ts';
import { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';

/** Nothing else is applied during a commit, so this is well below what a commit may have. */
const OPS_MAX = 384;
const BYTES_MAX = COMMAND_BYTES_MAX / 2;

/** A small file has one operation for each extent, and three for its inode, size and times. */
export const SMALL_FILE_EXTENTS_MAX = 8;
const SMALL_FILE = {
  ops: SMALL_FILE_EXTENTS_MAX + 3,
  bytes: (SMALL_FILE_EXTENTS_MAX + 1) * INLINE_BYTES_MAX,
};

/**
 * An inode that a queued operation makes. Until its commit, the number refers to that operation.
 */
export interface NewInode {
  ino: number;
}

/**
 * Joins operations to large commits, in order. A caller must wait for each call before the next.
 */
export class OpQueue {
  readonly #commit: MetaService['commit'];
  #ops: Op[] = [];
  #made: NewInode[] = [];
  #used = { bytes: 0, extents: 0, costly: 0 };

  constructor(commit: MetaService['commit']) {
    this.#commit = commit;
  }

  /** `build` may be called again, after the inodes that it names have got their numbers. */
  async add(build: () => Op): Promise<void> {
    if (this.#tryAdd(build())) return;
    await this.flush();
    this.#tryAdd(build());
  }

  /** `add` for an operation that makes an inode. */
  async make(build: () => Op): Promise<NewInode> {
    await this.add(build);
    const made = { ino: RELATIVE_INO_MAX - (this.#ops.length - 1) };
    this.#made.push(made);
    return made;
  }

  /** The operations of the next file will be in one commit, so that it appears whole. */
  async makeRoomForSmallFile(): Promise<void> {
    const { bytes, extents, costly } = this.#used;
    const hasRoom =
      this.#ops.length + SMALL_FILE.ops <= OPS_MAX &&
      bytes + SMALL_FILE.bytes <= BYTES_MAX &&
      extents + SMALL_FILE_EXTENTS_MAX <= EXTENTS_PER_COMMIT_MAX &&
      costly < COSTLY_OPS_PER_COMMIT_MAX;
    if (!hasRoom) await this.flush();
  }

  /** Throws what `MetaService.commit` throws. */
  async flush(): Promise<void> {
    if (this.#ops.length === 0) return;
    const { results } = await this.#commit(this.#ops);
    for (const made of this.#made) made.ino = results[RELATIVE_INO_MAX - made.ino]!.ino;
    this.#ops = [];
    this.#made = [];
    this.#used = { bytes: 0, extents: 0, costly: 0 };
  }

  /** An empty queue takes every operation. */
  #tryAdd(op: Op): boolean {
    const bytes = this.#used.bytes + Op.encode(op).finish().length;
    const extents = this.#used.extents + extentsSentBy(op).length;
    const costly = this.#used.costly + Number(isCostly(op));
    const fits =
      bytes <= BYTES_MAX && extents <= EXTENTS_PER_COMMIT_MAX && costly <= COSTLY_OPS_PER_COMMIT_MAX;
    if (this.#ops.length > 0 && !(fits && this.#ops.length < OPS_MAX)) return false;
    this.#ops.push(op);
    this.#used = { bytes, extents, costly };
    return true;
  }
}
