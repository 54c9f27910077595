import {
  acceptedKeys,
  addClientKey,
  addCredential,
  type Client,
  change,
  existingClient,
  kindOf,
  named,
  revokeCredential,
} from '../../admin/clients/credentials.ts';
import { grantFor } from '../../admin/clients/grant.ts';
import { type HomeFlags, provideHome } from '../../admin/clients/home.ts';
import { namesakesOf } from '../../admin/clients/person.ts';
import { returnNotice } from '../../admin/clients/revoke.ts';
import { actorJson, actorText, describeRights, rightsNotice } from '../../admin/clients/rights.ts';
import { changeRights } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { needLevel } from '../../admin/need-level.ts';
import { wayOf } from '../../core/login/binding.ts';
import { credentialsOf, endingWith, generationOf } from '../../core/namespace/credentials.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import type { ClientState } from '../../gen/ringfs/v1/admin.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { isoTime } from '../../text/local-time.ts';
import { printJson, printSecret, report, table } from '../../text/output.ts';
import { warn } from '../../text/terminal-text.ts';
import type { AddFlags, KeyFlags, ResumeFlags, RevokeFlags, SetFlags } from '../definitions/access.ts';

/** Enough to find the key in the audit log. */
const ID_DIGITS_SHOWN = 8;

export async function runClientAdd(name: string, flags: AddFlags): Promise<void> {
  printSecret(await addClientKey(name, flags));
}

/** Changes the rights of a client, and keeps its keys and tokens. */
export async function runClientSet(name: string, flags: SetFlags): Promise<void> {
  const { rights: before } = await existingClient(name, flags);
  // A leader of release 0.4 would only list the clients.
  needLevel((await clientOf(flags).leaderStatus()).cluster, LEVEL.permissions, 'this command needs');
  const wanted = await grantFor(name, before, flags);
  const after = named(await changeRights(clientOf(flags), 'set', before, wanted), name);
  const notice = rightsNotice(name, { before, granted: after?.rights, keepsKeys: true });
  report(flags, { clients: after === undefined ? [] : [rowOf(after, await acceptedKeys(flags))] }, notice);
  if (after?.connectedFrom.length) {
    warn(`the servers apply this at once, and the mounts of ${name} within ten seconds`);
  }
}

export async function runClientRevoke(name: string, flags: RevokeFlags): Promise<void> {
  if (flags.only !== undefined) return await revokeOne(name, flags.only, flags);
  if (flags.person === true) return await (await import('./revoke-person.ts')).revokePerson(name, flags);
  const own = named(await change(flags, undefined, name), name);
  if (own === undefined) throw new CliError(`there is no client ${name}`, 'see: ringfs client list');
  const clients = await change(flags, flags.dryRun === true ? undefined : { $case: 'revoke', value: name });
  if (flags.dryRun === true) await print(flags, [own], `would revoke ${name}`);
  else await print(flags, clients, `${name} is revoked`);
  if (own.rights.directory !== undefined) warn(`warning: ${returnNotice(name, own.rights.directory.barred)}`);
  const others = namesakesOf(
    own.rights,
    clients.flatMap(({ rights }) => rights ?? []),
  );
  if (others.length === 0) return;
  warn(
    `these names act as the same user, and keep their access: ${others.join(', ')}\n  to end all of them, run: ringfs client revoke ${others[0]} --person`,
  );
}

async function revokeOne(name: string, label: string, flags: ClusterFlags): Promise<void> {
  const client = await existingClient(name, flags);
  const keyId = credentialsOf(client.rights).find((each) => each.label === label)?.keyId;
  if (keyId === undefined) {
    throw new CliError(
      `${name} has no key or token with the label ${label}`,
      `see: ringfs client list ${name}`,
    );
  }
  const [, ...made] = endingWith(client.rights, keyId).map((each) => each.label);
  const also = made.length === 0 ? '' : `, with the tokens that it has made: ${made.join(', ')}`;
  if (flags.dryRun === true) return await printOne(flags, client, `would revoke ${label} of ${name}${also}`);
  await printOne(flags, await revokeCredential(name, keyId, flags), `${label} of ${name} is revoked${also}`);
}

export async function runClientResume(names: readonly string[], flags: ResumeFlags): Promise<void> {
  const all = flags.all === true;
  if (all === names.length > 0) {
    throw usageError('name the clients, or give --all', 'see: ringfs client list');
  }
  const clients = await change(flags, undefined);
  const unknown = names.find((name) => !clients.some(({ rights }) => rights?.name === name));
  if (unknown !== undefined) throw new CliError(`there is no client ${unknown}`, 'see: ringfs client list');
  const resumed = suspendedAmong(clients).filter((name) => all || names.includes(name));
  for (const name of resumed) await change(flags, { $case: 'resume', value: name }, name);
  await print(flags, await change(flags, undefined), `resumed: ${resumed.join(', ') || 'none'}`);
}

