import { existsSync, readFileSync } from 'node:fs';
import { hostname } from 'node:os';
import path from 'node:path';
import { describeMount, ringfsMounts } from '../../mount/local-mounts.ts';
import { resolveRingfs } from '../../mount/mount-point.ts';
import { ClusterClient } from '../admin/cluster-client.ts';
import { useAdministratorKeys } from '../admin/discovery/keys.ts';
import { type MachineCluster, readMachineFiles } from '../admin/discovery/machine-clusters.ts';
import { awaitSurvival } from '../admin/health/survival.ts';
import { retireClient, retireServer } from '../admin/retire.ts';
import { configDirectory } from '../io/os/config-directory.ts';
import { ifReadable } from '../io/os/if-readable.ts';
import type { KeyRing } from '../io/tls/key-ring.ts';
import { CliError } from '../text/cli-error.ts';
import { typesYes } from '../text/confirm.ts';
import type { DryRunFlags } from '../text/output.ts';
import { hasTerminal, printable } from '../text/terminal-text.ts';
import { CLUSTER_TIMEOUT_MS } from './become-member.ts';
import { asSetup } from './checks.ts';
import { disksIn } from './disk-settings.ts';
import { DRY_RUN_END, execute, say } from './execute.ts';
import { furtherInstances, instanceAt } from './further-directory.ts';
import {
  configPath,
  keyFileOf,
  MAIN_INSTANCE,
  mountFile,
  recordFile,
  SERVER_UNIT,
  serverFile,
} from './layout.ts';
import { type MachineView, thisMachine } from './machine-view.ts';
import { type Leaving, type MountService, planLeave, planUnmounts, waitsForStop } from './plan-leave.ts';
import { type MachineRecord, readRecord } from './record.ts';
import { serverAnswers } from './services.ts';
import { directoryIn, ownServer } from './settings.ts';
import { actionOf, type Step } from './steps.ts';

interface LeaveFlags extends DryRunFlags {
  readonly force?: boolean;
  readonly yes?: boolean;
}

type Farewell = Leaving['record'];

const isMountFile = (file: string): boolean => path.dirname(file) === path.dirname(mountFile());

/** The settings decide, because a person may have written or changed them. Throws CliError. */
function farewellOf(
  stored: MachineRecord | undefined,
  clusters: readonly MachineCluster[],
  { instance, leftFolder }: Pick<Farewell, 'instance' | 'leftFolder'>,
): Farewell {
  if (stored?.state === 'left' && stored.leftFolder !== undefined) {
    return { ...stored, leftFolder: stored.leftFolder };
  }
  const own = instance === undefined ? ownServer() : undefined;
  const base = {
    command: 'join',
    keepsKey: stored === undefined,
    ...stored,
    state: 'leaving',
    instance,
    leftFolder,
  } as const;
  if (own !== undefined) {
    const { name, data } = own;
    // The server may have been retired already, and then only an earlier run knows the others.
    const servers = [...new Set([...own.servers, ...(stored?.servers ?? [])])];
    const disks = ifReadable(() => disksIn(readFileSync(serverFile())));
    const server = {
      advertise: servers[0] ?? '',
      data: path.resolve('/', data),
      roles: [],
      rejoin: false,
      disks,
    };
    return { ...base, role: 'server', name, servers, server, keyFile: own.keyFile };
  }
  const client = clusters.find(({ keyFile }) => keyFile === keyFileOf('client', instance));
  if (stored === undefined && client === undefined) {
    throw new CliError(
      `this machine is neither a server nor a client with a key of its own: ${configDirectory()} has no such settings`,
      'to end a mount, run: ringfs umount DIR',
    );
  }
  const [role, servers] = [stored?.role ?? 'client', client?.servers ?? stored?.servers ?? []];
  return {
    ...base,
    role,
    name: stored?.name ?? (instance === undefined ? 'this machine' : 'this directory'),
    ...(instance !== undefined && { mount: directoryIn(mountFile(instance)) ?? stored?.mount }),
    servers,
    keyFile: keyFileOf(role, instance),
  };
}

async function mountServices(users: readonly MachineCluster[]): Promise<MountService[]> {
  const services: MountService[] = [];
  for (const { file } of users.filter((each) => isMountFile(each.file))) {
    const directory = directoryIn(file);
    const mounted = directory === undefined ? undefined : await resolveRingfs(directory);
    services.push({ file, mountPoint: mounted?.mountPoint });
  }
  return services;
}

