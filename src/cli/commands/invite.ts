import { named } from '../../admin/clients/credentials.ts';
import { grantFor } from '../../admin/clients/grant.ts';
import { actorJson, describeRights, machineAdvice } from '../../admin/clients/rights.ts';
import { askForClients } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../admin/discovery/keys.ts';
import { askForInvitations, type InvitationWish, invite } from '../../admin/invitations/invite.ts';
import { readInvitation } from '../../admin/invitations/redeem.ts';
import { isLoopback } from '../../base/address.ts';
import { utcText } from '../../base/instant.ts';
import type { Grant } from '../../core/access/grant.ts';
import { stateOf } from '../../core/namespace/invitations.ts';
import type { Invitations } from '../../gen/ringfs/v1/admin.ts';
import type { ClientRights } from '../../gen/ringfs/v1/namespace.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { isoTime, utcMinute } from '../../text/local-time.ts';
import { numbered, printJson, printSecret, report, table } from '../../text/output.ts';
import { warn } from '../../text/terminal-text.ts';
import type { InviteClientFlags, InviteFlags } from '../definitions/access.ts';

/** The list names so many newcomers of one invitation. Its JSON has all. */
const NAMES_SHOWN_MAX = 2;

export const runInviteServer = (flags: InviteFlags): Promise<void> => create({ kind: 'server' }, flags);

export async function runInviteClient(name: string | undefined, flags: InviteClientFlags): Promise<void> {
  if (name !== undefined && flags.uses > 1) {
    throw usageError(
      'each client needs a name of its own',
      'leave out the name, and each machine takes its host name',
    );
  }
  const joins =
    name === undefined
      ? undefined
      : named(await askForClients(clientOf(flags), undefined, name), name)?.rights;
  const rights = await grantFor(name, joins, flags);
  if (joins !== undefined) checkJoin(joins, rights);
  await create({ kind: 'client', name, joins, rights }, flags);
  if (rights.rootSquash !== true || joins !== undefined || flags.json === true) return;
  warn(
    `the client is a machine: ${machineAdvice(`ringfs invite client${name === undefined ? '' : ` ${name}`}`)}`,
  );
}

/** All keys of a name have the same rights. Throws CliError. */
function checkJoin(client: ClientRights, wanted: Grant): void {
  const { name } = client;
  if (client.suspended === true) {
    throw new CliError(`${name} is suspended`, 'see: ringfs client resume --help');
  }
  if (describeRights(wanted) === describeRights(client)) return;
  throw new CliError(
    `the cluster has a client ${name} already, which may ${describeRights(client)}`,
    `for a further key with those rights, leave out the flags; for other rights, choose another name, or first run: ringfs client set ${name}`,
  );
}

async function create(wish: InvitationWish, flags: InviteFlags): Promise<void> {
  const { kind, name, joins, rights } = wish;
  const cluster = clientOf(flags);
  const keyFile = keyFileInUse();
  if ((await cluster.leaderStatus()).keys === undefined || keyFile === undefined) {
    throw usageError(
      'invitations need a cluster with a key',
      'name its file with --key; for a cluster without one, see: ringfs key --help',
    );
  }
  const { text, id, uses, expiresAt, servers } = await invite(cluster, keyFile, {
    ...wish,
    uses: flags.uses,
    expiresMs: flags.expires * 1000,
  });
  if (servers.every(isLoopback)) {
    warn('warning: the servers have loopback addresses, so no other machine can use this invitation');
  }
  if (flags.json === true) {
    printSecret('');
    printJson({ invitation: text, id, kind, uses, expiresAt: expiresAt.toISOString(), servers });
    return;
  }
  printSecret(`${text}\n`);
  const gets =
    rights === undefined ? 'gets the cluster key, and with it all rights' : `may ${describeRights(rights)}`;
  const newcomer =
    joins === undefined
      ? `The new ${kind}${name === undefined ? '' : ` ${name}`} ${gets}`
      : `The client ${name} exists. The machine gets a further key of it, and ${gets}`;
  process.stderr.write(
    `Invitation ${id} works ${uses === 1 ? 'once' : `${uses} times`}, until ${utcText({ sec: expiresAt.getTime() / 1000 })}. Keep it secret.\n` +
      `${newcomer}.\n` +
      `On the new machine, run this and paste the invitation: ringfs join${kind === 'client' ? ' /mnt/ringfs' : ''}\n`,
  );
}

function rowsOf({ invitations, nowMs }: Invitations) {
  return invitations.map((invitation) => {
    const { id, client, uses, usesMax, expiresSec, createdSec, creator } = invitation;
    const rights = client && {
      name: client.name || null,
      readOnly: client.readOnly,
      path: client.subtree?.path ?? '/',
      ...actorJson(client),
    };
    return {
      id,
      kind: client === undefined ? 'server' : 'client',
      state: stateOf(invitation, nowMs / 1000),
      uses: usesMax,
      usedBy: uses.map(({ name }) => name),
      expiresAt: isoTime(expiresSec),
      createdAt: isoTime(createdSec),
      createdBy: creator,
      ...rights,
    };
  });
}

export async function runInviteList(flags: ClusterFlags): Promise<void> {
  const rows = rowsOf(await askForInvitations(clientOf(flags)));
  const cells = rows.map(({ id, kind, name, state, uses, usedBy, expiresAt }) => [
    id,
    name ? `${kind} ${name}` : kind,
    state,
    `${usedBy.length} of ${uses}`,
    utcMinute(expiresAt),
    [...usedBy.slice(0, NAMES_SHOWN_MAX), ...(usedBy.length > NAMES_SHOWN_MAX ? ['...'] : [])].join(', ') ||
      '-',
  ]);
  const listed =
    rows.length === 0 ? [] : table(['invitation', 'for', 'state', 'uses', 'expires', 'used by'], cells);
  const open = rows.filter(({ state }) => state === 'open').length;
  report(flags, { invitations: rows }, [
    ...listed,
    `${numbered(open, 'invitation is', 'invitations are')} open`,
  ]);
}

/** The errors repeat nothing of `text`, which may be a secret. */
function idOf(text: string): string {
  if (/^[0-9a-f]{16}$/i.test(text)) return text.toLowerCase();
  if (text.startsWith('rfi')) return readInvitation(text).id;
  throw usageError('the id of an invitation has 16 hexadecimal digits', 'see: ringfs invite list');
}

export async function runInviteRevoke(text: string, flags: ClusterFlags): Promise<void> {
  const cluster = clientOf(flags);
  const { invitations } = await askForInvitations(cluster);
  const id = idOf(text.trim());
  const known = invitations.some((each) => each.id === id);
  if (!known) throw new CliError(`there is no invitation ${id}`, 'see: ringfs invite list');
  const change = flags.dryRun === true ? undefined : ({ $case: 'revoke', value: id } as const);
  const rows = rowsOf(await askForInvitations(cluster, change)).filter((row) => row.id === id);
  const { usedBy = [], kind } = rows[0] ?? {};
  const remedy =
    kind === 'client'
      ? 'ringfs client list NAME, and ringfs client revoke NAME'
      : 'ringfs cluster remove NAME, and ringfs key --help';
  report(flags, { invitations: rows }, [
    change === undefined ? `would revoke ${id}` : `${id} is revoked`,
    ...(usedBy.length === 0
      ? []
      : [`machines that have used it keep their keys: ${usedBy.join(', ')}; see: ${remedy}`]),
  ]);
}
