import { FsError } from '../../../../base/errno.ts';
import { withPresentPaths } from '../../../../core/namespace/paths/places.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import type { DeleteSnapshot, Schedule, Snapshot } from '../../../../gen/ringfs/v1/namespace.ts';
import { Chore, type ChoreComponents, UNTIL_WOKEN } from '../../../../ports/chore.ts';
import { SCHEDULE_CHECK_MS, SCHEDULE_RETRY_MS } from '../../limits.ts';
import type { Catalog } from './catalog.ts';
import { dueName } from './periods.ts';

export interface SchedulerComponents extends ChoreComponents {
  readonly state: RowSource;
  readonly catalog: Catalog;
  /** These two throw FsError. */
  readonly take: (schedule: Schedule, name: string) => Promise<unknown>;
  readonly remove: (snapshot: DeleteSnapshot) => Promise<unknown>;
}

/**
 * Takes one snapshot in each period of a schedule, and deletes the oldest ones beyond its number.
 * Only a new snapshot displaces an old one. So neither a wrong clock nor a removed directory makes
 * a schedule delete what it has.
 */
export class Scheduler extends Chore {
  readonly #c: SchedulerComponents;
  /** By the name of the schedule. */
  #failures = new Map<string, { readonly reason: string; readonly atMs: number }>();

  constructor(components: SchedulerComponents) {
    super(components, {
      intervalMs: SCHEDULE_CHECK_MS,
      failure: 'the schedules of snapshots could not be followed',
      run: () => this.#follow(),
    });
    this.#c = components;
  }

  /** What an operator must know. Undefined: all schedules work. */
  alarm(): string | undefined {
    for (const [name, { reason }] of this.#failures) {
      return `the schedule ${name} takes no snapshots: ${reason}; see: ringfs snapshot list`;
    }
    return undefined;
  }

  async #follow(): Promise<number> {
    const { catalog, timers, logger } = this.#c;
    const { schedules } = await catalog.read();
    this.#failures = new Map([...this.#failures].filter(([name]) => schedules.some((s) => s.name === name)));
    for (const schedule of schedules) {
      const failedMs = this.#failures.get(schedule.name)?.atMs;
      if (failedMs !== undefined && timers.nowMs() - failedMs < SCHEDULE_RETRY_MS) continue;
      try {
        await this.#takeIfDue(schedule);
        this.#failures.delete(schedule.name);
      } catch (error) {
        if (!(error instanceof FsError)) throw error;
        this.#failures.set(schedule.name, { reason: error.reason, atMs: timers.nowMs() });
        logger.warn({ err: error, schedule: schedule.name }, 'a scheduled snapshot was not taken');
      }
    }
    return schedules.length > 0 ? SCHEDULE_CHECK_MS : UNTIL_WOKEN;
  }

  async #takeIfDue(schedule: Schedule): Promise<void> {
    const { state, timers, take, remove } = this.#c;
    const name = dueName(schedule, await this.#takenBy(schedule), timers.wallTime().sec);
    if (name === undefined) return;
    const [placed] = await withPresentPaths(state, [schedule]);
    await take(placed!, name);
    for (const old of (await this.#takenBy(schedule)).slice(0, -schedule.keep)) await remove(old);
  }

  /**
   * Oldest first. An earlier schedule of this name may have had another path. A restore gives the
   * same path another directory.
   */
  async #takenBy({ name, root, path }: Schedule): Promise<Snapshot[]> {
    const { snapshots } = await this.#c.catalog.read();
    return snapshots
      .filter((s) => s.schedule === name && (s.root === root || s.path === path))
      .sort((a, b) => a.moment - b.moment);
  }
}
