import { clusterKeyInUse } from '../../admin/clients/desk.ts';
import type { ClusterClient } from '../../admin/cluster-client.ts';
import { type ClusterFlags, clientOf } from '../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../admin/discovery/keys.ts';
import { renewClientKey } from '../../admin/keys/renew.ts';
import { type RotateFlags, rotate } from '../../admin/keys/rotate.ts';
import { findHolders, type Holder, surveyServers } from '../../admin/keys/survey.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { KeyRing } from '../../io/tls/key-ring.ts';
import { processKeys } from '../../io/tls/process-keys.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { numbered, printLines, report, table } from '../../text/output.ts';

/** The commands that replace the key of a running cluster. */

const REMEDIES: Readonly<Record<`${Holder['state']} ${Holder['kind']}`, string>> = {
  'old key': 'an old key is renewed by its next mount, or on its machine by: ringfs key renew',
  'old token':
    'an old token needs a successor: ringfs client token NAME; then: ringfs client revoke NAME --only LABEL',
  'old links':
    'old links end with the old key; the page asks their makers to share again and to revoke them; see: ringfs link list',
  'old cluster key': 'a process with the old cluster key needs the rfs1. lines of a server in its key file',
  'dead key': 'the machine of a dead key joins again, with an invitation from: ringfs invite client NAME',
  'dead token':
    'a dead token is replaced by: ringfs client revoke NAME --only LABEL; then: ringfs client token NAME',
  'dead links': 'dead links give 404, and the page asks their makers to share again; see: ringfs link list',
  'dead cluster key': 'connections with a dead key are closed by: ringfs key rotate --finish',
};

/** The leader is asked first, because it names the cause if the key is wrong. Throws CliError. */
async function ownKeyFile(cluster: ClusterClient): Promise<string> {
  await cluster.leaderStatus();
  const file = keyFileInUse();
  if (file === undefined) {
    throw usageError('this command needs a cluster with a key', 'name its file with --key');
  }
  clusterKeyInUse();
  return file;
}

async function printStatus(cluster: ClusterClient, flags: ClusterFlags): Promise<void> {
  cluster.progressed();
  const { servers, silent } = await surveyServers(cluster);
  const lists = servers.map(({ accepted }) => accepted).sort((a, b) => b.length - a.length);
  const [accepted] = lists;
  if (accepted === undefined) throw new CliError(silent.map(({ reason }) => reason).join('; '));
  const [key, oldKey = null] = accepted;
  const { holders } = await findHolders(cluster, accepted, servers);
  const rows = [
    ...servers.map(({ id, address, accepted: keys }) => ({ id, address, keys })),
    ...silent.map(({ id, address }) => ({ id, address, keys: null })),
  ];
  const serverCells = rows.map(({ id, address, keys }) => [id, address, keys?.join(' ') ?? 'unknown']);
  const holderCells = holders.map(({ name, kind, label, state, connectedFrom }) => [
    name,
    `${state} ${kind}`,
    label ?? '-',
    connectedFrom.join(' ') || '-',
  ]);
  const { length: users } = holders.filter(({ state }) => state === 'old');
  const need = users === 0 ? '' : `, and ${numbered(users, 'holder needs', 'holders need')} it`;
  const isInterrupted = servers.some((server) => server.accepted[0] !== key);
  const next = isInterrupted
    ? 'some servers lack the new one, so repeat: ringfs key rotate'
    : 'end it with: ringfs key rotate --finish';
  report(flags, { key, oldKey, servers: rows, holders }, [
    ...table(['server', 'address', 'accepts'], serverCells),
    ...(holders.length === 0 ? [] : table(['name', 'has', 'label', 'connected from'], holderCells)),
    ...new Set(holders.map(({ state, kind }) => REMEDIES[`${state} ${kind}`])),
    ...silent.map(({ reason }) => reason),
    oldKey === null
      ? `the key of the cluster is ${key}, and no server that answers accepts another`
      : `the old key ${oldKey} still opens the cluster${need}; ${next}`,
  ]);
}

export async function runKeyStatus(flags: ClusterFlags): Promise<void> {
  const cluster = clientOf(flags);
  await ownKeyFile(cluster);
  await printStatus(cluster, flags);
}

export async function rotateCluster(flags: ClusterFlags & RotateFlags): Promise<void> {
  const cluster = clientOf(flags);
  const say = (line: string): void => void (flags.json !== true && printLines([line]));
  await rotate({ cluster, file: await ownKeyFile(cluster), say }, flags).catch((error: unknown) => {
    if (!(error instanceof KeyError)) throw error;
    throw new CliError(error.message, 'mend that, and repeat this command; it goes on where it has stopped');
  });
  await printStatus(cluster, flags);
}

export async function runKeyRenew(flags: ClusterFlags): Promise<void> {
  const [cluster, keys] = [clientOf(flags), processKeys()];
  await cluster.leaderStatus();
  if (!(keys instanceof KeyRing) || keys.principal.role !== 'client') {
    throw usageError('only the key of a client can be renewed', 'name its file with --key');
  }
  const renewed = await renewClientKey(cluster, keys);
  const { file, fingerprint: key } = keys;
  report(
    flags,
    { file, key, renewed },
    `${file} ${renewed ? 'is renewed' : 'is up to date'}, for the key ${key}`,
  );
}
