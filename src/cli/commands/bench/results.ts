/** Results of `ringfs bench` and what they mean. */

import { MIB } from '../../../base/limits.ts';

export type Item = 'write big' | 'read big' | 'write small' | 'read small' | 'stat';
export type Verdict = 'good' | 'fair' | 'slow';

export interface Result {
  readonly item: Item;
  readonly value: number;
  readonly unit: 'MiB/s' | 'files/s';
  /** Mean time of one file. */
  readonly costMs: number;
  readonly verdict: Verdict;
}

interface Limits {
  readonly good: number;
  readonly fair: number;
}

/**
 * Big files: 100 MiB/s is the speed of gigabit Ethernet, and 30 MiB/s that of an old disk. In
 * MiB/s.
 */
const BIG: Limits = { good: 100, fair: 30 };
/** Small files, in ms for each. People begin to wait for a build or a checkout above 50 ms. */
const SMALL: Readonly<Record<'write small' | 'read small' | 'stat', Limits>> = {
  'write small': { good: 10, fair: 50 },
  'read small': { good: 5, fair: 25 },
  stat: { good: 1, fair: 5 },
};

/** `jobs`: files that were worked on at the same time. */
export function resultOf(
  item: Item,
  { files, bytes, ms, jobs }: { files: number; bytes: number; ms: number; jobs: number },
): Result {
  const seconds = Math.max(ms, 0.001) / 1000;
  const costMs = (ms * Math.min(jobs, files)) / files;
  if (item === 'write big' || item === 'read big') {
    const value = bytes / MIB / seconds;
    const verdict = value >= BIG.good ? 'good' : value >= BIG.fair ? 'fair' : 'slow';
    return { item, value, unit: 'MiB/s', costMs, verdict };
  }
  const limits = SMALL[item];
  const verdict = costMs <= limits.good ? 'good' : costMs <= limits.fair ? 'fair' : 'slow';
  return { item, value: files / seconds, unit: 'files/s', costMs, verdict };
}
