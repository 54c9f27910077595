import type { Ping, PingReply } from '../../../gen/ringfs/v1/meta.ts';
import { METADATA_BYTES_LARGE } from '../limits.ts';
import {
  clusterTime,
  memberAddresses,
  type ServerContext,
  type SessionContext,
} from '../requests/context.ts';

/**
 * Keeps the session alive. While no other leader can exist, it also extends the lease time by
 * LEASE_TTL_MS, unless the client rests.
 */
export function pingSession(ctx: SessionContext, { counts, peers, resting = false }: Ping): PingReply {
  const { lead, session, replica, timers, health } = ctx;
  lead.sessions.counted(session, counts);
  if (peers !== undefined) health?.noteClient(ctx.rights?.name ?? `#${session.id}`, peers.peers);
  session.restingPings = resting ? session.restingPings + 1 : 0;
  const leaseValid =
    !resting &&
    lead.active &&
    replica.isLeader() &&
    replica.leaseValid() &&
    session.holder !== undefined &&
    session.link !== undefined &&
    !session.expiring;
  if (leaseValid && session.holder !== undefined) lead.leases.grant(session.holder);
  const verdict = health?.verdict();
  return {
    time: clusterTime(timers),
    leaseValid,
    appliedIndex: replica.appliedIndex(),
    members: memberAddresses(replica),
    ...(verdict && { verdict }),
    ...(replica.stateBytes() >= METADATA_BYTES_LARGE && { spareMetadata: true }),
    ...(lead.raisedLevel !== undefined && { level: lead.raisedLevel }),
    ...(lead.mirror.isReadOnly && { readOnly: true }),
    ...(lead.sessions.size > lead.resting.awakeMax && { restAfterMs: lead.resting.afterMs }),
    ...(session.worksAhead && {
      blockCredit: lead.registry.credit.bytes(lead.space.mounts),
      sharedPacks: lead.space.allowsSharedPacks,
    }),
  };
}

/** An observer has no cache, so it needs no lease. Every member answers it. */
export function pingObserver(ctx: ServerContext): PingReply {
  return { time: clusterTime(ctx.timers), leaseValid: false };
}
