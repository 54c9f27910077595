import { defined } from '../../../../base/assert.ts';
import type { ApplyOutcome } from '../../../../core/namespace/types.ts';
import { groupId, userId } from '../../../../core/namespace/usage/charge.ts';
import { nextCount, readOwnerSums, readSums, readUsageState } from '../../../../core/namespace/usage/read.ts';
import { REPORTS_PER_ROLL_UP_MAX } from '../../../../core/namespace/usage/roll-up.ts';
import { isAllCounted, queueLength } from '../../../../core/namespace/usage/tables.ts';
import { type QuotaId, QuotaKind, type Usage } from '../../../../gen/ringfs/v1/usage.ts';
import { Chore, type ChoreComponents, UNTIL_WOKEN } from '../../../../ports/chore.ts';
import { proposeCommand } from '../../replica/propose.ts';
import type { Replica } from '../../replica/replica.ts';

/** A shorter queue waits for a reader. It and its ancestors fit into one command. */
const QUEUED_MAX = REPORTS_PER_ROLL_UP_MAX / 4;
/** Commands for one reader, beyond those for the queue that it found. Writers may refill it. */
const FURTHER_ROLL_UPS_MAX = 32;
const RETRY_MS = 1_000;

export interface UsageCounterComponents extends ChoreComponents {
  readonly replica: Replica;
}

/**
 * Counts the inodes of an upgraded cluster and rolls usage up, for one term of the leader. See
 * docs/internals/usage.md.
 */
export class UsageCounter extends Chore {
  readonly #c: UsageCounterComponents;
  /** All changes up to this log index have reached the root. */
  #rolledUpTo = 0;

  constructor(components: UsageCounterComponents) {
    super(components, { intervalMs: RETRY_MS, failure: 'usage was not counted', run: () => this.#work() });
    this.#c = components;
  }

  /** Must be called when the term begins. The first run has no pause before it. */
  override start(): void {
    void this.wake();
  }

  applied(index: number, outcome: ApplyOutcome): void {
    if ((outcome.usageQueued ?? 0) < QUEUED_MAX && outcome.levelRaised === undefined) return;
    // Commands are announced before reads see them.
    this.#c.replica.waitApplied(index).then(
      () => this.wake(),
      () => undefined,
    );
  }

  /**
   * The sums of directories at one moment, with all changes that were applied before the call.
   * Undefined while not all inodes are counted. Throws what Replica.propose throws.
   */
  async sums(directories: readonly number[]): Promise<readonly Usage[] | undefined> {
    const { state, sums } = await readSums(this.#c.replica.state, directories);
    if (!isAllCounted(state)) return undefined;
    if (queueLength(state) === 0) return sums;
    return (await this.#drain(directories, queueLength(state))).usages;
  }

  /**
   * Lets the changes up to an applied log index reach the root. False if writers refill the queue
   * too fast. Throws what Replica.propose throws.
   */
  async rollUpTo(index: number): Promise<boolean> {
    const { replica } = this.#c;
    if (index <= this.#rolledUpTo) return true;
    const applied = replica.appliedIndex();
    await replica.waitApplied(applied);
    const state = await readUsageState(replica.state);
    if (state === undefined || index > applied) return false;
    if (queueLength(state) > 0) {
      const { usageQueued, result } = await this.#drain([], queueLength(state));
      if (usageQueued !== 0) return false;
      await replica.waitApplied(result.index);
    }
    this.#rolledUpTo = Math.max(this.#rolledUpTo, applied);
    return true;
  }

  /** The outcome of the last command. */
  async #drain(wanted: readonly number[], queued: number): Promise<ApplyOutcome> {
    for (let left = FURTHER_ROLL_UPS_MAX + queued / QUEUED_MAX; ; left--) {
      const outcome = await this.rollUp(wanted);
      if (outcome.usageQueued === 0 || left <= 0) return outcome;
    }
  }

  /** `sums` for directories, users and groups. All inodes must be counted. */
  async usagesOf(ids: readonly QuotaId[]): Promise<Usage[]> {
    const directories = ids.filter(({ kind }) => kind === QuotaKind.DIRECTORY).map(({ id }) => id);
    const owners = ids
      .filter(({ kind }) => kind !== QuotaKind.DIRECTORY)
      .map(({ kind, id }) => (kind === QuotaKind.USER ? userId(id) : groupId(id)));
    const ofDirectories =
      directories.length === 0 ? [] : [...defined(await this.sums(directories), 'counted usage')];
    const ofOwners = owners.length === 0 ? [] : await readOwnerSums(this.#c.replica.state, owners);
    return ids.map(({ kind }) => (kind === QuotaKind.DIRECTORY ? ofDirectories : ofOwners).shift()!);
  }

  /** Resolves after all earlier proposals are applied. */
  async rollUp(wanted: readonly number[]): Promise<ApplyOutcome> {
    return (await proposeCommand(this.#c.replica, { $case: 'rollUp', value: { wanted: [...wanted] } }))
      .outcome;
  }

  /** One command at a time, so the commits of clients get their turns. */
  async #work(): Promise<number> {
    const { replica, signal, logger } = this.#c;
    while (!signal.aborted) {
      const state = await readUsageState(replica.state);
      if (state === undefined) {
        logger.info({}, 'counting the usage of all inodes');
        await proposeCommand(replica, { $case: 'countInodes', value: { from: 0, end: 0, inos: [] } });
      } else if (queueLength(state) >= QUEUED_MAX) {
        await this.rollUp([]);
      } else if (state.uncountedFrom < state.uncountedEnd) {
        const value = await nextCount(replica.state, state);
        await proposeCommand(replica, { $case: 'countInodes', value });
        if (value.end === state.uncountedEnd) logger.info({}, 'the usage of all inodes is counted');
      } else break;
    }
    return UNTIL_WOKEN;
  }
}