const suspendedAmong = (clients: readonly ClientState[]): string[] =>
  clients.flatMap(({ rights }) => (rights?.suspended === true ? [rights.name] : []));

export async function runClientList(name: string | undefined, flags: ClusterFlags): Promise<void> {
  if (name !== undefined) {
    const client = await existingClient(name, flags);
    const { barred } = client.rights.directory ?? {};
    const suspended =
      client.rights.suspended === true ? ', but is suspended' : barred ? `, but is barred: ${barred}` : '';
    return await printOne(flags, client, `${name} may ${describeRights(client.rights)}${suspended}`);
  }
  const clients = await change(flags, undefined);
  const suspended = suspendedAmong(clients).length;
  const advice =
    suspended === 0 ? '' : `; suspended by a recovery: ${suspended}, see: ringfs client resume --help`;
  await print(flags, clients, `clients with keys of their own: ${clients.length}${advice}`);
}

function rowOf({ rights, connectedFrom, connectedKeys }: Client, accepted: readonly string[]) {
  const { name, readOnly, added, subtree, suspended = false } = rights;
  const credentials = credentialsOf(rights).map((each) => ({
    label: each.label,
    kind: each.isToken === undefined ? null : kindOf(each),
    id: each.keyId,
    madeWith: each.maker,
    state: generationOf(each, accepted),
    addedAt: isoTime(each.added?.sec ?? 0),
    connectedFrom: connectedFrom.filter((_, at) => connectedKeys[at] === each.keyId),
  }));
  const path = subtree?.path ?? '/';
  return {
    name,
    readOnly,
    path,
    ...actorJson(rights),
    addedAt: isoTime(added?.sec ?? 0),
    connectedFrom,
    suspended,
    ...(rights.directory && { login: wayOf(rights) ?? null, barred: rights.directory.barred ?? null }),
    credentials,
  };
}

/** The keys and tokens of one client. */
async function printOne(flags: ClusterFlags, client: Client, line: string): Promise<void> {
  const row = rowOf(client, await acceptedKeys(flags));
  const cells = row.credentials.map(({ label, kind, id, state, addedAt, connectedFrom }) => [
    label,
    `${kind ?? 'unknown'}${state === 'current' ? '' : ` (${state})`}`,
    id.slice(0, ID_DIGITS_SHOWN),
    addedAt.slice(0, 10),
    connectedFrom.join(' ') || '-',
  ]);
  const head = ['label', 'kind', 'id', 'added', 'connected from'];
  const listed = cells.length === 0 ? [`${client.rights.name} has no key or token`] : table(head, cells);
  report(flags, { clients: [row] }, [...listed, ...replacedKeyNote([row]), line]);
}

type Row = ReturnType<typeof rowOf>;

/** Such as ` (1 old, 2 dead)`. Empty if all keys and tokens are of the newest cluster key. */
function behindText({ credentials }: Row): string {
  const counts = (['old', 'dead'] as const).flatMap((wanted) => {
    const { length } = credentials.filter(({ state }) => state === wanted);
    return length === 0 ? [] : `${length} ${wanted}`;
  });
  return counts.length === 0 ? '' : ` (${counts.join(', ')})`;
}

const replacedKeyNote = (rows: readonly Row[]): string[] =>
  rows.some((row) => behindText(row) !== '')
    ? ['the marked keys and tokens are of a replaced cluster key; see: ringfs key status']
    : [];

async function print(flags: ClusterFlags, clients: readonly ClientState[], line: string): Promise<void> {
  const all = clients.filter((client): client is Client => client.rights !== undefined);
  const accepted = await acceptedKeys(flags);
  const rows = all.map((client) => rowOf(client, accepted));
  const cells = rows.map((row, at) => [
    row.name,
    `${row.readOnly ? 'read' : 'read, write'}${row.suspended ? ' (suspended)' : ''}${row.barred ? ' (barred)' : ''}${behindText(row)}`,
    row.path,
    actorText(all[at]!.rights),
    row.addedAt.slice(0, 10),
    row.connectedFrom.join(' ') || '-',
  ]);
  const head = ['client', 'may', 'path', 'acts as', 'added', 'connected from'];
  report(flags, { clients: rows }, [...table(head, cells), ...replacedKeyNote(rows), line]);
}

export async function runClientKey(name: string, flags: KeyFlags): Promise<void> {
  printSecret(await addCredential(await existingClient(name, flags), flags));
}

export async function runClientToken(name: string, flags: KeyFlags): Promise<void> {
  printSecret(await addCredential(await existingClient(name, flags), { ...flags, token: true }));
}

export async function runClientHome(name: string, flags: Omit<HomeFlags, 'desk' | 'onlyNew'>): Promise<void> {
  const home = await provideHome(name, flags);
  if (flags.json !== true) return printSecret(home.token);
  printSecret('');
  printJson({ ...home, token: home.token.trim() });
}
