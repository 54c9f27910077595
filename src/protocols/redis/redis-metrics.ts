import { counter, gauge, type MetricFamily } from '../../ports/metrics.ts';
import type { QueueStats } from './store/command-queue.ts';

export interface RedisStats extends QueueStats {
  readonly connections: number;
  /** Bytes of requests that have not arrived completely. */
  readonly bufferedBytes: number;
}

const NONE: RedisStats = {
  connections: 0,
  bufferedBytes: 0,
  commands: 0,
  commits: 0,
  retries: 0,
  staleReads: 0,
};

/**
 * Metrics of the key-value store; all 0 if the gateway has none. docs/reference/metrics.md explains
 * each name.
 */
export const redisMetrics = (stats: RedisStats = NONE): MetricFamily[] => [
  gauge('ringfs_redis_connections', 'Connections of Redis clients', stats.connections),
  gauge('ringfs_redis_buffered_bytes', 'Bytes of unfinished requests', stats.bufferedBytes),
  counter('ringfs_redis_queued_commands_total', 'Commands that waited for a commit', stats.commands),
  counter('ringfs_redis_commits_total', 'Commits of the key-value store', stats.commits),
  counter('ringfs_redis_retries_total', 'Batches of commands that were executed again', stats.retries),
  counter('ringfs_redis_stale_reads_total', 'Reads answered while no leader did', stats.staleReads),
];
