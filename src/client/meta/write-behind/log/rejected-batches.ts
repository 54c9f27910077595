import { FsError } from '../../../../base/errno.ts';
import { atomically, type IntentLog } from '../../../state/intent-log.ts';
import type { StrandedChanges } from '../../replay/stranded-changes.ts';
import type { PendingRecords } from '../../takeover/pending-records.ts';
import type { ChangeBatch, PendingChange } from './change-batch.ts';
import { isTreeChange } from './change-batch.ts';

export interface Rejected {
  readonly number: number;
  readonly batch: ChangeBatch;
  readonly maybeApplied: boolean;
}

export interface ReintegrationHooks {
  /** A reintegration in these inodes begins or ends. Their versions may differ afterwards. */
  onReplay(inos: readonly number[]): void;
  /** Changes of these inodes were acknowledged to programs, and did not take effect that way. */
  onLost(inos: readonly number[], error: FsError): void;
}

interface Components {
  readonly replays: StrandedChanges;
  readonly intents: IntentLog | undefined;
  readonly records: PendingRecords | undefined;
  /** Sends the open batch, and waits until no batch is unanswered. */
  allAnswered(): Promise<void>;
  lose(changes: readonly PendingChange[], error: FsError): void;
}

/** The batches whose delegations or whose session have ended, until they are reintegrated. */
export class RejectedBatches {
  /** Defined while there are any. Never rejects. */
  reintegration: Promise<void> | undefined;
  /** The reintegration has begun to commit. Before, it may wait for answers and for blocks. */
  hasBegunCommits = false;
  readonly #c: Components;
  readonly #hooks: ReintegrationHooks;
  readonly #rejected: Rejected[] = [];

  constructor(components: Components, hooks: ReintegrationHooks) {
    this.#c = components;
    this.#hooks = hooks;
  }

  add(rejected: Rejected): void {
    this.#rejected.push(rejected);
    this.reintegration ??= this.#reintegrateRejected();
  }

  /** Never rejects. */
  async #reintegrateRejected(): Promise<void> {
    do {
      await this.#c.allAnswered();
      const rejected = this.#rejected.splice(0).sort((a, b) => a.number - b.number);
      const batches = rejected.map(({ batch }) => batch);
      await Promise.all(batches.flatMap(({ uploads }) => uploads));
      this.hasBegunCommits = true;
      this.#c.records?.completeBases(batches);
      await this.#reintegrate(rejected);
      for (const { changes } of batches) for (const { onLost } of changes) onLost?.();
      atomically(this.#c.intents, () => {
        this.#c.records?.free(batches);
        this.#c.replays.forgetTranscript();
      });
    } while (this.#rejected.length > 0);
    this.reintegration = undefined;
    this.hasBegunCommits = false;
  }

  async #reintegrate(rejected: readonly Rejected[]): Promise<void> {
    const batches = rejected.map(({ batch, maybeApplied }) => ({
      maybeApplied,
      changes: batch.changes.filter(isTreeChange),
    }));
    const changes = batches.flatMap((batch) => batch.changes);
    if (changes.length === 0) return;
    const inos = [...new Set(changes.flatMap((change) => change.inos))];
    this.#hooks.onReplay(inos);
    const { conflicts, losses } = await this.#c.replays.replay(batches);
    this.#hooks.onReplay(inos);
    const [error] = losses.values();
    const lost = changes.filter((change) => losses.has(change));
    if (error !== undefined) this.#c.lose(lost, error);
    if (conflicts.length === 0) return;
    const conflict = new FsError('EIO', `a change conflicts with another one: ${conflicts[0]?.path}`);
    const conflicting = [...new Set(conflicts.flatMap((each) => each.inos))];
    this.#c.replays.refuseNext(conflicting, conflict);
    this.#hooks.onLost(conflicting, conflict);
  }
}
