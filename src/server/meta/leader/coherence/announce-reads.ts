import { SetMap } from '../../../../base/set-map.ts';
import { readOf } from '../../../../core/namespace/access-times.ts';
import { coveringDirectory } from '../../../../core/namespace/delegations.ts';
import type { NotedRead } from '../../../../core/namespace/types.ts';
import type { InodeRead } from '../../../../gen/ringfs/v1/namespace.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import type { Coherence } from './coherence.ts';
import type { LeaseTable } from './leases/leases.ts';

interface Components {
  readonly leases: LeaseTable;
  readonly coherence: Coherence;
  readonly sessions: SessionTable;
}

/**
 * Tells the new access times to the clients that may have cached the inodes. Nothing waits for
 * them. A client that misses the message has lost its stream, and its cache with it.
 */
export function announceReads(
  { leases, coherence, sessions }: Components,
  reads: readonly NotedRead[],
): void {
  const { delegations, implicit } = coherence;
  const bySession = new SetMap<number, InodeRead>();
  for (const { attr, time } of reads) {
    const read = readOf(attr, time);
    // The holder of a delegation may cache an inode without a lease.
    const holders = [
      delegations.holderOf(attr.ino),
      delegations.holderOf(coveringDirectory(attr)),
      implicit.possibleCreator(0, attr.ino),
    ];
    for (const session of [...leases.accessed(attr.ino), ...holders]) {
      if (session !== undefined) bySession.add(session, read);
    }
  }
  for (const [session, its] of bySession) sessions.get(session)?.link?.readsNoted({ reads: [...its] });
}
