import { createHash } from 'node:crypto';
import { FsError } from '../../base/errno.ts';
import { readClient } from '../../core/namespace/client-shelves.ts';
import { credentialsOf, generationOf, holds } from '../../core/namespace/credentials.ts';
import type { RedeemReply, RedeemRequest } from '../../gen/ringfs/v1/admin.ts';
import { dialProblem } from '../../io/grpc/port-probe.ts';
import type { AdminHandlers } from '../../io/grpc/server.ts';
import { formatClientKey, issueClientKey } from '../../io/tls/client-key.ts';
import { type ClusterKey, derive } from '../../io/tls/cluster-key.ts';
import type { Guest } from '../../io/tls/guest.ts';
import type { KeyRing } from '../../io/tls/key-ring.ts';
import { keyWrapOf } from '../../io/tls/key-wrap.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { manageLinks } from '../../server/meta/admin/manage-links.ts';
import { manageInvitations } from '../../server/meta/invitations/manage-invitations.ts';
import { askForAnother, redeem, refusal } from '../../server/meta/invitations/redeem.ts';
import { proposeOrFail } from '../../server/meta/replica/propose.ts';
import { leaderReply, NotLeaderError, type Replica } from '../../server/meta/replica/replica.ts';
import { noteIssuer } from '../keys/issuer-notes.ts';
import { renewKey } from '../keys/renew-key.ts';
import type { MetaRole } from './meta-role.ts';

/** The requests with which machines join and leave a cluster, and with which people share links. */

const DIAL_TIMEOUT_MS = 3_000;
const CLAIM_HASH_DIGITS = 32;

export interface EnrolmentComponents {
  /** Undefined while this server has no sound replica. */
  readonly meta: () => MetaRole | undefined;
  readonly keys: KeyRing | undefined;
  readonly timers: Timers;
  readonly logger: Logger;
}

type Refused = { readonly $case: 'refused'; readonly value: string };
type Reply<Result> = ReturnType<typeof leaderReply<Result>>;

export function enrolmentHandlers(
  components: EnrolmentComponents,
): Pick<
  AdminHandlers,
  'invitations' | 'links' | 'redeem' | 'revokeOwnKey' | 'renewKey' | 'keepVoters' | 'evict'
> {
  const { timers, keys, logger } = components;
  const accepted = (): readonly string[] => {
    keys?.refresh(logger);
    return keys?.clusterKey?.fingerprints ?? [];
  };
  const refusing = <Result>(act: (meta: MetaRole) => Promise<Result>): Reply<Result | Refused> =>
    atLeader(components, (meta) =>
      act(meta).catch((error: unknown): Refused => {
        if (!(error instanceof FsError)) throw error;
        return { $case: 'refused', value: error.message.replace(`${error.code}: `, '') };
      }),
    );
  return {
    invitations: (request, { who }) =>
      refusing(async ({ replica, server }) => {
        const byCluster = keys?.clusterKey?.invitationWrap;
        const parts = { replica, timers, byCluster, flush: () => server.flushMounts() };
        return {
          $case: 'invitations' as const,
          value: await manageInvitations(parts, request, who?.name ?? ''),
        };
      }),
    links: (request) =>
      atLeader(components, ({ replica }) =>
        manageLinks({ replica, timers, accepted: accepted() }, request).then(
          (value) => ({ $case: 'links' as const, value }),
          (error: unknown) => {
            if (!(error instanceof FsError)) throw error;
            return { $case: 'refused' as const, value: { errno: error.errno, reason: error.reason } };
          },
        ),
      ),
    redeem: (request, guest) => atLeader(components, (meta) => welcome(components, meta, request, guest)),
    revokeOwnKey: ({ name, keyId }) =>
      refusing(async ({ replica, server }) => {
        await replica.readBarrier();
        const client = await readClient(replica.state, name);
        if (client !== undefined && holds(client, keyId)) {
          const change = { $case: 'leave' as const, value: keyId };
          await proposeOrFail(replica, { $case: 'changeCredentials', value: { name, change } });
          await server.clientsChanged();
        }
        return { $case: 'done' as const, value: true };
      }),
    renewKey: (request, certificate) =>
      refusing(async ({ replica, server }) => {
        const key = keys?.clusterKey;
        if (key === undefined) throw new FsError('EOPNOTSUPP', 'the leader has no cluster key');
        const value = await renewKey({ replica, timers, key }, request, certificate);
        await server.clientsChanged();
        return { $case: 'state' as const, value };
      }),
    evict: ({ session }) =>
      refusing(async ({ server }) => {
        await server.evict(session);
        return { $case: 'done' as const, value: true };
      }),
    keepVoters: (value) =>
      refusing(async ({ replica, voters }) => {
        await replica.readBarrier();
        await proposeOrFail(replica, { $case: 'setVotersGoal', value });
        voters.wake();
        return { $case: 'done' as const, value: true };
      }),
  };
}