/** They would lose their key, and a mount could then no longer store its data. Throws CliError. */
async function refuseOtherUsers(
  { keyFile, role, instance }: Farewell,
  users: readonly MachineCluster[],
  services: readonly MountService[],
): Promise<void> {
  if (keyFile !== keyFileOf(role, instance)) return;
  const other = users.find(({ file }) => file !== serverFile() && !isMountFile(file));
  if (other !== undefined) {
    throw new CliError(
      `${other.file} uses ${keyFile} too`,
      'stop what it describes, and remove that setting first',
    );
  }
  for (const mounted of ringfsMounts()) {
    const { mountPoint } = mounted;
    if (services.some((each) => each.mountPoint === mountPoint)) continue;
    if ((await describeMount(mounted))?.keyFile !== keyFile) continue;
    throw new CliError(
      `the mount on ${mountPoint} uses ${keyFile} too`,
      `first run: ringfs umount ${mountPoint}`,
    );
  }
}

/** Asks the cluster whether this machine may leave, and learns the other servers. */
async function withConsent(record: Farewell): Promise<Farewell> {
  const cluster = new ClusterClient(record.servers, CLUSTER_TIMEOUT_MS);
  if (record.role === 'client') {
    await cluster.members();
    return record;
  }
  const { others } = await retireServer(cluster, record.name, { dryRun: true });
  return { ...record, servers: [...new Set([...others, ...record.servers])] };
}

function orForce(error: unknown): never {
  if (!(error instanceof CliError) || error.hint?.includes('--force') === true) throw error;
  const force = 'to leave without the cluster, and keep the key and the data here: ringfs leave --force';
  throw new CliError(error.message, error.hint === undefined ? force : `${error.hint}\n  ${force}`);
}

/** A clone would retire the machine that it was made from. Throws CliError. */
function refuseClone({ host, name, instance }: Farewell): void {
  if (host === undefined || host === hostname()) return;
  throw new CliError(
    `${name} has joined on the host ${host}, and this is ${hostname()}`,
    `if this is a clone, run ringfs leave --force, and keep ${name} in the cluster; if it was renamed, correct host in ${recordFile(instance)}`,
  );
}

/** A missing or broken key must not keep a machine from the steps that need no cluster. */
function keysOf(file: string | undefined, needsCluster: boolean): KeyRing | undefined {
  try {
    return useAdministratorKeys(file);
  } catch (error) {
    return needsCluster ? orForce(error) : undefined;
  }
}

/** Without a terminal, a script runs the command, and is not asked. Throws CliError. */
async function confirm(steps: readonly Step[], { name }: Farewell, flags: LeaveFlags): Promise<void> {
  if (flags.dryRun === true || flags.yes === true || !hasTerminal()) return;
  // The only file that a leave writes is the record of its progress.
  say(...steps.filter(({ kind }) => kind !== 'file').map((step) => `will ${actionOf(step)}`), '');
  const how = flags.force === true ? ', without telling it' : '';
  if (await typesYes(`This takes ${printable(name)} out of its cluster${how}.`)) return;
  throw new CliError('nothing has changed');
}

async function tellEnd(record: Farewell, hasKey: boolean): Promise<void> {
  const { name, role, instance, server, servers, leftFolder, isForced } = record;
  if (isForced === true) {
    const command = role === 'server' ? 'cluster remove' : 'client revoke';
    const who = name.includes(' ') ? 'NAME' : name;
    say('', `${name} has left, but its cluster was not told.`);
    say(`If that still runs, and this is no clone, run on one of its servers: ringfs ${command} ${who}`);
    if (role !== 'server') {
      say(`If ${who} has other keys or tokens, add --only LABEL; see: ringfs client list ${who}`);
    }
  } else {
    say('', `${name} has left the cluster.`);
    const others = servers.filter((address) => address !== server?.advertise);
    if (role === 'server' && hasKey && others.length > 0) say((await awaitSurvival(others)).sentence);
  }
  const settings = configPath(leftFolder);
  if (existsSync(settings)) {
    const hasKept = existsSync(path.join(settings, path.basename(keyFileOf(role, instance))));
    say(`The settings ${hasKept ? 'and the secret key ' : ''}are kept in ${settings}.`);
  }
  const places = server === undefined ? [] : [server.data, ...(server.disks ?? [])];
  const data = places
    .map((place) => path.join(place, leftFolder))
    .filter((each) => existsSync(each))
    .join(', ');
  if (data !== '') {
    say(`The data is kept in ${data}.${isForced === true ? '' : ' The cluster does not need it any more.'}`);
  }
  if (instance === undefined) say('The program stays installed, so this machine can join again.');
}

