import { equalBytes } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { SESSION_NONCE_BYTES, SESSION_TTL_MS } from '../../../base/limits.ts';
import { type Mismatch, relationOf, stampOf } from '../../../core/namespace/identity.ts';
import { hasPieces, knowsPieces, LEVEL, releaseRefusal } from '../../../core/namespace/level.ts';
import { FINISH_RESTORE, isFilling, RESTORER, STILL_FILLING } from '../../../core/namespace/restoration.ts';
import type { Principal } from '../../../core/rules/access.ts';
import type { Hello, HelloReply } from '../../../gen/ringfs/v1/meta.ts';
import type { ClusterRow } from '../../../gen/ringfs/v1/rows.ts';
import { LEASE_TTL_MS } from '../limits.ts';
import { proposeOrFail } from '../replica/propose.ts';
import { WrongClusterError } from '../replica/replica.ts';
import { readSession, sessionExists } from '../replica/session-rows.ts';
import { clusterTime, type LeaderContext, type ServerContext } from '../requests/context.ts';

/** Throws FsError EINVAL if the client expects another cluster. */
export function checkCluster(hello: Hello, cluster: ClusterRow | undefined): void {
  if (hello.clusterId === '' || cluster === undefined || hello.clusterId === cluster.clusterId) return;
  throw new FsError('EINVAL', `this is cluster ${cluster.clusterId}, not ${hello.clusterId}`);
}

/**
 * Throws FsError EPROTO if the client wants a session, and is older than the last release or than
 * the encrypted files. RingFS 0.4.0 tells no level, but it is the first release that sends
 * `finishesReleases`.
 */
export function checkRelease(hello: Hello, cluster: ClusterRow | undefined): void {
  const { observer, levelMax, finishesReleases } = hello;
  if (observer) return;
  const told = levelMax ?? (finishesReleases === true ? LEVEL.readmission : undefined);
  const refusal = releaseRefusal('this client', told);
  if (refusal !== undefined) throw new FsError('EPROTO', refusal);
  if (!knowsPieces(hello) && hasPieces(cluster)) {
    throw new FsError('EPROTO', 'this encrypted cluster needs RingFS 0.5.0 or later: upgrade this client');
  }
}

/**
 * Throws WrongClusterError while a restore fills the cluster, except for that restore and for the
 * observers of servers and operators. A client's key is not judged yet, so its mount only waits.
 */
export function checkRestored(
  hello: Hello,
  cluster: ClusterRow | undefined,
  who: Principal | undefined,
): void {
  if (!isFilling(cluster)) return;
  // The name of a mount ends with its path.
  const isRestorer = hello.client.endsWith(`:${RESTORER}`) && !hello.client.includes('/');
  if (who?.role !== 'client' && (hello.observer || isRestorer)) return;
  throw new WrongClusterError(`${STILL_FILLING}; ${FINISH_RESTORE}`);
}

const MISMATCHES: Readonly<Record<Mismatch, string>> = {
  foreign:
    'this is another cluster of the same name; its metadata server may have started with an empty folder',
  superseded: 'this server has the metadata of before a recovery that the client has followed',
  setBack:
    'the metadata is older than what the client has seen; its disk was set back. Start the server with its latest disk, or run: ringfs meta recover',
};

/**
 * Throws WrongClusterError if this metadata does not continue what the client knows, or if the
 * leader is fenced. Throws NotLeaderError, and FsError EAGAIN without a cluster.
 */
export async function checkHistory(
  { lead, replica, known }: LeaderContext,
  cluster: ClusterRow | undefined,
): Promise<void> {
  if (cluster === undefined) throw new FsError('EAGAIN', 'the cluster has not been initialised yet');
  // The log of an old disk may have passed the client's index. Only the block nodes notice that.
  if (known !== undefined) await lead.nodeGate.firstReports();
  const fence = lead.nodeGate.fence();
  if (fence !== undefined) throw new WrongClusterError(fence);
  if (known === undefined) return;
  // A leader that was deposed has fewer entries too.
  if (known.index > replica.appliedIndex()) await replica.readBarrier();
  lead.check();
  const relation = relationOf(known, stampOf(cluster, replica.appliedIndex()));
  if (relation !== 'same' && relation !== 'recovered') throw new WrongClusterError(MISMATCHES[relation]);
}

export function helloReply(ctx: ServerContext, session: number, cluster: ClusterRow | undefined): HelloReply {
  return {
    session,
    clusterId: cluster?.clusterId ?? '',
    time: clusterTime(ctx.timers),
    sessionTtlMs: SESSION_TTL_MS,
    leaseTtlMs: LEASE_TTL_MS,
    replicas: cluster?.replicas ?? 0,
    appliedIndex: ctx.replica.appliedIndex(),
    cluster: cluster && stampOf(cluster, ctx.replica.appliedIndex()),
  };
}

/**
 * Opens a new session for `principal`, or finds the one that the hello names. The caller must
 * attach it without another await, because it could expire meanwhile. Throws FsError ESTALE if the
 * session does not exist, EAGAIN, ENFILE, EINVAL, and what propose throws.
 */
export async function sessionOf(
  ctx: LeaderContext,
  hello: Hello,
  principal: Principal | undefined,
): Promise<number> {
  const { lead, replica } = ctx;
  if (hello.session === 0) {
    const id = await openSession(ctx, hello, principal);
    lead.check();
    return id;
  }
  await replica.readBarrier();
  const [row, cluster] = await Promise.all([readSession(replica.state, hello.session), ctx.cluster()]);
  lead.check();
  // A session of an earlier epoch may have had answers that this history lacks.
  if (hello.session < (cluster?.epoch?.index ?? 0)) throw unknownSession(hello.session);
  // A session id is a log index, so other clients can guess it. Only the client that opened the
  // session knows its nonce.
  if (row === undefined || !equalBytes(row.nonce, hello.nonce)) throw unknownSession(hello.session);
  const known = lead.sessions.get(hello.session);
  if (known?.expiring === true) throw new FsError('EAGAIN', 'the session is being expired');
  if (known === undefined) {
    // The session has expired since the read, or is missing in the table. A session that is missing
    // there is not being expired, so a second read is certain.
    const still = await sessionExists(replica.state, hello.session);
    lead.check();
    if (!still) throw unknownSession(hello.session);
  }
  return hello.session;
}

/** If the hello is sent again, its nonce finds the session that the first one opened. */
async function openSession(
  ctx: LeaderContext,
  hello: Hello,
  principal: Principal | undefined,
): Promise<number> {
  if (hello.nonce.length !== SESSION_NONCE_BYTES) {
    throw new FsError('EINVAL', `a nonce has ${SESSION_NONCE_BYTES} bytes`);
  }
  const key = principal?.role === 'client' && { keyName: principal.name };
  ctx.lead.sessions.checkRoom(principal);
  return await proposeOrFail(ctx.replica, {
    $case: 'openSession',
    value: { nonce: hello.nonce, client: hello.client, time: clusterTime(ctx.timers), ...key },
  });
}

function unknownSession(id: number): FsError {
  return new FsError('ESTALE', `session ${id} has expired or never existed`);
}
