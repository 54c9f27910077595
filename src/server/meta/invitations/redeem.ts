import { msOfInstant, utcText } from '../../../base/instant.ts';
import { CLIENTS_IN_ONE_ROW_MAX, CLIENTS_MAX } from '../../../base/limits.ts';
import { readClientsAmong } from '../../../core/namespace/client-shelves.ts';
import { CREDENTIALS_MAX } from '../../../core/namespace/credentials.ts';
import { readInvitations, type Verdict, verdictOn } from '../../../core/namespace/invitations.ts';
import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import { readCluster } from '../../../core/namespace/read.ts';
import type { NewServer, RedeemRefusal, RedeemReply, Welcome } from '../../../gen/ringfs/v1/admin.ts';
import type { BlockNodeState } from '../../../gen/ringfs/v1/meta.ts';
import type { Invitation, InvitationUse } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import { proposeCommand } from '../replica/propose.ts';
import type { Replica } from '../replica/replica.ts';
import { notLeader } from '../replica/replica.ts';
import { clusterTime } from '../requests/context.ts';
import { type KeyWraps, sealedKeyOf, wrapsKeys } from './content-keys.ts';
import { votersFirst } from './manage-invitations.ts';
import { placeOf } from './new-server.ts';

export interface RedeemComponents extends KeyWraps {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly nodes: () => Promise<readonly BlockNodeState[]>;
  /** Resolves with the reason if no connection to `address` can be opened. */
  readonly dial: (address: string) => Promise<string | undefined>;
}

/** A request whose guest has proved that it holds the invitation `id`. */
export interface Newcomer extends InvitationUse {
  readonly id: string;
  /** As its certificate says. It explains the refusal of a forgotten invitation. */
  readonly expiresSec: number;
  readonly server: NewServer | undefined;
  readonly dryRun: boolean;
}

type Result = NonNullable<RedeemReply['result']>;
type Refusal = Omit<RedeemRefusal, 'mayPass'> & Partial<RedeemRefusal>;

export const refusal = (value: Refusal): Result => ({
  $case: 'refused',
  value: { mayPass: false, ...value },
});

export const askForAnother = ({ server }: Pick<Newcomer, 'server'>): string =>
  `make a new one on a server: ringfs invite ${server === undefined ? 'client' : 'server'}`;

/**
 * Judges a newcomer, and records its use of the invitation. The welcome lacks the key. A refusal
 * writes nothing. Throws what `Replica.propose` throws.
 */
export async function redeem(components: RedeemComponents, newcomer: Newcomer): Promise<Result> {
  const { replica, timers, byClaim } = components;
  const { result, isNew } = await judge(components, newcomer);
  if (result.$case !== 'welcome' || !isNew || newcomer.dryRun) return result;
  const sealed = result.value.client?.sealedContentKey ?? new Uint8Array();
  const wrappedContentKey =
    sealed.length > 0 && (await wrapsKeys(replica)) ? byClaim.wrap(sealed) : undefined;
  const use = { name: result.value.name, claimHash: newcomer.claimHash, wrappedContentKey };
  const { outcome } = await proposeCommand(replica, {
    $case: 'changeInvitations',
    value: {
      time: clusterTime(timers),
      change: { $case: 'redeem', value: { id: newcomer.id, use, label: newcomer.name } },
    },
  });
  if (outcome.result.body?.$case !== 'rejected') return result;
  // Another command came first. The rows now say why.
  const again = (await judge(components, newcomer)).result;
  return again.$case === 'refused' ? again : notLeader(undefined);
}

