import { ClusterClient, listRights } from '../../admin/cluster-client.ts';
import { clientsByLoad } from '../../admin/sessions.ts';
import { userNames } from '../../admin/user-names.ts';
import { FsError } from '../../base/errno.ts';
import { dateOf } from '../../base/instant.ts';
import type { MetaClient } from '../../client/meta/meta-client.ts';
import { credentialsOf } from '../../core/namespace/credentials.ts';
import type { StatFsReply } from '../../gen/ringfs/v1/meta.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import type { QuotaId, QuotaPlace, QuotaStatus } from '../../gen/ringfs/v1/usage.ts';
import { ownerNames } from '../../io/os/owner-names.ts';
import { Quotas, type UsageList } from '../../library/quotas.ts';
import type { Clock } from '../../ports/clock.ts';
import type { Overview } from '../../protocols/http/overview.ts';
import { CliError } from '../../text/cli-error.ts';

/** A page that waits longer looks broken. It asks again anyway. */
const LEADER_TIMEOUT_MS = 3_000;
/** Rows of each table of usage. `ringfs usage --all` has the others. */
const USAGE_ROWS_MAX = 100;
/** Without the cache, each listing would start a process. */
const NAMES_AGE_MS_MAX = 60_000;
const NAMES_MAX = 10_000;

interface OverviewComponents {
  readonly clock: Clock;
  /** Undefined until the cluster is found. */
  readonly meta: () => MetaClient | undefined;
  readonly addresses: () => readonly string[];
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
      const found = await userNames(unknown, new ClusterClient(this.#c.addresses(), LEADER_TIMEOUT_MS));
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

  async clients(): Promise<object> {
    const [sessions, rights] = await Promise.all([
      this.#ofLeader((cluster) => clientsByLoad(cluster, LEADER_TIMEOUT_MS)),
      // A gateway with the key of a client is refused this list.
      this.#ofLeader(listRights).catch(() => null),
    ]);
    return { sessions, clients: rights?.map(clientJson) ?? null };
  }

  async usage(directory: Uint8Array, signal: AbortSignal): Promise<object> {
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
    const { lastBackups } = await this.#ofLeader((cluster) => cluster.leaderStatus());
    return { lastBackups: lastBackups?.backups ?? null, nowMs: dateOf(this.#meta.now()).getTime() };
  }

  get #meta(): MetaClient {
    const meta = this.#c.meta();
    if (meta === undefined) throw new FsError('EAGAIN', 'the gateway is still looking for its cluster');
    return meta;
  }

  async #ofLeader<T>(ask: (cluster: ClusterClient) => Promise<T>): Promise<T> {
    try {
      return await ask(new ClusterClient(this.#c.addresses(), LEADER_TIMEOUT_MS));
    } catch (cause) {
      throw cause instanceof CliError ? new FsError('EAGAIN', cause.message, { cause }) : cause;
    }
  }
}

async function named(
  list: UsageList,
  namesOf: (ids: number[]) => Promise<ReadonlyMap<number, string>>,
): Promise<object> {
  const names = await namesOf(list.entries.map(({ id }) => id));
  return { ...list, entries: list.entries.map((each) => ({ ...each, name: names.get(each.id) ?? null })) };
}

/** Without the ids of its keys. */
const clientJson = (rights: ClientRights): object => ({
  name: rights.name,
  readOnly: rights.readOnly,
  path: rights.subtree?.path ?? '/',
  owner: rights.squash ?? null,
  ...(rights.rootSquash === true && { rootSquash: true }),
  suspended: rights.suspended === true,
  labels: credentialsOf(rights).map(({ label }) => label),
});