function atLeader<Result>(
  components: EnrolmentComponents,
  act: (meta: MetaRole) => Promise<Result>,
): Reply<Result> {
  const meta = components.meta();
  return leaderReply(meta?.replica, () =>
    meta?.replica.isLeader() === true ? act(meta) : Promise.reject(new NotLeaderError(undefined)),
  );
}

/** A key that still works stays, because another machine may have a copy. */
async function revokeIfDead(replica: Replica, key: ClusterKey, name: string, keyId: string): Promise<void> {
  const client = await readClient(replica.state, name);
  const former = client && credentialsOf(client).find((each) => each.keyId === keyId);
  if (former === undefined || generationOf(former, key.fingerprints) !== 'dead') return;
  const change = { $case: 'revoke' as const, value: keyId };
  await proposeOrFail(replica, { $case: 'changeCredentials', value: { name, change } });
}

/** Redeems an invitation, and adds the key to the welcome. */
async function welcome(
  { keys, timers }: EnrolmentComponents,
  { replica, server }: MetaRole,
  { claim, formerKeyId, ...request }: RedeemRequest,
  guest: Guest,
): Promise<NonNullable<RedeemReply['result']>> {
  const claimHash = createHash('sha256')
    .update(`${guest.id}/${claim}`)
    .digest('hex')
    .slice(0, CLAIM_HASH_DIGITS);
  const newcomer = {
    ...request,
    server: request.server,
    id: guest.id,
    expiresSec: guest.expiresSec,
    claimHash,
  };
  const key = keys?.clusterKey;
  // Otherwise the thief of a key that is being replaced could invite itself, and get the new key.
  if (key === undefined || !guest.isInvitedBy(key)) {
    const reason = 'the key of the cluster was replaced after the invitation was made';
    return refusal({ reason, hint: askForAnother(newcomer) });
  }
  const dial = (address: string): Promise<string | undefined> => dialProblem(address, DIAL_TIMEOUT_MS);
  const byClaim = keyWrapOf(derive(Buffer.from(claim), 'content key of a use'));
  const wraps = { byCluster: key.invitationWrap, byClaim };
  const result = await redeem(
    { replica, timers, nodes: () => server.nodeStates(), dial, ...wraps },
    newcomer,
  );
  if (result.$case !== 'welcome') return result;
  const { name, client, nowMs } = result.value;
  if (request.dryRun) {
    const sealless = client && { ...client, sealedContentKey: new Uint8Array() };
    const known = formerKeyId === undefined ? undefined : await readClient(replica.state, name);
    const knowsFormerKey = known && (holds(known, formerKeyId!) || holds(known, claimHash));
    return { ...result, value: { ...result.value, client: sealless, knowsFormerKey } };
  }
  if (client !== undefined) {
    await noteIssuer(replica, name, claimHash, key.fingerprint);
    if (formerKeyId !== undefined) await revokeIfDead(replica, key, name, formerKeyId);
    await server.clientsChanged();
  }
  const keyFile =
    client === undefined ? key.serverFile() : formatClientKey(issueClientKey(key, name, nowMs, claimHash));
  return { ...result, value: { ...result.value, keyFile } };
}
