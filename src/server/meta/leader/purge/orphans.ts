import { orphanKey } from '../../../../core/namespace/keys.ts';
import type { RowSource } from '../../../../core/namespace/types.ts';
import type { Timers } from '../../../../ports/clock.ts';
import { SWEEP_PAGE_ROWS } from '../../limits.ts';
import type { OrphanReaper } from '../garbage/orphan-reaper.ts';
import { ORPHAN_POLL_MS, ORPHAN_SILENCE_MS } from './limits.ts';

export interface ReapWait {
  readonly timers: Timers;
  readonly signal: AbortSignal;
  readonly reaper: Pick<OrphanReaper, 'hurry'>;
}

async function orphansAmong(state: RowSource, inos: readonly number[]): Promise<number[]> {
  const orphans: number[] = [];
  for (let from = 0; from < inos.length; from += SWEEP_PAGE_ROWS) {
    const page = inos.slice(from, from + SWEEP_PAGE_ROWS);
    const rows = await state.getMany(page.map(orphanKey));
    orphans.push(...page.filter((_, at) => rows[at] !== undefined));
  }
  return orphans;
}

/** Waits while the reaper deletes some of these inodes. Returns the number of orphans left. */
export async function untilReaped(
  state: RowSource,
  { timers, signal, reaper }: ReapWait,
  inos: readonly number[],
): Promise<number> {
  let left = await orphansAmong(state, inos);
  for (let sinceMs = timers.nowMs(); left.length > 0 && timers.nowMs() < sinceMs + ORPHAN_SILENCE_MS; ) {
    reaper.hurry();
    await timers.sleep(ORPHAN_POLL_MS, signal);
    const before = left.length;
    left = await orphansAmong(state, left);
    if (left.length < before) sinceMs = timers.nowMs();
  }
  return left.length;
}