async function judge(
  components: RedeemComponents,
  newcomer: Newcomer,
): Promise<{ readonly result: Result; readonly isNew?: boolean }> {
  const { replica, timers, nodes, dial } = components;
  const { server, claimHash } = newcomer;
  await replica.readBarrier();
  const now = clusterTime(timers);
  const invitation = (await readInvitations(replica.state)).find(({ id }) => id === newcomer.id);
  if (invitation === undefined) {
    const reason =
      now.sec >= newcomer.expiresSec ? expired(newcomer) : 'the cluster does not know this invitation';
    return { result: refusal({ reason, hint: askForAnother(newcomer) }) };
  }
  const { client } = invitation;
  if ((client === undefined) === (server === undefined)) {
    const reason = `this invitation is for a ${client === undefined ? 'server' : 'client'}`;
    return { result: refusal({ reason, hint: askForAnother(newcomer) }) };
  }
  const name = client?.name || newcomer.name;
  const cluster = await readCluster(replica.state);
  const clients = { list: await readClientsAmong(replica.state, [name]), level: levelOf(cluster) };
  const verdict = verdictOn(invitation, { name, claimHash }, clients, now.sec);
  if (verdict !== 'first' && verdict !== 'repeated') {
    return { result: refusal(explained(verdict, invitation, { ...newcomer, name })) };
  }
  const isNew = verdict === 'first';
  const sealedContentKey = sealedKeyOf(components, invitation, claimHash);
  if (client !== undefined && cluster?.contentKey !== undefined && sealedContentKey.length === 0) {
    const reason = 'the invitation was used before the cluster was upgraded, and has no content key any more';
    return { result: refusal({ reason, hint: `${askForAnother(newcomer)} ${name}` }) };
  }
  const welcome: Welcome = {
    ...{ client: client && { ...client, sealedContentKey }, usesMax: invitation.usesMax },
    ...{ name, keyFile: '', servers: votersFirst(replica), nowMs: msOfInstant(now) },
    ...{ holdsMetadata: false, rejoins: false, replicas: cluster?.replicas ?? 0 },
  };
  if (server === undefined) return { result: { $case: 'welcome', value: welcome }, isNew };
  const known = {
    self: replica.id,
    members: replica.members(),
    peers: replica.status().peers,
    nodes: await nodes(),
  };
  const place = placeOf(known, { ...server, name, repeats: !isNew });
  if ('reason' in place) return { result: refusal(place) };
  const problem = server.dialBack ? await dial(server.address) : undefined;
  if (problem === undefined) return { result: { $case: 'welcome', value: { ...welcome, ...place } }, isNew };
  const reason = `the server ${replica.id} cannot connect to this machine at ${server.address} (${problem})`;
  return {
    result: refusal({
      reason,
      hint: 'open that port in the firewall, or name another address with --advertise',
    }),
  };
}

const expired = ({ expiresSec }: { readonly expiresSec: number }): string =>
  `the invitation expired at ${utcText({ sec: expiresSec })}`;

function explained(
  verdict: Exclude<Verdict, 'first' | 'repeated'>,
  invitation: Invitation,
  newcomer: Newcomer,
): Refusal {
  const { uses, client } = invitation;
  const { name, claimHash } = newcomer;
  const hint = askForAnother(newcomer);
  switch (verdict) {
    case 'revoked':
      return { reason: 'the invitation was revoked', hint };
    case 'expired':
      return { reason: expired(invitation), hint };
    case 'used':
      return {
        reason: `the invitation was used already, by ${uses.length === 1 ? uses[0]!.name : `${uses.length} machines`}`,
        hint,
      };
    case 'keyEnded':
      return { reason: `the invitation was used already, and the key of ${name} has ended since`, hint };
    case 'renamed': {
      const earlier = uses.find((use) => use.claimHash === claimHash)?.name;
      return {
        reason: `this machine has used the invitation as ${earlier}`,
        hint: `join with --name ${earlier}, or ${hint}`,
      };
    }
    case 'nameTaken': {
      const rename = client?.name === '' ? 'choose another name with --name; or ' : '';
      return {
        reason: `the cluster has a client ${name} already`,
        hint: `${rename}for a further key of that client, run on a server: ringfs invite client ${name}`,
      };
    }
    case 'clientEnded':
      return { reason: `the client ${name} was revoked or added anew after the invitation was made`, hint };
    case 'tooManyKeys':
      return {
        reason: `${name} has ${CREDENTIALS_MAX} keys and tokens, which is the limit`,
        hint: `on a server, see: ringfs client list ${name}`,
      };
    case 'tooManyClients':
      return {
        reason: `a cluster can have at most ${CLIENTS_MAX} clients with keys, and ${CLIENTS_IN_ONE_ROW_MAX} below level ${LEVEL.shelves}`,
        hint: 'on a server, see: ringfs client list',
      };
  }
}