/** The leave of the machine itself, or of one further directory. */
interface Part {
  readonly record: Farewell;
  readonly hasKey: boolean;
  readonly waits: boolean;
  readonly unmounts: readonly Step[];
  readonly steps: readonly Step[];
}

/** Makes all checks, and changes nothing. Throws CliError. */
async function planPart(machine: MachineView, farewell: Farewell, flags: LeaveFlags): Promise<Part> {
  let record = farewell;
  const { keyFile, name, server } = record;
  const { clusters } = readMachineFiles(configDirectory());
  const users = clusters.filter((each) => keyFile !== undefined && each.keyFile === keyFile);
  const mounts = await mountServices(users);
  await refuseOtherUsers(record, users, mounts);
  const needsCluster = record.state === 'leaving' && flags.force !== true;
  const keys = keysOf(keyFile, needsCluster);
  const hasKey = keyFile === undefined || keys !== undefined;
  // Invitations give servers no content key, so a person has added this one.
  if (server !== undefined && keys?.contentKey !== undefined) record = { ...record, keepsKey: true };
  if (needsCluster) refuseClone(record);
  if (needsCluster) record = await withConsent(record).catch(orForce);
  else if (record.state === 'leaving') record = { ...record, isForced: true };
  const answers = hasKey && server !== undefined && (await serverAnswers(name, server.advertise));
  const leaving = { record, mounts, serverAnswers: answers };
  const [unmounts, steps] = [planUnmounts(machine, leaving), planLeave(machine, leaving)];
  return { record, hasKey, waits: waitsForStop(machine, leaving), unmounts, steps };
}

/** The further directories first. Undefined stands for the machine itself. Throws CliError. */
function instancesToLeave(machine: MachineView, directory: string | undefined): (string | undefined)[] {
  if (directory === undefined) return [...furtherInstances(machine), undefined];
  const instance = instanceAt(machine, directory);
  if (instance === MAIN_INSTANCE) {
    throw new CliError(
      `${directory} is the first directory of this machine, and cannot leave alone`,
      'to take the whole machine out of its cluster, run: ringfs leave',
    );
  }
  const files = instance === undefined ? [] : [recordFile(instance), keyFileOf('client', instance)];
  if (files.some((file) => machine.entry(file) !== undefined)) return [instance];
  throw new CliError(
    `this machine has not joined with ${directory}`,
    `its directories are in ${configPath('mount')}`,
  );
}

async function finish({ record, hasKey, waits, steps }: Part, flags: LeaveFlags): Promise<void> {
  const cluster = (): ClusterClient => new ClusterClient(record.servers, CLUSTER_TIMEOUT_MS);
  keysOf(record.keyFile, false);
  await execute(steps, flags, {
    retire: async () => void (await retireServer(cluster(), record.name, {})),
    revoke: () => retireClient(cluster()),
  });
  if (flags.dryRun === true) return;
  if (!waits) return await tellEnd(record, hasKey);
  say('', `The server does not run as ${SERVER_UNIT}. Stop it for good, and then finish with: ringfs leave`);
}

/** With `directory`, only that further directory leaves. Throws CliError. */
export const runLeave = (directory: string | undefined, flags: LeaveFlags): Promise<void> =>
  asSetup('leave', flags, async () => {
    const machine = thisMachine();
    const { clusters } = readMachineFiles(configDirectory());
    const leftFolder = `left-${new Date().toISOString().slice(0, 19).replace('T', '-').replaceAll(':', '')}`;
    const [first, parts]: [Step[], Part[]] = [[], []];
    for (const instance of instancesToLeave(machine, directory)) {
      const stored = readRecord(instance);
      if (stored?.state === 'asking') first.push({ kind: 'remove', path: recordFile(instance) });
      else parts.push(await planPart(machine, farewellOf(stored, clusters, { instance, leftFolder }), flags));
    }
    // No key ends while a program may still keep one of the mounts busy.
    first.push(...parts.flatMap(({ unmounts }) => unmounts));
    const last = parts.at(-1);
    const all = [...first, ...parts.flatMap(({ steps }) => steps)];
    if (last !== undefined) await confirm(all, last.record, flags);
    await execute(first, flags);
    for (const part of parts) await finish(part, flags);
    if (flags.dryRun === true) say('', DRY_RUN_END);
    else if (last === undefined) say('', 'This machine had not finished joining a cluster.');
  });
