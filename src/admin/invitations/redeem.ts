import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { isAddress, isServerId } from '../../base/address.ts';
import { utcText } from '../../base/instant.ts';
import { REPLICAS_DEFAULT } from '../../base/limits.ts';
import { identityOfClient } from '../../core/access/person.ts';
import type { RedeemRefusal, RedeemRequest, Welcome as WelcomeReply } from '../../gen/ringfs/v1/admin.ts';
import { callAdmin } from '../../io/grpc/admin-client.ts';
import { KEY_UNWANTED, OTHER_KEY, problemKind } from '../../io/grpc/connection-problem.ts';
import { GUEST_GRACE_MS, guestKeys, unseal } from '../../io/tls/guest.ts';
import { type Invitation, parseInvitation } from '../../io/tls/invitation.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { noServersAdvice } from '../no-servers.ts';

/** The side of a newcomer, which has only an invitation. */

const CLAIM_BYTES = 24;
/** It covers the leader's attempt to connect to a new server. */
const CALL_TIMEOUT_MS = 8_000;
const PAUSE_MS = 300;
/** Within this time, the leader notices that a server has stopped. */
const NOTICE_MS = 6_000;
/** A limit, because servers name further servers. */
const ADDRESSES_MAX = 16;

/** The refusal is final, and this attempt has changed nothing. */
export class InvitationRefused extends CliError {}

export interface Newcomer {
  readonly name: string;
  /** From `newClaim`. Store it before the first attempt: only this claim can repeat it. */
  readonly claim: string;
  /** Of a server: the address that it will advertise. */
  readonly address?: string | undefined;
  /** A server may take the name of a silent server that had another address. */
  readonly replace?: boolean | undefined;
  /** The leader checks that it can open a TCP connection to `address`. */
  readonly dialBack?: boolean | undefined;
  /** Of a client whose key is of an earlier cluster key. The new key replaces it if it is dead. */
  readonly formerKeyId?: string | undefined;
  /** Makes all checks, and uses nothing up. */
  readonly dryRun?: boolean | undefined;
}

export interface Welcome {
  /** The invitation of a client may have chosen it. */
  readonly name: string;
  /** The text of the key file. Empty after a dry run. */
  readonly keyFile: string;
  /** The metadata servers. */
  readonly servers: readonly string[];
  /** Unix time at the leader. */
  readonly clockMs: number;
  /** Empty for a client. */
  readonly roles: readonly ('meta' | 'block')[];
  /** The first start of the server needs --rejoin. */
  readonly rejoin: boolean;
  /** The --replicas that a server needs. Absent if the cluster has the default. */
  readonly replicas?: number;
  /** The uses that the invitation allows. A leader of RingFS 0.4.0 does not tell them. */
  readonly usesMax: number | undefined;
  /** Of a dry run with `formerKeyId`: the client has its key from this cluster. */
  readonly knowsFormerKey?: boolean;
  readonly readOnly: boolean;
  readonly path: string;
  /** The user as which root acts on a client. Absent if root keeps its rights. */
  readonly rootActsAs?: number;
}

export const newClaim = (): string => randomBytes(CLAIM_BYTES).toString('base64url');

/** Needs no network. Throws InvitationRefused. */
export function readInvitation(text: string): Invitation {
  try {
    return parseInvitation(text);
  } catch (error) {
    if (!(error instanceof KeyError)) throw error;
    throw new InvitationRefused(error.message, 'copy the whole invitation again; it is one long word');
  }
}

/** Throws InvitationRefused. After any other CliError, the invitation may have been used. */
export async function redeem(
  invitation: Invitation,
  newcomer: Newcomer,
  timeoutMs: number,
): Promise<Welcome> {
  const request = requestOf(invitation, newcomer);
  const { kind, expiresMs } = invitation;
  if (Date.now() >= expiresMs + GUEST_GRACE_MS) {
    throw new InvitationRefused(
      `the invitation expired at ${utcText({ sec: expiresMs / 1000 })}, by the clock of this machine`,
      `make a new one on a server: ringfs invite ${kind}`,
    );
  }
  const addresses = new Set(invitation.servers);
  const startMs = performance.now();
  for (;;) {
    const { welcome, refusal, failures } = await askAll(invitation, addresses, request);
    if (welcome !== undefined) return welcomeOf(invitation, welcome);
    const tookMs = performance.now() - startMs;
    if (refusal !== undefined && (!refusal.mayPass || tookMs >= Math.min(NOTICE_MS, timeoutMs))) {
      throw new InvitationRefused(refusal.reason, refusal.hint);
    }
    if (failures.length === addresses.size) refuseStrangers(invitation, failures);
    if (tookMs >= timeoutMs) throw silenceError(addresses, failures);
    await sleep(PAUSE_MS);
  }
}

