import type { Timers } from '../../../../ports/clock.ts';
import { SNAPSHOT_FLUSH_MS_MAX, SNAPSHOT_FLUSH_RETRY_MS } from '../../limits.ts';
import type { Replica } from '../../replica/replica.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import type { Coherence } from './coherence.ts';

export interface FlushComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly lead: {
    readonly coherence: Coherence;
    readonly sessions: SessionTable;
    readonly signal: AbortSignal;
    check(): void;
  };
}

/**
 * Has all holders of delegations send their changes. Returns the names of those that have not.
 * An overdue mount is not waited for, and not named.
 */
export async function flushHolders(
  { timers, lead, replica }: FlushComponents,
  patienceMs = SNAPSHOT_FLUSH_MS_MAX,
): Promise<string[]> {
  const { sessions } = lead;
  const { delegations, downgrades } = lead.coherence;
  await delegations.ready();
  const endMs = timers.nowMs() + patienceMs;
  const silent: string[] = [];
  const flush = async (holder: number, roots: readonly number[]): Promise<void> => {
    const name = sessions.get(holder)?.name ?? `session ${holder}`;
    const wasConnected = sessions.get(holder)?.link !== undefined;
    while (timers.nowMs() < endMs) {
      const held = roots.filter((root) => delegations.holderOf(root) === holder);
      const session = sessions.get(holder);
      // The delegations of a silent client may have been revoked before its changes were sent.
      const hasGivenBack = session === undefined ? wasConnected : session.link !== undefined;
      const leftMs = endMs - timers.nowMs();
      if (held.length === 0 ? hasGivenBack : await downgrades.flush(holder, held, leftMs)) {
        return;
      }
      await timers.sleep(SNAPSHOT_FLUSH_RETRY_MS, lead.signal);
    }
    silent.push(name);
  };
  const holders = [...delegations.bySession()].filter(([holder]) => !sessions.isOverdue(holder));
  await Promise.all(holders.map(([holder, roots]) => flush(holder, [...roots])));
  await replica.readBarrier();
  lead.check();
  return silent;
}
