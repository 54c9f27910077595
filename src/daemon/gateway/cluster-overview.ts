import { listRights } from '../../admin/cluster-client.ts';
import { clientsByLoad, type SessionReport } from '../../admin/sessions.ts';
import { scheduleReport } from '../../admin/settings/schedule-report.ts';
import { userNames } from '../../admin/user-names.ts';
import { dateOf } from '../../base/instant.ts';
import type { MetaClient } from '../../client/meta/meta-client.ts';
import { holdsServices } from '../../core/namespace/restoration.ts';
import type { StatFsReply } from '../../gen/ringfs/v1/meta.ts';
import type { QuotaId, QuotaPlace, QuotaStatus } from '../../gen/ringfs/v1/usage.ts';
import { ownerNames } from '../../io/os/owner-names.ts';
import { Quotas, type UsageList } from '../../library/quotas.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Overview, UsageAnswer } from '../../protocols/http/overview.ts';
import { clientJson } from './cluster-people.ts';
import type { GatewayDesk } from './gateway-desk.ts';

/** For one answer of the leader. The page marks its figures as old meanwhile. */
const SESSIONS_TIMEOUT_MS = 10_000;
/** Rows of each table of usage. `ringfs usage --all` has the others. */
const USAGE_ROWS_MAX = 100;
/** Without the cache, each listing would start a process. */
const NAMES_AGE_MS_MAX = 60_000;
const NAMES_MAX = 10_000;

interface OverviewComponents {
  readonly clock: Clock;
  readonly desk: GatewayDesk;
}

/** Asks the cluster what the web page shows of its users. */
export class ClusterOverview implements Overview {
  readonly #c: OverviewComponents;
  /** Empty for a user without a name. */
  #names = new Map<number, string>();
  #namesSinceMs = Number.NEGATIVE_INFINITY;

  constructor(components: OverviewComponents) {
    this.#c = components;
  }

  async userNames(uids: readonly number[]): Promise<ReadonlyMap<number, string>> {
    const nowMs = this.#c.clock.nowMs();
    if (nowMs - this.#namesSinceMs > NAMES_AGE_MS_MAX || this.#names.size > NAMES_MAX) {
      [this.#names, this.#namesSinceMs] = [new Map(), nowMs];
    }
    const known = this.#names;
    const unknown = uids.filter((uid) => !known.has(uid));
    if (unknown.length > 0) {
      const found = await userNames(unknown, () => this.#c.desk.names());
      for (const uid of unknown) known.set(uid, found.get(uid) ?? '');
    }
    const names = uids.map((uid) => [uid, known.get(uid) ?? ''] as const);
    return new Map(names.filter(([, name]) => name !== ''));
  }

  async quotasOver(target: QuotaId, signal: AbortSignal): Promise<readonly QuotaStatus[]> {
    return await this.#meta.quotas.applyingTo(target, signal, false);
  }

  async statfs(place: QuotaPlace, signal: AbortSignal): Promise<StatFsReply> {
    return await this.#meta.statfs(signal, place);
  }

  /** Throws FsError. */
  sessions(): Promise<SessionReport[]> {
    const { desk } = this.#c;
    return desk.read(() =>
      clientsByLoad(desk.cluster(), SESSIONS_TIMEOUT_MS, (uids) => this.userNames(uids)),
    );
  }

  async clients(): Promise<object> {
    const { desk } = this.#c;
    const [sessions, rights] = await Promise.all([
      this.sessions(),
      // A gateway with the key of a client is refused this list.
      desk.read(() => listRights(desk.cluster())).catch(() => null),
    ]);
    return { sessions, clients: rights?.map(clientJson) ?? null };
  }

  async usage(directory: Uint8Array, signal: AbortSignal): Promise<UsageAnswer> {
    const quotas = new Quotas(this.#meta);
    const options = { limit: USAGE_ROWS_MAX, signal, flush: false };
    // One flush of the mounts serves all tables.
    const byUser = await quotas.usageByUser({ ...options, flush: true });
    const [users, groups, directories, all, defaultQuota] = await Promise.all([
      named(byUser, (ids) => this.userNames(ids)),
      quotas.usageByGroup(options).then((list) => named(list, (ids) => ownerNames('group', ids))),
      quotas.usageByDirectory(directory, options),
      quotas.list(options),
      quotas.getDefault(options),
    ]);
    return { users, groups, directories, quotas: all, defaultQuota };
  }

  async backups(): Promise<object> {
    const { desk } = this.#c;
    const { lastBackups, backups, restore } = await desk.read(() => desk.cluster().leaderStatus());
    const [nowMs, isHeld] = [dateOf(this.#meta.now()).getTime(), holdsServices(restore)];
    return {
      lastBackups: lastBackups?.backups ?? null,
      schedules: backups?.schedules.map((each) => scheduleReport(each, isHeld, nowMs)) ?? [],
      isLocked: backups?.isLocked === true,
      nowMs,
    };
  }

  get #meta(): MetaClient {
    return this.#c.desk.client.meta;
  }
}

async function named(
  list: UsageList,
  namesOf: (ids: number[]) => Promise<ReadonlyMap<number, string>>,
): Promise<object> {
  const names = await namesOf(list.entries.map(({ id }) => id));
  return { ...list, entries: list.entries.map((each) => ({ ...each, name: names.get(each.id) ?? null })) };
}
