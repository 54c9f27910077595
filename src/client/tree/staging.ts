import { EMPTY_BYTES } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { S_IFDIR } from '../../base/posix.ts';
import { ACL_DEFAULT_NAME } from '../../core/namespace/posix-acl.ts';
import type { Attr, Op, Owner } from '../../gen/ringfs/v1/namespace.ts';
import { BlocksMissing, type MetaService } from '../../ports/meta-service.ts';
import * as op from '../vfs/op.ts';
import { move, PRIVATE_DIRECTORY } from './builder.ts';
import { entriesOf } from './entries.ts';
import { type Commit, type NewInode, OpQueue } from './op-queue.ts';
import { type PackStore, PastPacks } from './packing.ts';

/** The name and the owner of a staging directory. */
export interface StagingName {
  readonly name: Uint8Array;
  readonly uid: number;
  readonly gid: number;
  /** As in `Caller`. */
  readonly login?: string | undefined;
}

export interface StagingComponents {
  readonly present: MetaService;
  readonly signal?: AbortSignal | undefined;
  /** Without it, inline content stays inline. See `PastPacks` for `readAt`. */
  readonly packing?: { readonly packer: PackStore; readonly readAt: number } | undefined;
}

export const makePrivateDirectory = (parent: number, name: Uint8Array, { uid, gid }: Owner): Op =>
  op.makeNode({
    parent,
    name,
    uid,
    gid,
    mode: PRIVATE_DIRECTORY,
    rdev: 0,
    symlinkTarget: EMPTY_BYTES,
    umask: 0,
  });

/** A private directory in which copies are built, so that they appear at once. */
export class Staging {
  readonly queue: OpQueue;
  readonly #present: MetaService;
  readonly #parent: Attr;
  readonly #own: StagingName;
  #made: NewInode | undefined;

  /** Without `queue`, it copies the past. */
  constructor(
    { present, signal, packing }: StagingComponents,
    parent: Attr,
    own: StagingName,
    queue?: OpQueue,
  ) {
    this.#present = present;
    this.#parent = parent;
    this.#own = own;
    // A commit is not interrupted, because its outcome would be unknown.
    const send = async (ops: readonly Op[], uploadedAt?: number): ReturnType<Commit> => {
      signal?.throwIfAborted();
      return await this.commit(ops, uploadedAt).catch((error: unknown) => {
        const isGone = error instanceof BlocksMissing && uploadedAt === undefined;
        throw isGone ? new FsError('ESTALE', 'that past was deleted meanwhile') : error;
      });
    };
    const packs = packing && new PastPacks(packing.packer, send, packing.readAt);
    this.queue = queue ?? new OpQueue(send, { worksAhead: true, prepare: packs?.prepare });
  }

  /** Commits at once, as the owner of the directory. */
  commit(ops: readonly Op[], uploadedAt?: number): ReturnType<Commit> {
    const { uid, login } = this.#own;
    return this.#present.commit(ops, { uid, login, ...(uploadedAt !== undefined && { uploadedAt }) });
  }

  /** Makes the directory at the first call. It hands down neither a group nor an access list. */
  async directory(): Promise<NewInode> {
    if (this.#made !== undefined) return this.#made;
    const made = await this.queue.make(() =>
      makePrivateDirectory(this.#parent.ino, this.#own.name, this.#own),
    );
    this.#made = made;
    await this.queue.add(() => op.setAttr({ ino: made.ino, mode: 0o700, clearSuidSgid: false }));
    if (this.#parent.hasDefaultAcl) await this.queue.add(() => op.removeXattr(made.ino, ACL_DEFAULT_NAME));
    return made;
  }

  /** Moves a finished copy to its place. It replaces nothing. */
  moveOut(name: Uint8Array, newParent: number): Op {
    return move(this.#made!.ino, name, newParent);
  }

  /** Removes the directory, which must be empty by then. */
  removal(): Op[] {
    return this.#made === undefined ? [] : [op.removeDir(this.#parent.ino, this.#own.name)];
  }

  /** Runs `work`. After a failure it removes the directory with all that is in it. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    try {
      return await work();
    } catch (error) {
      // The first error says more than that of the clean-up.
      if (this.#made !== undefined) await this.discard().catch(() => undefined);
      throw error;
    }
  }

  /** Removes the directory with all that is in it. */
  async discard(): Promise<void> {
    await this.queue.idle();
    const present = this.#present;
    const queue = new OpQueue((ops) => this.commit(ops));
    const remove = async (parent: number, name: Uint8Array, ino: number): Promise<void> => {
      for await (const entry of entriesOf({ tree: present, ino })) {
        if (entry.type === S_IFDIR) await remove(ino, entry.name, entry.ino);
        else await queue.add(() => op.unlink(ino, entry.name));
      }
      await queue.add(() => op.removeDir(parent, name));
    };
    const found = await present.lookup(this.#parent.ino as Ino, this.#own.name);
    if (found !== undefined) await remove(this.#parent.ino, this.#own.name, found.ino);
    await queue.flush();
  }
}
