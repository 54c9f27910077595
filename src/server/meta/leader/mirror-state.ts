import { deferred, settlesWithin } from '../../../base/async.ts';
import { FsError } from '../../../base/errno.ts';
import { isUnfinished, readMirror, takesWrites, UNFINISHED } from '../../../core/namespace/mirror/row.ts';
import type { MirrorRow } from '../../../gen/ringfs/v1/mirror.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Replica } from '../replica/replica.ts';

/** A snapshot of a standby waits this long for the end of a delta. */
const FINISH_WAIT_MS = 30_000;

export interface MirrorStateComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  /** The last command before this term. */
  readonly startIndex: number;
}

/** The mirror row, for one term of the leader. It changes before reads see the command. */
export class MirrorState {
  readonly #c: MirrorStateComponents;
  #row: MirrorRow | undefined;
  #finished = deferred();

  constructor(components: MirrorStateComponents) {
    this.#c = components;
  }

  /** Undefined before `load`, for which every session has waited. */
  get row(): MirrorRow | undefined {
    return this.#row;
  }

  get isReadOnly(): boolean {
    return this.#row !== undefined && !takesWrites(this.#row);
  }

  get isUnfinished(): boolean {
    return this.#row !== undefined && isUnfinished(this.#row);
  }

  async load(): Promise<MirrorRow> {
    if (this.#row !== undefined) return this.#row;
    const { replica, startIndex } = this.#c;
    await replica.waitApplied(startIndex);
    const stored = await readMirror(replica.state);
    this.#row ??= stored;
    return this.#row;
  }

  applied(row: MirrorRow): void {
    this.#row = row;
    if (isUnfinished(row)) return;
    this.#finished.resolve();
    this.#finished = deferred();
  }

  /** Resolves when no delta is under way. Throws FsError EBUSY if that takes long. */
  async untilFinished(): Promise<void> {
    if (!this.isUnfinished) return;
    const hasFinished = await settlesWithin(this.#finished.promise, FINISH_WAIT_MS, this.#c.timers);
    if (!hasFinished) throw new FsError('EBUSY', UNFINISHED);
  }
}
