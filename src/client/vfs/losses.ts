import { ERRNO, type FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { LruMap } from '../../base/lru-map.ts';
import { inheritedError } from '../state/inherited-error.ts';
import type { IntentLog } from '../state/intent-log.ts';
import type { LossesIntent } from '../state/kinds.ts';
import type { IntentSlot } from '../state/table.ts';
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
  readonly counts: LossCounts;
  readonly #byIno = new LruMap<number, FsError>(VFS_LOSSES_MAX);
  readonly #slot: IntentSlot<LossesIntent> | undefined;
  /** The sum of the counts at the last syncfs(2). */
  #reported: number;
  /** A loss was taken, and the intent log still has it. */
  #isReporting = false;

  constructor(intents: IntentLog | undefined) {
    this.#slot = intents?.slot('LOSSES');
    const { inos = [], changes = 0, files = 0, reported = 0 } = this.#slot?.inherited ?? {};
    this.counts = { changes, files };
    this.#reported = reported;
    let error: FsError | undefined;
    for (const ino of inos) {
      error ??= inheritedError(ERRNO.EIO);
      this.#byIno.set(ino, error);
    }
  }

  changesLost(inos: readonly Ino[], error: FsError): void {
    this.counts.changes++;
    for (const ino of inos) this.#byIno.set(ino, error);
    this.#save();
  }

  dataLost(): void {
    this.counts.files++;
    this.#save();
  }

  /** The error of a lost change of the inode. It is returned once. */
  take(ino: Ino): FsError | undefined {
    const loss = this.#byIno.get(ino);
    if (loss === undefined) return undefined;
    this.#byIno.delete(ino);
    this.#isReporting = true;
    return loss;
  }

  /** Whether anything was lost since the last call. */
  takeAny(): boolean {
    const total = this.counts.changes + this.counts.files;
    if (total === this.#reported) return false;
    this.#reported = total;
    this.#isReporting = true;
    return true;
  }

  /** The kernel has got an error. Only now may the intent log forget what was taken. */
  reported(): void {
    if (this.#isReporting) this.#save();
  }

  #save(): void {
    this.#isReporting = false;
    this.#slot?.set({ ...this.counts, inos: [...this.#byIno.keys()], reported: this.#reported });
  }
}
