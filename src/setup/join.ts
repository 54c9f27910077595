import { existsSync } from 'node:fs';
import { hostname } from 'node:os';
import { checkClientKey } from '../admin/discovery/key-check.ts';
import { useAdministratorKeys } from '../admin/discovery/keys.ts';
import { readMachineFiles } from '../admin/discovery/machine-clusters.ts';
import { InvitationRefused, newClaim, redeem, type Welcome } from '../admin/invitations/redeem.ts';
import { defined } from '../base/assert.ts';
import { configDirectory } from '../io/os/config-directory.ts';
import type { Invitation } from '../io/tls/invitation.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { warn } from '../text/terminal-text.ts';
import { addressTowards, warnOfFleeting, withPort } from './address.ts';
import { becomeMember, describe, planPreparation, prepare, resumed, tellState } from './become-member.ts';
import { asSetup, checkNewMachine, requireNoSettings, type SetupFlags, whileListening } from './checks.ts';
import { execute } from './execute.ts';
import { leaveCommand } from './file-texts.ts';
import {
  checkFurtherMount,
  furtherInstances,
  furtherName,
  instanceFor,
  refuseOverlap,
} from './further-directory.ts';
import {
  invitationOfArgument,
  invitationOfInput,
  refuseReusable,
  warnOfArgument,
} from './invitation-input.ts';
import { DEFAULT_PORT, keyFileOf, recordFile } from './layout.ts';
import { type MachineView, thisMachine } from './machine-view.ts';
import { type MachineRecord, readRecord, recordStep } from './record.ts';
import { rekeyClient } from './rekey.ts';

interface JoinFlags extends SetupFlags {
  readonly replace?: boolean;
  readonly nosharecache?: boolean;
  /** Set for a further directory. */
  readonly instance?: string | undefined;
  /** The invitation was an argument of the command. */
  readonly isArgument?: boolean;
}

const REDEEM_TIMEOUT_MS = 20_000;
/** Files get the time of the leader, which confuses programs such as make(1) on another clock. */
const CLOCK_SKEW_MS_MAX = 60_000;

/** Throws a usage error unless the command line fits the kind of the invitation. */
function checkKind(kind: Invitation['kind'], directory: string | undefined, flags: JoinFlags): void {
  if (kind === 'server') {
    if (flags.nosharecache === true) throw usageError('--nosharecache is for the directory of a client');
    if (directory === undefined) return;
    throw usageError(
      'this invitation is for a server, and a directory asks for a client',
      `for a client, get another one with: ringfs invite client; for a server with a mount, write: --mount ${directory}`,
    );
  }
  if (directory === undefined) {
    throw usageError(
      'this invitation is for a client, which needs a directory: ringfs join /mnt/ringfs',
      'for a server, get another one with: ringfs invite server',
    );
  }
  const flag = (['advertise', 'data', 'mount', 'replace'] as const).find((name) => flags[name] !== undefined);
  if (flag !== undefined) throw usageError(`--${flag} is for a server, and this machine is to be a client`);
}

const admitted = (record: MachineRecord, welcome: Welcome): MachineRecord => ({
  ...record,
  state: 'admitted',
  name: welcome.name,
  servers: welcome.servers,
  server: record.server && {
    ...record.server,
    roles: welcome.roles,
    rejoin: welcome.rejoin,
    replicas: welcome.replicas,
  },
  readOnly: welcome.readOnly,
  rootActsAs: welcome.rootActsAs,
  key: welcome.keyFile,
});

/** Checks the machine, and changes nothing. Throws CliError. */
async function newcomer(
  machine: MachineView,
  invitation: Invitation,
  flags: JoinFlags,
): Promise<MachineRecord> {
  const { kind: role, servers } = invitation;
  const { instance, nosharecache: isSeparate } = flags;
  const asking = { state: 'asking', command: 'join', host: hostname(), role, servers, isSeparate } as const;
  if (instance !== undefined) {
    const mount = defined(flags.mount, 'the further directory');
    await checkFurtherMount(machine, mount);
    return { ...asking, instance, mount, name: defined(flags.name, 'the name of the further directory') };
  }
  const { name, data, mount } = await checkNewMachine(machine, role, flags);
  const record = { ...asking, name, mount };
  if (role === 'client') return record;
  const advertise = flags.advertise ?? withPort(await addressTowards(servers), DEFAULT_PORT);
  warnOfFleeting(advertise);
  return { ...record, server: { advertise, data, roles: [], rejoin: false } };
}

/**
 * Uses the invitation after all checks, and after all steps that need no key. `claim` is that of an
 * interrupted run, which may have used the invitation. Throws CliError.
 */
async function getAdmitted(
  machine: MachineView,
  invitation: Invitation,
  flags: JoinFlags,
  claim = newClaim(),
): Promise<MachineRecord> {
  const asking = { ...(await newcomer(machine, invitation, flags)), claim };
  const plan = await planPreparation(machine, asking);
  const address = asking.server?.advertise;
  const wish = { name: asking.name, claim, replace: flags.replace === true, ...(address && { address }) };
  const trial = (dialBack: boolean): Promise<Welcome> =>
    redeem(invitation, { ...wish, dryRun: true, dialBack }, REDEEM_TIMEOUT_MS);
  let welcome = await (address === undefined ? trial(false) : whileListening(address, () => trial(true)));
  if (flags.isArgument === true) refuseReusable(invitation, welcome);
  if (flags.instance !== undefined && flags.nosharecache !== true) await refuseOverlap(welcome);
  const skewMs = Math.abs(welcome.clockMs - Date.now());
  if (skewMs > CLOCK_SKEW_MS_MAX) {
    warn(
      `the clocks of this machine and the cluster differ by ${Math.round(skewMs / 1000)} s; compare date -u`,
    );
  }
  await prepare(machine, plan, asking, flags);
  await execute([{ kind: 'cluster', task: 'redeem', name: welcome.name }], flags, {
    redeem: async () => {
      welcome = await redeem(invitation, wish, REDEEM_TIMEOUT_MS).catch(async (error: unknown) => {
        if (error instanceof InvitationRefused) {
          await execute([{ kind: 'remove', path: recordFile(flags.instance) }], flags);
        }
        throw error;
      });
    },
  });
  await execute([recordStep(admitted(asking, welcome))], flags);
  return admitted(asking, welcome);
}

