import { ERRNO, type FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { LruMap } from '../../base/lru-map.ts';
import type { OpContext } from '../../ports/file-system.ts';
import { afterReply } from '../state/calls.ts';
import { type Durable, durableCell, inheritedError } from '../state/durable.ts';
import type { IntentLog } from '../state/intent-log.ts';
import { VFS_LOSSES_MAX } from './limits.ts';

/** How often a mount has lost something that it had accepted. */
export interface LossCounts {
  /** Changes were lost after their calls had succeeded. */
  changes: number;
  /** Unflushed data of a file was dropped, after errors that close(2) and fsync(2) report. */
  files: number;
}

/** What a mount has lost, until fsync(2) and syncfs(2) have reported it. */
export class Losses {
  readonly #saved: Durable<'LOSSES'>;
  /** These two lack what a call has taken. The record keeps that until the kernel has the reply. */
  readonly #byIno = new LruMap<number, FsError>(VFS_LOSSES_MAX);
  #reported: number;

  constructor(intents: IntentLog | undefined) {
    this.#saved = durableCell(intents, 'LOSSES');
    this.#reported = this.#saved.reported;
    let error: FsError | undefined;
    for (const ino of this.#saved.inos) {
      error ??= inheritedError(ERRNO.EIO);
      this.#byIno.set(ino, error);
    }
  }

  get counts(): LossCounts {
    return { changes: this.#saved.changes, files: this.#saved.files };
  }

  changesLost(inos: readonly Ino[], error: FsError): void {
    for (const ino of inos) this.#byIno.set(ino, error);
    this.#saved.update({ changes: this.#saved.changes + 1, inos: [...this.#byIno.keys()] });
  }

  dataLost(): void {
    this.#saved.files++;
  }

  /** The error of a lost change of the inode. It is returned once. */
  take(ctx: OpContext, ino: Ino): FsError | undefined {
    const loss = this.#byIno.get(ino);
    if (loss === undefined) return undefined;
    this.#byIno.delete(ino);
    afterReply(ctx, () => this.#saved.update({ inos: [...this.#byIno.keys()] }));
    return loss;
  }

  /** Whether anything was lost since the last call. */
  takeAny(ctx: OpContext): boolean {
    const total = this.#saved.changes + this.#saved.files;
    if (total === this.#reported) return false;
    this.#reported = total;
    afterReply(ctx, () => this.#saved.update({ reported: this.#reported }));
    return true;
  }
}
