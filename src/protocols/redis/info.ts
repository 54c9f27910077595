import type { Keyspace } from './census.ts';
import { DATABASES } from './limits.ts';
import type { RedisStats } from './redis-metrics.ts';

/** The Redis version whose commands and replies are followed. Client libraries ask for it. */
export const REDIS_VERSION = '7.4.0';

/** Events since the start of the gateway. */
export class Counters {
  connections = 0;
  commands = 0;
  /** Keys that reading commands have found, and not found. */
  hits = 0;
  misses = 0;
  expired = 0;
  evicted = 0;
}

export interface InfoSource {
  readonly version: string;
  readonly uptimeMs: number;
  readonly stats: RedisStats;
  readonly counters: Counters;
  readonly scripts: number;
  readonly settings: Readonly<Record<string, string>>;
  keyspace(database: number): Promise<Keyspace>;
}

type Fields = Readonly<Record<string, string | number | undefined>>;

/** The reply of INFO. Only the sections `memory` and `keyspace` ask the cluster. */
export async function info(source: InfoSource, wanted: readonly string[]): Promise<string> {
  const all = wanted.length === 0 || ['all', 'default', 'everything'].some((word) => wanted.includes(word));
  const shows = (name: string): boolean => all || wanted.includes(name.toLowerCase());
  const length = shows('memory') || shows('keyspace') ? DATABASES : 0;
  const databases = await Promise.all(Array.from({ length }, (_, i) => source.keyspace(i)));
  return Object.entries(sectionsOf(source, databases))
    .filter(([name]) => shows(name))
    .map(([name, fields]) => {
      const lines = Object.entries(fields).map(([field, value]) => `${field}:${value}\r\n`);
      return `# ${name}\r\n${lines.join('')}`;
    })
    .join('\r\n');
}

function sectionsOf(source: InfoSource, databases: readonly Keyspace[]): Record<string, Fields> {
  const { stats, counters, settings } = source;
  const seconds = Math.max(0, Math.floor(source.uptimeMs / 1000));
  const bytes = databases.reduce((sum, each) => sum + each.bytes, 0);
  return {
    Server: {
      redis_version: REDIS_VERSION,
      redis_mode: 'standalone',
      ringfs_version: source.version,
      uptime_in_seconds: seconds,
      uptime_in_days: Math.floor(seconds / 86_400),
    },
    Clients: { connected_clients: stats.connections, blocked_clients: 0 },
    Memory: {
      used_memory: bytes,
      used_memory_human: human(bytes),
      maxmemory: settings['maxmemory'],
      maxmemory_policy: settings['maxmemory-policy'],
      number_of_cached_scripts: source.scripts,
    },
    Persistence: { loading: 0, aof_enabled: 1 },
    Stats: {
      total_connections_received: counters.connections,
      total_commands_processed: counters.commands,
      expired_keys: counters.expired,
      evicted_keys: counters.evicted,
      keyspace_hits: counters.hits,
      keyspace_misses: counters.misses,
      queued_commands: stats.commands,
      commits: stats.commits,
      commit_retries: stats.retries,
    },
    Replication: { role: 'master', connected_slaves: 0 },
    Cluster: { cluster_enabled: 0 },
    Keyspace: Object.fromEntries(
      databases.flatMap(({ keys, expires, averageTtlMs }, i) =>
        keys === 0 ? [] : [[`db${i}`, `keys=${keys},expires=${expires},avg_ttl=${averageTtlMs}`]],
      ),
    ),
  };
}

/** As Redis writes a size: 1023B, 1.50K, 2.00G. */
function human(bytes: number): string {
  const power = Math.min(5, Math.floor(Math.log2(Math.max(1, bytes)) / 10));
  return power === 0 ? `${bytes}B` : `${(bytes / 1024 ** power).toFixed(2)}${'BKMGTP'.charAt(power)}`;
}