/** The mount of a revoked client still runs, but refuses every call. Throws CliError. */
async function checkOwnKey(record: MachineRecord): Promise<void> {
  const { role, instance, servers } = record;
  const keyFile = keyFileOf(role, instance);
  if (role !== 'client' || !existsSync(keyFile)) return;
  useAdministratorKeys(keyFile);
  const named = readMachineFiles(configDirectory()).clusters.find((each) => each.keyFile === keyFile);
  await checkClientKey(named?.servers ?? servers).catch((error: unknown) => {
    throw new CliError(
      (error as Error).message,
      `run ${leaveCommand(record)}, and then join with a new invitation`,
    );
  });
}

/** Throws CliError unless a machine that is set up is what `invitation` would make it. */
function checkSameCluster(record: MachineRecord, invitation: Invitation): void {
  const keyFile = keyFileOf(record.role, record.instance);
  // Without its key file, the machine is between two steps of this very command.
  const isOther =
    existsSync(keyFile) && useAdministratorKeys(keyFile)?.fingerprint !== invitation.fingerprint;
  if (!isOther && record.role === invitation.kind) return;
  throw new CliError(
    `this machine is ${describe(record)} of ${isOther ? 'another' : 'this'} cluster`,
    !isOther && record.role === 'server'
      ? 'a server needs no invitation to mount: ringfs join --mount DIR'
      : 'to use this invitation, first run: ringfs leave',
  );
}

/** `first` is an invitation, `-`, or the directory of a client. Throws CliError. */
export async function runJoin(
  first: string | undefined,
  second: string | undefined,
  given: Omit<JoinFlags, 'isArgument' | 'instance'>,
): Promise<void> {
  // The title replaces the arguments that ps(1) shows.
  process.title = 'ringfs join';
  const isDirectory = first?.startsWith('/') === true;
  if (isDirectory && second !== undefined) {
    throw usageError('a join takes one directory', 'write: ringfs join DIR; it then asks for the invitation');
  }
  const [word, directory] = isDirectory ? ['-', first] : [first, second];
  const argument = word === undefined || word === '-' ? undefined : invitationOfArgument(word);
  let isUsed = false;
  try {
    await asSetup('join', given, async () => {
      const machine = thisMachine();
      const own = readRecord();
      const instance = instanceFor(machine, own, directory);
      const stored = instance === undefined ? own : readRecord(instance);
      const begun = stored?.state === 'asking' ? undefined : stored;
      const isFurther = own !== undefined && instance !== undefined;
      const keepsName = begun !== undefined && (given.name ?? own?.name) === own?.name;
      const flags = {
        ...given,
        ...(isFurther && { instance, name: keepsName ? undefined : furtherName(own, instance, given.name) }),
        mount: directory ?? given.mount,
        isArgument: argument !== undefined,
      };
      const read = async (): Promise<Invitation> => {
        const invitation = argument ?? (await invitationOfInput());
        checkKind(invitation.kind, directory, given);
        if (isFurther && begun === undefined) checkSameCluster(own, { ...invitation, kind: own.role });
        return invitation;
      };
      let record: MachineRecord;
      if (begun === undefined) {
        if (word === undefined) requireNoSettings(machine);
        record = await getAdmitted(machine, await read(), flags, stored?.claim);
        isUsed = given.dryRun !== true;
      } else {
        const invitation = word === undefined ? undefined : await read();
        const rekeys = invitation !== undefined && (await rekeyClient(begun, invitation, flags));
        record = await goOn(machine, begun, rekeys ? undefined : invitation, flags);
        isUsed = begun.state === 'admitted' || (rekeys && given.dryRun !== true);
      }
      if (await becomeMember(machine, record, flags)) await tellState(record);
      if (word === undefined) await resumeFurther(machine, { dryRun: given.dryRun === true });
    });
  } finally {
    if (argument !== undefined && !isUsed) warnOfArgument(argument);
  }
}

/** An unfinished `leave` has stopped these mounts too. Throws CliError. */
async function resumeFurther(machine: MachineView, flags: JoinFlags): Promise<void> {
  for (const stored of furtherInstances(machine).flatMap((instance) => readRecord(instance) ?? [])) {
    if (stored.state === 'asking') continue;
    const record = await goOn(machine, stored, undefined, flags);
    if (await becomeMember(machine, record, flags)) await tellState(record);
  }
}

/** For a machine that has its key already. Throws CliError. */
async function goOn(
  machine: MachineView,
  stored: MachineRecord,
  invitation: Invitation | undefined,
  flags: JoinFlags,
): Promise<MachineRecord> {
  if (invitation !== undefined) checkSameCluster(stored, invitation);
  // An unfinished `leave` has removed no file yet, so the cluster can take the machine back.
  const stays = stored.state === 'leaving' && ({ state: 'admitted', command: 'join' } as const);
  const record = await resumed(machine, { ...stored, ...stays }, flags);
  await checkOwnKey(record);
  if (invitation !== undefined && stored.state === 'member') {
    warn(`this command does not use the invitation, because this machine is ${describe(record)} already`);
  }
  await prepare(machine, await planPreparation(machine, record), record, flags);
  return record;
}
