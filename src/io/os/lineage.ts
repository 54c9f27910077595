import { LruMap } from '../../base/lru-map.ts';
import { threadStatus } from './thread-status.ts';

const THREADS_MAX = 1_024;
const ANCESTORS_MAX = 16;
/** A number is used again after the end of its thread, and an orphan gets a new parent. */
const TRUSTED_MS = 1_000;

const known = new LruMap<number, { readonly pids: readonly number[]; readonly untilMs: number }>(THREADS_MAX);

/** The process of a thread, and then its ancestors, as far as /proc shows them. */
export function lineageOf(thread: number, depth = 0): readonly number[] {
  if (thread === 0 || depth > ANCESTORS_MAX) return [];
  const nowMs = performance.now();
  const cached = known.get(thread);
  if (cached !== undefined && nowMs < cached.untilMs) return cached.pids;
  const status = threadStatus(thread);
  const pids = status === undefined ? [] : [status.pid, ...lineageOf(status.parent, depth + 1)];
  known.set(thread, { pids, untilMs: nowMs + TRUSTED_MS });
  return pids;
}
