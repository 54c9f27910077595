import { defined } from '../../base/assert.ts';
import { INLINE_BYTES_MAX } from '../../base/limits.ts';
import { RELATIVE_INO_MAX } from '../../core/namespace/limits.ts';
import type { Attr, Op } from '../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../ports/meta-service.ts';
import { type CommitSize, EMPTY_COMMIT, fitsCommit, joinedSize, sizeOfOp } from '../vfs/commit-room.ts';

/** A small file has one operation for each extent, and three for its inode, size and times. */
export const SMALL_FILE_EXTENTS_MAX = 8;
const SMALL_FILE: CommitSize = {
  ops: SMALL_FILE_EXTENTS_MAX + 3,
  bytes: (SMALL_FILE_EXTENTS_MAX + 1) * INLINE_BYTES_MAX,
  extents: SMALL_FILE_EXTENTS_MAX,
  costly: 1,
};

/**
 * An inode that a queued operation makes. Until its commit, the number refers to that operation.
 */
export interface NewInode {
  ino: number;
}

type Build = () => Op;

export type Commit = (ops: readonly Op[]) => ReturnType<MetaService['commit']>;

export interface OpQueueOptions {
  /** The caller fills the next commit while one is under way. */
  readonly worksAhead?: boolean;
  /**
   * Gets the next commit while the last one may be under way, so its inodes are not final. Returns
   * the function that sends it. The final operations have the same lists of extents as `drafts`.
   */
  readonly prepare?: ((drafts: readonly Op[]) => Commit) | undefined;
}

/**
 * Joins operations to large commits, in order. A caller must wait for each call before the next.
 * All calls throw what `MetaService.commit` throws. After a failure, no further commit is sent.
 */
export class OpQueue {
  readonly #commit: Commit;
  readonly #options: OpQueueOptions;
  #builds: Build[] = [];
  /** The operations of `#builds` as they were added. */
  readonly #drafts: Op[] = [];
  #made: NewInode[] = [];
  readonly #sequels: { readonly inode: NewInode; readonly build: (attr: Attr) => Op }[] = [];
  #used = EMPTY_COMMIT;
  #underway: Promise<void> = Promise.resolve();

  constructor(commit: Commit, options: OpQueueOptions = {}) {
    this.#commit = commit;
    this.#options = options;
  }

  /** `build` is called again, after the inodes of earlier commits have got their numbers. */
  async add(build: Build): Promise<void> {
    if (this.#tryAdd(build)) return;
    await this.#makeRoom();
    this.#tryAdd(build);
  }

  /** `add` for an operation that makes an inode. */
  async make(build: Build): Promise<NewInode> {
    await this.add(build);
    const made = { ino: RELATIVE_INO_MAX - (this.#builds.length - 1) };
    this.#made.push(made);
    return made;
  }

  /**
   * Adds a small operation that needs the final number or version of an inode. The last queued
   * operation must change that inode. `build` gets the attributes after its commit.
   */
  afterCommit(inode: NewInode, build: (attr: Attr) => Op): void {
    this.#sequels.push({ inode, build });
  }

  /** The operations of the next file will be in one commit, so that it appears whole. */
  async makeRoomForSmallFile(): Promise<void> {
    if (!fitsCommit(joinedSize(this.#used, SMALL_FILE))) await this.#makeRoom();
  }

  /** Resolves when all operations are applied. */
  async flush(): Promise<void> {
    await this.#send();
    await this.#underway;
  }

  /** Resolves when no commit is under way. Sends nothing, and never rejects. */
  async idle(): Promise<void> {
    await this.#underway.catch(() => undefined);
  }

  #makeRoom(): Promise<void> {
    return this.#options.worksAhead === true ? this.#send() : this.flush();
  }

  async #send(): Promise<void> {
    const drafts = this.#drafts.splice(0);
    const commit = (drafts.length > 0 && this.#options.prepare?.(drafts)) || this.#commit;
    await this.#underway;
    if (this.#builds.length === 0) return;
    const [ops, made] = [this.#builds.map((build) => build()), this.#made];
    this.#builds = [];
    this.#made = [];
    this.#used = EMPTY_COMMIT;
    const sequels = this.#sequels.splice(0);
    this.#underway = commit(ops).then(async ({ results, touched }) => {
      for (const each of made) each.ino = results[RELATIVE_INO_MAX - each.ino]!.ino;
      if (sequels.length === 0) return;
      const attrs = new Map(touched.map(({ attr }) => [attr?.ino, attr]));
      await this.#commit(
        sequels.map(({ inode, build }) => build(defined(attrs.get(inode.ino), 'a changed inode'))),
      );
    });
    // The next call throws it.
    void this.idle();
  }

  /** An empty queue takes every operation. */
  #tryAdd(build: Build): boolean {
    const draft = build();
    const used = joinedSize(this.#used, sizeOfOp(draft));
    if (this.#builds.length > 0 && !fitsCommit(used)) return false;
    this.#builds.push(build);
    this.#drafts.push(draft);
    this.#used = used;
    return true;
  }
}
