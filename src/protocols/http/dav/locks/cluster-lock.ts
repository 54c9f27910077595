import { asFsError } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { O_NOATIME, O_RDONLY, O_RDWR } from '../../../../base/posix.ts';
import { unchecked } from '../../../../client/files/person/as-person.ts';
import type { Work } from '../../../../client/files/tree.ts';
import { LOCK_END_MAX } from '../../../../core/namespace/locks/ranges.ts';
import type { FileHandle, LockRequest } from '../../../../ports/file-system.ts';

/**
 * The gateway is one owner of locks. So its locks never conflict with each other in the cluster,
 * and the VFS releases those of a file when the last of their handles is closed.
 */
const GATEWAY = 1n;

/** flock(2) and fcntl(2) do not see each other, so a lock of WebDAV needs both. */
const requests = (type: LockRequest['type']): LockRequest[] =>
  [true, false].map((flock) => ({ owner: GATEWAY, flock, type, first: 0n, last: LOCK_END_MAX, pid: 0 }));

/** The locks of a whole file in the cluster. They keep mounts and other gateways out. */
export class ClusterLock {
  readonly #work: Work;
  readonly #ino: Ino;
  readonly #handle: FileHandle;

  private constructor(work: Work, ino: Ino, handle: FileHandle) {
    this.#work = work;
    this.#ino = ino;
    this.#handle = handle;
  }

  static async #open(work: Work, ino: Ino, flags: number): Promise<ClusterLock> {
    // The handle is the gateway's, and serves no content.
    const tree = unchecked(work.tree);
    const { caller } = work.ctx;
    // The lock outlives its request, and so takes no signal.
    const { handle } = await tree.files.open({ caller }, ino, flags | O_NOATIME);
    return new ClusterLock({ tree, ctx: { caller } }, ino, handle);
  }

  /** Undefined if another client has a conflicting lock. Throws ESTALE. */
  static async take(work: Work, ino: Ino, exclusive: boolean): Promise<ClusterLock | undefined> {
    // With a handle for reading, the VFS would wait for a close(2) before it confirms the lock.
    const lock = await ClusterLock.#open(work, ino, O_RDWR);
    try {
      for (const request of requests(exclusive ? 'write' : 'read')) {
        await lock.#work.tree.files.setlk(lock.#work.ctx, ino, lock.#handle, request, false);
      }
      return lock;
    } catch (thrown) {
      await lock.release();
      if (asFsError(thrown).code === 'EAGAIN') return undefined;
      throw thrown;
    }
  }

  /** Whether a mount or another gateway has a lock in the file. Throws ESTALE. */
  static async isHeldElsewhere(work: Work, ino: Ino): Promise<boolean> {
    const probe = await ClusterLock.#open(work, ino, O_RDONLY);
    return await probe.#hasRival().finally(() => probe.release());
  }

  async #hasRival(): Promise<boolean> {
    const { tree, ctx } = this.#work;
    const asked = requests('write').map((request) => tree.files.getlk(ctx, this.#ino, this.#handle, request));
    return (await Promise.all(asked)).some((held) => held !== undefined);
  }

  /** True if the lock was released, or has ended because the gateway was cut off. */
  async isLost(): Promise<boolean> {
    try {
      await this.#hasRival();
      return false;
    } catch (thrown) {
      if (['EIO', 'EBADF'].includes(asFsError(thrown).code)) return true;
      throw thrown;
    }
  }

  /** Never rejects. The VFS repeats a release until it is answered, or the session has ended. */
  async release(): Promise<void> {
    await this.#work.tree.files.release(this.#ino, this.#handle).catch(() => undefined);
  }
}
