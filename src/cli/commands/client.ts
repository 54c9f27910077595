import { askForClients } from '../../admin/cluster-client.ts';
import { keyFileInUse } from '../../daemon/keys.ts';
import type { ClientState, ClientsRequest } from '../../gen/ringfs/v1/admin.ts';
import { formatClientKey, issueClientKey } from '../../io/tls/client-key.ts';
import { ClusterKey } from '../../io/tls/cluster-key.ts';
import { contentKeyLine } from '../../io/tls/content-key.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { readKeyFile } from '../../io/tls/key-ring.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { dryRunJson } from '../../text/dry-run.ts';
import { printJson, table } from '../../text/output.ts';
import { type RightsFlags, rightsNotice, wantedRights } from './client-rights.ts';
import { type ClusterFlags, clientOf } from './cluster.ts';
import { printSecret } from './key.ts';

interface ClientFlags extends ClusterFlags, RightsFlags {
  readonly token?: boolean;
  readonly all?: boolean;
}

/**
 * Adds a client, or replaces its key, and returns the key. The client keeps each right that no flag
 * names. Throws CliError.
 */
export async function addClientKey(name: string, flags: ClientFlags): Promise<string> {
  const { clusterKey, contentKey } = clusterKeyInUse();
  const key = issueClientKey(clusterKey, name, Date.now());
  const rightsIn = (clients: readonly ClientState[]): ClientState['rights'] =>
    clients.find(({ rights }) => rights?.name === name)?.rights;
  const before = rightsIn(await change(flags, undefined));
  const wanted = wantedRights(before, flags);
  const value = { ...wanted, name, keyId: key.principal.keyId, added: undefined };
  const granted = rightsIn(await change(flags, { $case: 'add', value }));
  process.stderr.write(`ringfs: ${rightsNotice(name, { before, wanted, granted })}\n`);
  const file = `${formatClientKey(key)}${contentKey === undefined ? '' : `${contentKey}\n`}`;
  return flags.token === true ? `${clusterKey.tokenOf(key.principal)}\n` : file;
}

export async function runClientAdd(name: string, flags: ClientFlags): Promise<void> {
  printSecret(await addClientKey(name, flags));
}

export async function runClientRevoke(name: string, flags: ClientFlags): Promise<void> {
  if (flags.dryRun === true) {
    const own = (await change(flags, undefined)).filter(({ rights }) => rights?.name === name);
    if (own.length === 0) throw new CliError(`there is no client ${name}`, 'see: ringfs client list');
    return print(flags, own, `would revoke ${name}`);
  }
  const clients = await change(flags, { $case: 'revoke', value: name });
  print(flags, clients, `${name} is revoked`);
}

export async function runClientResume(names: readonly string[], flags: ClientFlags): Promise<void> {
  const all = flags.all === true;
  if (all === names.length > 0) {
    throw usageError('name the clients, or give --all', 'see: ringfs client list');
  }
  let clients = await change(flags, undefined);
  const unknown = names.find((name) => !clients.some(({ rights }) => rights?.name === name));
  if (unknown !== undefined) throw new CliError(`there is no client ${unknown}`, 'see: ringfs client list');
  const resumed = suspendedAmong(clients).filter((name) => all || names.includes(name));
  for (const name of resumed) clients = await change(flags, { $case: 'resume', value: name });
  print(flags, clients, `resumed: ${resumed.join(', ') || 'none'}`);
}

const suspendedAmong = (clients: readonly ClientState[]): string[] =>
  clients.flatMap(({ rights }) => (rights?.suspended === true ? [rights.name] : []));

export async function runClientList(flags: ClientFlags): Promise<void> {
  const clients = await change(flags, undefined);
  const suspended = suspendedAmong(clients).length;
  const advice =
    suspended === 0 ? '' : `; suspended by a recovery: ${suspended}, see: ringfs client resume --help`;
  print(flags, clients, `clients with keys of their own: ${clients.length}${advice}`);
}

function clusterKeyInUse(): {
  readonly clusterKey: ClusterKey;
  readonly contentKey: string | undefined;
} {
  const file = keyFileInUse();
  if (file === undefined) throw usageError('clients need a cluster with a key', 'name its file with --key');
  try {
    const text = readKeyFile(file);
    return { clusterKey: ClusterKey.parse(text), contentKey: contentKeyLine(text) };
  } catch (error) {
    if (!(error instanceof KeyError)) throw error;
    throw new CliError(`${file} has no key of a cluster: ${error.message}`, 'only that key makes others');
  }
}

const change = (flags: ClientFlags, wanted: ClientsRequest['change']): Promise<readonly ClientState[]> =>
  askForClients(clientOf(flags), wanted);

function print(flags: ClientFlags, clients: readonly ClientState[], line: string): void {
  const rows = clients.flatMap(({ rights, connectedFrom }) => {
    if (rights === undefined) return [];
    const { name, readOnly, squash, added, subtree, suspended = false } = rights;
    const addedAt = new Date((added?.sec ?? 0) * 1000).toISOString();
    const owner = squash && `${squash.uid}:${squash.gid}`;
    return [{ name, readOnly, path: subtree?.path ?? '/', squash: owner, addedAt, connectedFrom, suspended }];
  });
  if (flags.json === true) {
    printJson({ clients: rows, ...dryRunJson(flags) });
    return;
  }
  const cells = rows.map((row) => [
    row.name,
    `${row.readOnly ? 'read' : 'read, write'}${row.suspended ? ' (suspended)' : ''}`,
    row.path,
    row.squash ?? '-',
    row.addedAt.slice(0, 10),
    row.connectedFrom.join(' ') || '-',
  ]);
  const head = ['client', 'may', 'path', 'its files belong to', 'added', 'connected from'];
  process.stdout.write(`${table(head, cells)}\n${line}\n`);
}
