import { readHistory } from '../../../../core/namespace/history/read.ts';
import { expiredRows } from '../../../../core/namespace/journal/expired.ts';
import { Chore, type ChoreComponents, UNTIL_WOKEN } from '../../../../ports/chore.ts';
import { pauseAfterStep } from '../../replica/pace.ts';
import { proposeCommand } from '../../replica/propose.ts';
import type { Replica } from '../../replica/replica.ts';

/** After a failure. Otherwise only dropped moments begin a pass. */
const RETRY_MS = 10_000;
/** After each command it pauses so many times as long, and leaves the log to the clients. */
const PAUSE_FACTOR = 2;

export interface PrunerComponents extends ChoreComponents {
  readonly replica: Replica;
}

/** Deletes the rows of the journal that are older than all moments. */
export class Pruner extends Chore {
  readonly #c: PrunerComponents;
  /** No row is below this index. A scan from the start would pass all deleted keys. */
  #prunedUpTo = 0;

  constructor(components: PrunerComponents) {
    super(components, {
      intervalMs: RETRY_MS,
      failure: 'old rows of the journal could not be removed',
      run: () => this.#prune().then(() => UNTIL_WOKEN),
    });
    this.#c = components;
  }

  async #prune(): Promise<void> {
    const { replica, timers, signal } = this.#c;
    if (((await readHistory(replica.state)).journalBytes ?? 0) === 0) return;
    const commands = expiredRows(replica.state, replica.appliedIndex(), this.#prunedUpTo);
    for (;;) {
      const startMs = timers.nowMs();
      const { done, value } = await commands.next();
      signal.throwIfAborted();
      if (done === true) {
        this.#prunedUpTo = value;
        return;
      }
      await proposeCommand(replica, { $case: 'dropJournal', value });
      await pauseAfterStep(this.#c, startMs, { factor: PAUSE_FACTOR, pauseMsMax: RETRY_MS });
    }
  }
}
