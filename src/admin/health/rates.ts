import type { RequestCount } from '../../gen/ringfs/v1/admin.ts';
import type { ServerReport } from './cluster-report.ts';

/** Requests of one interval. */
export interface Rate {
  readonly perSecond: number;
  /** Mean duration; undefined without requests. */
  readonly meanMs: number | undefined;
}

/**
 * Rate of the requests that `select` picks, between two reports of one server. Undefined if it
 * cannot be told: the server did not answer, or its process is another one.
 */
export function rateBetween(
  before: ServerReport | undefined,
  now: ServerReport,
  seconds: number,
  select: (request: RequestCount) => boolean,
): Rate | undefined {
  if (before?.uptimeMs === undefined || now.uptimeMs === undefined) return undefined;
  if (now.uptimeMs < before.uptimeMs || seconds <= 0) return undefined;
  const sum = ({ requests = [] }: ServerReport): { count: number; ms: number } =>
    requests
      .filter(select)
      .reduce((all, { count, totalMs }) => ({ count: all.count + count, ms: all.ms + totalMs }), {
        count: 0,
        ms: 0,
      });
  const [old, last] = [sum(before), sum(now)];
  const count = last.count - old.count;
  return { perSecond: count / seconds, meanMs: count === 0 ? undefined : (last.ms - old.ms) / count };
}
