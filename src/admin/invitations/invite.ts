import { type Grant, grantOf } from '../../core/access/grant.ts';
import type { Invitations, InvitationsRequest } from '../../gen/ringfs/v1/admin.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { ClusterKey } from '../../io/tls/cluster-key.ts';
import { contentKeyLine, parseContentKey } from '../../io/tls/content-key.ts';
import { type GuestPass, invitationIdOf, issuePass, sealFor } from '../../io/tls/guest.ts';
import { formatInvitation, type InvitationKind } from '../../io/tls/invitation.ts';
import { readKeyFile } from '../../io/tls/key-ring.ts';
import { CliError } from '../../text/cli-error.ts';
import { askForClients, askLeader, type ClusterClient } from '../cluster-client.ts';

export const LIFE_MS_DEFAULT: number = 24 * 3_600_000;
/** Each address lengthens the text. One that answers is enough, because it names the leader. */
const ADDRESSES_MAX = 3;
const MACHINE: Grant = { readOnly: false, rootSquash: true, mayPurge: true };

export interface InvitationWish {
  readonly kind: InvitationKind;
  /** Default: 1. */
  readonly uses?: number | undefined;
  /** From now on. Default: LIFE_MS_DEFAULT. */
  readonly expiresMs?: number | undefined;
  /** Of a client. Default: the newcomer names itself. */
  readonly name?: string | undefined;
  /** The newcomer gets a further key of this client, whose rights replace `rights`. */
  readonly joins?: ClientRights | undefined;
  /** Of a client. Default: a machine whose root is squashed. */
  readonly rights?: Grant | undefined;
}

export interface NewInvitation {
  /** The secret. The cluster cannot show it again. */
  readonly text: string;
  readonly id: string;
  readonly uses: number;
  readonly expiresAt: Date;
  readonly servers: readonly string[];
}

/** Makes a change if `change` is given, and lists the invitations. Throws CliError. */
export const askForInvitations = (
  cluster: ClusterClient,
  change?: InvitationsRequest['change'],
): Promise<Invitations> =>
  askLeader(cluster, 'manageInvitations', { change, onBehalf: cluster.login }).then(({ value }) => value);

/** `keyFile` has the key of the cluster. Throws CliError, KeyError. */
export async function invite(
  cluster: ClusterClient,
  keyFile: string,
  wish: InvitationWish,
): Promise<NewInvitation> {
  const { kind, uses = 1, expiresMs = LIFE_MS_DEFAULT, name = '', joins, rights = MACHINE } = wish;
  const { nowMs, servers: all, contentKey } = await askForInvitations(cluster);
  const keyText = readKeyFile(keyFile);
  const key = ClusterKey.parse(keyText);
  const leaderKey = (await cluster.leaderStatus()).keys?.fingerprint;
  if (leaderKey !== key.fingerprint) {
    throw new CliError(
      `${keyFile} does not begin with the same key as the key file of the leader`,
      'if the key is being replaced, first copy the new file to all machines',
    );
  }
  if (name !== '' && joins === undefined) await refuseTakenName(cluster, name);
  // The leader's clock judges the expiry, so it also gives the start.
  const pass = issuePass(key, Math.ceil((nowMs + expiresMs) / 1000));
  const client =
    kind === 'server'
      ? undefined
      : {
          ...grantOf(joins ?? rights),
          joins: joins?.added,
          name,
          sealedContentKey: sealedFor(pass, contentKey, { keyFile, keyText }),
        };
  const id = invitationIdOf(pass);
  const { expiresSec } = pass;
  const value = {
    id,
    client,
    usesMax: uses,
    expiresSec,
    createdSec: 0,
    creator: '',
    uses: [],
    revoked: false,
  };
  await askForInvitations(cluster, { $case: 'add', value });
  const servers = all.slice(0, ADDRESSES_MAX);
  return {
    text: formatInvitation(kind, pass, servers),
    id,
    uses,
    expiresAt: new Date(expiresSec * 1000),
    servers,
  };
}

async function refuseTakenName(cluster: ClusterClient, name: string): Promise<void> {
  if (!(await askForClients(cluster, undefined, name)).some(({ rights }) => rights?.name === name)) return;
  throw new CliError(
    `the cluster has a client ${name} already`,
    `choose another name; or for a further key of that client, run: ringfs invite client ${name}`,
  );
}

/** `needed` names the content key of the cluster, if it has one. Throws CliError. */
function sealedFor(
  pass: GuestPass,
  needed: string | undefined,
  { keyFile, keyText }: { readonly keyFile: string; readonly keyText: string },
): Uint8Array {
  if (needed === undefined) return new Uint8Array();
  if (parseContentKey(keyText)?.id === needed) return sealFor(pass, contentKeyLine(keyText)!);
  throw new CliError(
    `the files of this cluster are encrypted, and ${keyFile} lacks their content key, which a client needs`,
    'name the key file that has it with --key FILE',
  );
}
