import { BACKUPS, recordOf, withRecord } from '../../admin/settings/backup-schedules.ts';
import { SettingStore } from '../../admin/settings/setting-store.ts';
import { msOfInstant } from '../../base/instant.ts';
import { dueMs, withNextAttempt, withOutcome } from '../../core/backups/rounds.ts';
import { readCluster } from '../../core/namespace/read.ts';
import { holdsServices } from '../../core/namespace/restoration.ts';
import type {
  BackupJobReply,
  BackupJobRequest,
  BackupRecord,
  BackupRecords,
  BackupSchedule,
  BackupSchedules,
} from '../../gen/ringfs/v1/backup_schedules.ts';
import { Chore } from '../../ports/chore.ts';
import type { Replica } from '../../server/meta/replica/replica.ts';
import { BACKUP_LOOK_MS, BACKUP_SILENCE_MS_MAX } from '../limits.ts';
import { rowsOfReplica, type ServiceComponents } from '../settings/replica-settings.ts';

export interface BackupSchedulerComponents extends ServiceComponents {
  /** Rejects if the server does not answer. */
  readonly ask: (address: string, request: BackupJobRequest) => Promise<BackupJobReply>;
}

/**
 * The leader's part of the scheduled backups. It stores each attempt before it asks for it, and
 * then asks again until the attempt has ended. So the next leader goes on with the same attempt.
 */
export class BackupScheduler extends Chore {
  readonly #c: BackupSchedulerComponents;
  /** By place: since when the server of its attempt has not answered. */
  readonly #silentMs = new Map<string, number>();

  constructor(components: BackupSchedulerComponents) {
    const failure = 'the scheduled backups were not looked after';
    super(components, { intervalMs: BACKUP_LOOK_MS, failure, run: () => this.#look() });
    this.#c = components;
  }

  storeOf(replica: Replica): SettingStore<BackupSchedules, BackupRecords> {
    return new SettingStore(BACKUPS, rowsOfReplica(replica), this.#c.wrap());
  }

  /** After a change, the next step follows at once. */
  async #look(): Promise<number | undefined> {
    const replica = this.#c.replica();
    if (replica?.isLeader() !== true || holdsServices(await readCluster(replica.state))) {
      this.#silentMs.clear();
      return undefined;
    }
    const store = this.storeOf(replica);
    const stored = await store.read();
    const changes = await Promise.all(
      (stored.settings?.schedules ?? []).map((schedule) =>
        this.#next(replica, schedule, recordOf(stored.state, schedule.plan!.place)),
      ),
    );
    const changed = changes.filter((record) => record !== undefined);
    if (changed.length === 0) return undefined;
    await store.replaceState(stored, changed.reduce(withRecord, stored.state));
    return 0;
  }

  /** Undefined: the record stays as it is. */
  async #next(
    replica: Replica,
    schedule: BackupSchedule,
    record: BackupRecord,
  ): Promise<BackupRecord | undefined> {
    const { timers, ask } = this.#c;
    const { place, attempt } = record;
    const nowMs = (): number => msOfInstant(timers.wallTime());
    const members = replica.members();
    if (attempt === undefined) {
      this.#silentMs.delete(place);
      const beganMs = nowMs();
      if (dueMs(record, schedule.plan!, beganMs) > beganMs) return undefined;
      return withNextAttempt(
        record,
        members.map(({ id }) => id),
        beganMs,
      );
    }
    const { server, beganMs } = attempt;
    const address = members.find(({ id }) => id === server)?.address;
    const reply = address && (await ask(address, { schedule, beganMs }).catch(() => undefined));
    if (reply) {
      this.#silentMs.delete(place);
      return reply.hasEnded ? withOutcome(record, reply, nowMs()) : undefined;
    }
    const sinceMs = this.#silentMs.get(place) ?? timers.nowMs();
    this.#silentMs.set(place, sinceMs);
    if (address !== undefined && timers.nowMs() - sinceMs < BACKUP_SILENCE_MS_MAX) return undefined;
    const failure = { server, reason: 'it does not answer', advice: 'see: ringfs status' };
    return withOutcome(record, { hasMade: false, failure }, nowMs());
  }
}
