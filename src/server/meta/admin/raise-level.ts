import { hasPieces, knowsPieces, LEVEL_MAX, levelOf } from '../../../core/namespace/level.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import type { ServerLevel, UpgradeReply, UpgradeRequest } from '../../../gen/ringfs/v1/admin.ts';
import type { Session } from '../leader/sessions/sessions.ts';
import { proposeCommand } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';

export interface RaiseLevelComponents {
  readonly replica: Replica;
  /** The block nodes that are not removed, with the highest level that each has reported. */
  readonly blockNodes: () => Promise<readonly ServerLevel[]>;
  readonly sessions: () => Iterable<Session>;
}

type Result = NonNullable<UpgradeReply['result']>;

/**
 * Raises the cluster to the highest level that this leader knows, if all servers know it too. A
 * refusal is an answer, and it throws what `Replica.propose` throws.
 */
export async function raiseLevel(
  components: RaiseLevelComponents,
  { dryRun, force }: UpgradeRequest,
): Promise<Result> {
  const { replica } = components;
  await replica.readBarrier();
  const cluster = await readCluster(replica.state);
  const before = levelOf(cluster);
  const target = replica.levelMaxOf(replica.id) ?? LEVEL_MAX;
  const servers = await serverLevels(components);
  if (dryRun || before >= target) return { $case: 'levels', value: { before, level: before, servers } };
  const older = servers.filter(({ levelMax = target }) => levelMax < target);
  if (older.length > 0) {
    return { $case: 'refused', value: `level ${target} is unknown to the RingFS on ${names(older)}` };
  }
  const silent = servers.filter(({ levelMax }) => levelMax === undefined);
  if (silent.length > 0 && !force) {
    return {
      $case: 'retry',
      value: `no word from ${names(silent)}; start or remove what is down, or use --force`,
    };
  }
  const outdated = (): Session[] =>
    hasPieces(cluster, target) ? [...components.sessions()].filter((it) => it.link && !knowsPieces(it)) : [];
  const clients = outdated().map(({ name }) => name);
  if (clients.length > 0) {
    return {
      $case: 'refused',
      value: `an encrypted cluster at level ${target} refuses older clients; upgrade or stop ${clients.join(', ')}`,
    };
  }
  await proposeCommand(replica, { $case: 'raiseLevel', value: { level: target } });
  // These have connected meanwhile. Their next hello is refused.
  for (const { link } of outdated()) link?.close();
  return { $case: 'levels', value: { before, level: levelOf(await readCluster(replica.state)), servers } };
}

/** Members and block nodes. A server with both roles appears once, with the lower of its levels. */
async function serverLevels({ replica, blockNodes }: RaiseLevelComponents): Promise<ServerLevel[]> {
  const members = replica.members().map(({ id }) => ({ id, levelMax: replica.levelMaxOf(id) }));
  const all = [...members, ...(await blockNodes())];
  return [...new Set(all.map(({ id }) => id))].sort().map((id) => {
    const told = all.flatMap((server) => (server.id === id ? (server.levelMax ?? []) : []));
    return { id, levelMax: told.length === 0 ? undefined : Math.min(...told) };
  });
}

const names = (servers: readonly ServerLevel[]): string => servers.map(({ id }) => id).join(', ');
