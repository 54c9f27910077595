import { existsSync, rmSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { stateOf } from '../../core/namespace/invitations.ts';
import { LEVEL } from '../../core/namespace/level.ts';
import { SETTING_NAMES } from '../../core/namespace/settings.ts';
import { writeStateFileSync } from '../../io/os/state-file.ts';
import { ClusterKey } from '../../io/tls/cluster-key.ts';
import { KeyError } from '../../io/tls/key-error.ts';
import { addClusterKey, dropOldClusterKey, writeProblemOf } from '../../io/tls/key-file.ts';
import { KEY_CHECK_MS, readKeyFile } from '../../io/tls/key-ring.ts';
import { CliError } from '../../text/cli-error.ts';
import { didOrWould, numbered } from '../../text/output.ts';
import type { ClusterClient } from '../cluster-client.ts';
import { useAdministratorKeys } from '../discovery/keys.ts';
import { askForInvitations } from '../invitations/invite.ts';
import { needLevel } from '../need-level.ts';
import { newKey, PRIVATE_FILE } from '../new-keys.ts';
import { reseal } from '../settings/reseal.ts';
import { rowsAtLeader } from '../settings/setting-store.ts';
import { checkServers, replacementOf } from './plan.ts';
import { askForKeys, findHolders, type Holder, type Server, surveyServers } from './survey.ts';

/** `ringfs key rotate`. docs/internals/key-rotation.md has the order of its steps, and why. */

/** A mount looks for a new key every five seconds. Other programs never renew theirs. */
const RENEWAL_SILENCE_MS = 20_000;
const POLL_MS = 1_000;
/** An idle client pings within four seconds, and so it connects again. */
const RETURN_MS = 5_000;

export interface Rotation {
  readonly cluster: ClusterClient;
  /** The key file of this process. */
  readonly file: string;
  readonly say: (line: string) => void;
}

export interface RotateFlags {
  /** Begins no replacement, and ends the old key although it is in use. */
  readonly finish?: boolean;
  readonly dryRun?: boolean;
}

const draftOf = (file: string): string => `${file}.next`;
const keyIn = (file: string): ClusterKey => ClusterKey.parse(readKeyFile(file));

function draftIn(file: string): ClusterKey | undefined {
  return existsSync(draftOf(file)) ? keyIn(draftOf(file)) : undefined;
}

/** Throws KeyError. */
function storeKey(file: string, line: string): void {
  try {
    writeStateFileSync(file, `${line}\n`, PRIVATE_FILE);
  } catch (error) {
    throw new KeyError(`cannot write to ${path.dirname(file)}: ${(error as Error).message}`);
  }
}

/** A server that misses a step could not come back. Throws CliError unless all answer. */
async function allServers(cluster: ClusterClient): Promise<readonly Server[]> {
  cluster.progressed();
  const { servers, silent } = await surveyServers(cluster);
  if (silent.length === 0) return servers;
  throw new CliError(
    `every server must take part, but one cannot: ${silent.map(({ reason }) => reason).join('; ')}`,
    'start or upgrade it, and repeat this command; first remove a lost or stolen one: ringfs cluster remove ID, or ringfs node remove ID',
  );
}

/** Throws CliError, KeyError. */
export async function rotate(rotation: Rotation, flags: RotateFlags): Promise<void> {
  const { cluster, file, say } = rotation;
  needLevel((await cluster.leaderStatus()).cluster, LEVEL.keyIssuers, 'this command needs');
  const servers = await allServers(cluster);
  const [own, draft] = [keyIn(file), draftIn(file)];
  const { old, next } = replacementOf({ file, own: own.fingerprints, draft: draft?.fingerprint, servers });
  const onlyCloses = next === undefined && flags.finish === true;
  const kept = onlyCloses ? old : next;
  checkServers(servers, kept);
  const problem = own.fingerprints.join() === kept ? undefined : writeProblemOf(file);
  if (problem !== undefined) throw new CliError(problem, 'run this command as root on a server');
  if (onlyCloses) {
    say(`no replacement is under way; ${didOrWould(flags, 'closed', 'close')} connections with earlier keys`);
    if (flags.dryRun !== true) await keepOnly(servers, old);
    return;
  }
  if (next !== undefined) say(`going on with the replacement of the key ${old} by ${next}`);
  if (flags.dryRun === true) {
    const lacking = servers.filter(({ accepted }) => accepted[0] !== next);
    for (const { id, address } of lacking) say(`would hand the new key to ${id} at ${address}`);
    return say(`would end the key ${old}${flags.finish === true ? '' : ', unless it is still in use'}`);
  }
  const key = next === undefined ? await begin(rotation) : next === own.fingerprint ? own : draft!;
  await handOver(rotation, servers, key, old);
  say(`new backups need the new key: store a copy of ${file} in a safe place, beside the earlier copy`);
  const accepted = [key.fingerprint, old];
  const isEnding = flags.finish === true || servers.some((server) => server.accepted.join() === next);
  await awaitClients(rotation, accepted);
  if (isEnding || (await usersOfOldKey(rotation, accepted)).length === 0) await finish(rotation, accepted);
}

/** Makes the new key. No file that a process uses has it before a server has taken it. */
async function begin({ cluster, file, say }: Rotation): Promise<ClusterKey> {
  const key = ClusterKey.parse(newKey());
  storeKey(draftOf(file), key.lines[0]!);
  // The leader refuses them once it has the new key, so the list must not show them as open.
  const { invitations, nowMs } = await askForInvitations(cluster);
  const open = invitations.filter((invitation) => stateOf(invitation, nowMs / 1000) === 'open');
  for (const { id } of open) await askForInvitations(cluster, { $case: 'revoke', value: id });
  if (open.length > 0) say(`revoked ${numbered(open.length, 'open invitation')}`);
  return key;
}

/** Of two commands at once, the first server lets only one go on. */
async function handOver(
  { file, say }: Rotation,
  servers: readonly Server[],
  key: ClusterKey,
  replaces: string,
): Promise<void> {
  for (const server of servers.filter(({ accepted }) => accepted[0] !== key.fingerprint)) {
    await askForKeys(server, { $case: 'handOver', value: { key: key.lines[0]!, replaces } });
    say(`handed the new key to ${server.id} at ${server.address}`);
  }
  // On a server, that server has written the file.
  if (keyIn(file).fingerprint !== key.fingerprint) addClusterKey(file, key.lines[0]!);
  rmSync(draftOf(file), { force: true });
  useAdministratorKeys(file);
}

/** Waits while connected clients renew their keys, and until each credential has an issuer. */
async function awaitClients({ cluster, say }: Rotation, accepted: readonly string[]): Promise<void> {
  let [least, progressMs] = [Number.POSITIVE_INFINITY, 0];
  for (cluster.progressed(); ; await sleep(POLL_MS)) {
    const { holders, unrecorded } = await findHolders(cluster, accepted, []);
    const behind = holders.filter(({ state, connectedFrom }) => state === 'old' && connectedFrom.length > 0);
    if (behind.length + unrecorded < least) {
      if (progressMs === 0 && behind.length > 0) {
        say(`waiting for ${numbered(behind.length, 'connected client')}`);
      }
      [least, progressMs] = [behind.length + unrecorded, performance.now()];
      cluster.progressed();
    }
    if (unrecorded > 0) await cluster.pause('the leader has not recorded the issuers of all keys yet');
    else if (behind.length === 0 || performance.now() - progressMs > RENEWAL_SILENCE_MS) return;
  }
}

/**
 * A connection keeps the certificate of its start. So the servers close the old ones, and the peers
 * that come back with the old key have no other.
 */
async function usersOfOldKey({ cluster, say }: Rotation, accepted: readonly string[]): Promise<Holder[]> {
  let servers = await allServers(cluster);
  if (servers.some(({ oldPeers }) => oldPeers.length > 0)) {
    say('moving open connections to the new key');
    // Processes that share a key file must have read it again.
    await sleep(KEY_CHECK_MS + POLL_MS);
    for (const server of servers) await askForKeys(server, { $case: 'reconnect', value: true });
    await sleep(RETURN_MS);
    servers = await allServers(cluster);
  }
  return (await findHolders(cluster, accepted, servers)).holders.filter(({ state }) => state === 'old');
}

async function finish(rotation: Rotation, [next = '', old]: readonly string[]): Promise<void> {
  const { cluster, file, say } = rotation;
  const servers = await allServers(cluster);
  const late = servers.find(({ accepted }) => accepted[0] !== next);
  if (late !== undefined) throw new CliError(`${late.id} lacks the new key`, 'repeat this command');
  const own = keyIn(file);
  await sealSettings(rotation, own);
  const [, oldLine] = own.lines;
  if (oldLine !== undefined) {
    storeKey(`${file}.old-${old}`, oldLine);
    say(`kept the old key in ${file}.old-${old}, for the settings in earlier backups and dumps`);
  }
  await keepOnly(servers, next);
  if (keyIn(file).fingerprints.length > 1) dropOldClusterKey(file);
  say(`ended the key ${old}; earlier backups still need it, so make a new backup`);
}

/** Throws CliError if a setting may still need the old key. */
async function sealSettings({ cluster, file }: Rotation, own: ClusterKey): Promise<void> {
  const rows = rowsAtLeader(cluster);
  while (!(await reseal(rows, own.settingsWrap))) await cluster.pause('the settings keep changing');
  if (own.fingerprints.length > 1) return;
  for (const name of SETTING_NAMES) {
    const { sealed } = await rows.read(name);
    if (sealed.length === 0 || own.settingsWrap.open(sealed) !== undefined) continue;
    throw new CliError(
      `${file} does not open the settings of the ${name}`,
      'run this command on a server that has both keys; see: ringfs key status',
    );
  }
}

async function keepOnly(servers: readonly Server[], key: string): Promise<void> {
  for (const server of servers) await askForKeys(server, { $case: 'keepOnly', value: key });
}
