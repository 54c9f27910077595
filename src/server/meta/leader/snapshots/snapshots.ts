import { equalBytes, toHex } from '../../../../base/bytes.ts';
import { FsError } from '../../../../base/errno.ts';
import { readSnapshot } from '../../../../core/namespace/history/read.ts';
import { nameProblem, sessionOf } from '../../../../core/namespace/history/snapshots.ts';
import { LEVEL } from '../../../../core/namespace/level.ts';
import type { TakeSnapshot } from '../../../../gen/ringfs/v1/meta.ts';
import type { Command, DeleteSnapshot, Schedule, Snapshot } from '../../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { SETTING_FLUSH_MS_MAX, SNAPSHOT_SILENT_CLIENTS_MAX } from '../../limits.ts';
import { checkLevel } from '../../replica/check-level.ts';
import { directoryAt } from '../../replica/directory-at.ts';
import { proposeOrFail } from '../../replica/propose.ts';
import type { Replica } from '../../replica/replica.ts';
import type { SpaceAdmission } from '../block-nodes/space-admission.ts';
import type { Coherence } from '../coherence/coherence.ts';
import { flushHolders } from '../coherence/flush-holders.ts';
import type { MirrorState } from '../mirror-state.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import { changingNames, type NameLeases } from './name-leases.ts';
import { periodAt } from './periods.ts';
import type { Sweeper } from './sweeper.ts';

export interface SnapshotsComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly sweeper: Pick<Sweeper, 'wake' | 'deleted' | 'released'>;
  /** Makes a moment of history with all applied changes. */
  readonly cut: () => Promise<unknown>;
  /** A schedule was set or removed. */
  readonly onSchedules: () => void;
  readonly lead: NameLeases & {
    readonly coherence: Coherence;
    readonly sessions: SessionTable;
    readonly space: SpaceAdmission;
    readonly mirror: MirrorState;
    readonly signal: AbortSignal;
  };
}

/** A snapshot that is not taken yet. Without `root`, its path leads to the directory. */
type Wanted = TakeSnapshot & Partial<Pick<Snapshot, 'root' | 'schedule'>>;

const PURPOSE = 'have snapshots';

/**
 * Takes and deletes snapshots, for one term of the leader. The methods throw FsError, and what
 * Replica.propose throws. See docs/internals/past.md.
 */
export class Snapshots {
  readonly #c: SnapshotsComponents;
  /** A request that is sent again joins the first one, which may wait for a silent mount. */
  readonly #taking = new Map<string, Promise<Snapshot>>();

  constructor(components: SnapshotsComponents) {
    this.#c = components;
  }

  /**
   * The snapshot has all changes that any mount has answered before the call, unless it names the
   * mount.
   */
  take(wanted: Wanted): Promise<Snapshot> {
    const key = `${wanted.name}/${toHex(wanted.request)}`;
    const taking = this.#taking.get(key) ?? this.#take(wanted).finally(() => this.#taking.delete(key));
    this.#taking.set(key, taking);
    return taking;
  }

  /** `isRoutine`: nobody waits for the space. */
  async delete({ name, moment }: DeleteSnapshot, isRoutine = false): Promise<void> {
    await this.#c.replica.readBarrier();
    await changingNames(this.#c.lead, () =>
      this.#propose({ $case: 'deleteSnapshot', value: { name, moment } }),
    );
    if (isRoutine) this.#c.sweeper.released();
    else this.#c.sweeper.deleted();
  }

  async setSchedule(schedule: Schedule): Promise<void> {
    await this.#c.replica.readBarrier();
    if (schedule.start !== undefined) {
      await checkLevel(this.#c.replica.state, LEVEL.scheduleStarts, 'a time of day needs');
      // This refuses a period or a zone that the scheduler could not follow.
      periodAt(schedule.everySeconds, schedule.start, this.#c.timers.wallTime().sec);
    }
    // A mount may have made the directory ahead of the cluster.
    await flushHolders(this.#c, SETTING_FLUSH_MS_MAX);
    const root = await directoryAt(this.#c.replica.state, schedule.path, PURPOSE);
    await this.#propose({ $case: 'setSchedule', value: { ...schedule, root } });
    this.#c.onSchedules();
  }

  async removeSchedule(name: string): Promise<void> {
    // A key has only the low byte of each character, so an invalid name may match a schedule.
    const problem = nameProblem(name);
    if (problem !== undefined) throw new FsError('EINVAL', problem);
    await this.#c.replica.readBarrier();
    await this.#propose({ $case: 'removeSchedule', value: { name } });
    this.#c.onSchedules();
  }

  async #take({ name, path, request, strict, root: known, schedule = '' }: Wanted): Promise<Snapshot> {
    const { replica, timers, logger, lead } = this.#c;
    const problem = nameProblem(name);
    if (problem !== undefined) throw new FsError('EINVAL', problem);
    await replica.readBarrier();
    const earlier = await readSnapshot(replica.state, name);
    if (earlier !== undefined && equalBytes(earlier.request, request)) return earlier;
    if (earlier !== undefined) throw new FsError('EEXIST', `there is a snapshot ${name} already`);
    if (lead.space.roomBytes === 0) throw new FsError('ENOSPC', 'the disks of the metadata are full');
    const silentClients = (await flushHolders(this.#c)).slice(0, SNAPSHOT_SILENT_CLIENTS_MAX);
    if (strict && silentClients.length > 0) {
      throw new FsError('EBUSY', `these clients have not sent their changes: ${silentClients.join(', ')}`);
    }
    // The time of the snapshot then names the same state in history.
    if (sessionOf({ schedule }) === undefined) await this.#c.cut();
    await lead.mirror.untilFinished();
    const root = known ?? (await directoryAt(replica.state, path, PURPOSE));
    const { sec, nsec } = timers.wallTime();
    const value = { name, root, path, moment: 0, time: { sec, nsec }, request, schedule, silentClients };
    const moment = await changingNames(lead, () => this.#propose({ $case: 'createSnapshot', value }));
    // A mirror takes one for its session every few seconds.
    const level = sessionOf(value) === undefined ? 'info' : 'debug';
    logger[level]({ name, path, moment, silentClients }, 'took a snapshot');
    if (sessionOf(value) === undefined) void this.#c.sweeper.wake();
    // The snapshot may have a change that a third client does not show yet.
    await lead.leases.allSettled(0);
    lead.check();
    return { ...value, moment };
  }

  /** Returns the value of the outcome. */
  async #propose(command: NonNullable<Command['body']>): Promise<number> {
    this.#c.lead.check();
    return await proposeOrFail(this.#c.replica, command);
  }
}