function requestOf({ kind }: Invitation, newcomer: Newcomer): RedeemRequest {
  const { name, claim, address = '', replace = false, dialBack = false, dryRun = false } = newcomer;
  if (!isServerId(name)) {
    throw usageError('the name of a machine has up to 63 letters, digits, dots, dashes and underscores');
  }
  if (kind === 'server' && !isAddress(address)) {
    throw usageError('a server needs an address such as 10.0.0.1:7400');
  }
  const server = kind === 'server' ? { address, replace, dialBack } : undefined;
  return { name, claim, dryRun, server, formerKeyId: newcomer.formerKeyId };
}

interface Round {
  readonly welcome?: WelcomeReply;
  readonly refusal?: RedeemRefusal;
  readonly failures: readonly string[];
}

/** Asks one server after the other until a leader answers. Named leaders join `addresses`. */
async function askAll({ pass }: Invitation, addresses: Set<string>, request: RedeemRequest): Promise<Round> {
  const keys = guestKeys(pass);
  const failures: string[] = [];
  for (const address of addresses) {
    const { result } = await callAdmin(address, 'redeem', request, CALL_TIMEOUT_MS, keys).catch(
      (error: unknown) => {
        failures.push((error as Error).message);
        return { result: undefined };
      },
    );
    if (result?.$case === 'welcome') return { welcome: result.value, failures: [] };
    if (result?.$case === 'refused') return { refusal: result.value, failures: [] };
    const leader = result?.value.address ?? '';
    if (isAddress(leader) && addresses.size < ADDRESSES_MAX) addresses.add(leader);
  }
  return { failures };
}

const isStranger = (failure: string): boolean =>
  failure.includes(OTHER_KEY) || failure.includes(KEY_UNWANTED);

/** No server has answered. Throws CliError if waiting cannot help. */
function refuseStrangers({ kind, servers }: Invitation, failures: readonly string[]): void {
  if (failures.every(isStranger)) {
    throw new InvitationRefused(
      `the invitation is not for the cluster at ${servers.join(', ')}: it is of another cluster, or the key was replaced since`,
      `make a new one on a server of the right cluster: ringfs invite ${kind}`,
    );
  }
  const ofClock = failures.find((failure) => problemKind(failure) === 'clock');
  if (ofClock !== undefined) throw new CliError(`cannot connect to ${ofClock}`, noServersAdvice(ofClock));
}

function silenceError(addresses: ReadonlySet<string>, failures: readonly string[]): CliError {
  if (failures.length < addresses.size) {
    return new CliError(
      'the cluster has no leader, so it cannot admit a machine',
      'on a server, see: ringfs status; then repeat this command',
    );
  }
  const advice =
    'check that these servers run, and that no firewall blocks their port; or make a new invitation on a server that runs';
  const ofName = failures.find((failure) => problemKind(failure) === 'dns');
  return new CliError(
    `no server of the invitation answers (${failures.join('; ')})`,
    noServersAdvice(ofName, advice),
  );
}

function welcomeOf({ pass }: Invitation, reply: WelcomeReply): Welcome {
  const { name, keyFile, servers, nowMs, client, holdsMetadata, rejoins, replicas } = reply;
  const sealed = client?.sealedContentKey ?? new Uint8Array();
  const identity = client && identityOfClient(client);
  return {
    name,
    keyFile: sealed.length === 0 ? keyFile : `${keyFile}${unseal(pass, sealed)}\n`,
    servers,
    clockMs: nowMs,
    roles: client !== undefined ? [] : holdsMetadata ? ['meta', 'block'] : ['block'],
    rejoin: rejoins,
    ...(replicas !== REPLICAS_DEFAULT && { replicas }),
    usesMax: reply.usesMax,
    ...(reply.knowsFormerKey === true && { knowsFormerKey: true }),
    readOnly: client?.readOnly ?? false,
    path: client?.subtree?.path ?? '/',
    ...(identity && { rootActsAs: identity.uid }),
  };
}
