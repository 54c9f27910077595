import { asFsError, FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import type { FileSystem, OpContext } from '../../../ports/file-system.ts';
import { type PastFiles, readOnly } from './past-files.ts';
import { isPast } from './past-numbers.ts';

/** For requests that bring no umask. */
const UMASK_DEFAULT = 0o022;

/** After ESTALE the kernel looks the path up again, and checks the rights of the real directory. */
const replaced = (): FsError => new FsError('ESTALE', 'a real directory has this name now');

/**
 * Turns a `.snapshots` into a real directory at its first change. The kernel finds the name, so it
 * never sends a mkdir for it. Programs such as git and rsync then go on to fill the directory.
 *
 * The next lookup of the name gives the real directory. The old inode leads there too, because the
 * program may have it open. The kernel locks an inode for each change, so one caller makes it.
 */
export class RealLists {
  readonly #present: FileSystem;
  readonly #past: PastFiles;
  readonly #name: Uint8Array;

  constructor(present: FileSystem, past: PastFiles, name: Uint8Array) {
    this.#present = present;
    this.#past = past;
    this.#name = name;
  }

  /** The inode of the present that `ino` stands for, if there is one. Throws FsError ESTALE. */
  find({ caller }: OpContext, ino: Ino): Ino | undefined {
    if (!isPast(ino)) return ino;
    const real = this.#past.listAt(ino)?.real;
    if (real !== undefined && caller.uid !== real.uid) throw replaced();
    return real?.ino;
  }

  /** Runs a change that needs a real inode. Rejects with EROFS if there is none. */
  existing<T>(ctx: OpContext, ino: Ino, change: (real: Ino) => Promise<T>): Promise<T> {
    return isPast(ino) ? this.#realOf(ctx, ino, false).then(change) : change(ino);
  }

  /** Like `existing`, but a `.snapshots` becomes real first. */
  making<T>(ctx: OpContext, ino: Ino, change: (real: Ino) => Promise<T>): Promise<T> {
    return isPast(ino) ? this.#realOf(ctx, ino, true).then(change) : change(ino);
  }

  async #realOf(ctx: OpContext, ino: Ino, mayMake: boolean): Promise<Ino> {
    const real = this.find(ctx, ino);
    if (real !== undefined) return real;
    const place = this.#past.listAt(ino);
    if (place === undefined || !mayMake) throw readOnly();
    const caller = { ...ctx.caller, umask: ctx.caller.umask ?? UMASK_DEFAULT };
    // `ctx.call` belongs to the change that follows.
    const made = await this.#present
      .mkdir({ caller, signal: ctx.signal }, place.directory, this.#name, 0o777)
      .catch((error: unknown) => {
        throw asFsError(error).code === 'EEXIST' ? replaced() : error;
      });
    this.#past.replaceList(place, { ino: made.ino as Ino, uid: caller.uid });
    return made.ino as Ino;
  }
}
