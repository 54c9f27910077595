import { ClusterClient } from '../admin/cluster-client.ts';
import { withFiles } from '../admin/file-session.ts';
import { invite } from '../admin/invitations/invite.ts';
import { newKeyFile } from '../admin/new-keys.ts';
import { CliError } from '../text/cli-error.ts';
import { utcMinute } from '../text/local-time.ts';
import { printSecret } from '../text/output.ts';
import { warn } from '../text/terminal-text.ts';
import { rankAddresses, thisNetwork, warnOfFleeting, withPort } from './address.ts';
import {
  becomeMember,
  CLUSTER_TIMEOUT_MS,
  clusterOf,
  describe,
  planPreparation,
  prepare,
  resumed,
  tellState,
} from './become-member.ts';
import { asSetup, checkNewMachine, type SetupFlags, whileListening } from './checks.ts';
import { say } from './execute.ts';
import { DEFAULT_PORT, keyFileOf } from './layout.ts';
import { type MachineView, thisMachine } from './machine-view.ts';
import { type MachineRecord, readRecord } from './record.ts';

const TOP_MODE = 0o1777;

interface InitFlags extends SetupFlags {
  readonly encrypt?: boolean | undefined;
}

/** What `init --restore` adds to the setup of a first server. Each method throws CliError. */
export interface Restorer {
  /** Checks the backup and the key, and changes nothing. `hasKey` is as in `requireNoSettings`. */
  plan(newCluster: (hasKey: boolean) => Promise<MachineRecord>): Promise<MachineRecord>;
  /** The command must ask for what an earlier run has begun. */
  checkRepetition(stored: MachineRecord): void;
  /** Brings the files and the settings into the running cluster. Can be repeated. */
  fill(record: MachineRecord): Promise<void>;
  /** The end of the command. */
  finish(record: MachineRecord): Promise<void>;
}

/** Throws CliError. */
async function chooseAddress(): Promise<string> {
  const [best, ...rest] = rankAddresses(await thisNetwork());
  if (best === undefined) {
    throw new CliError(
      'this machine has no address that other machines could reach',
      'name one with --advertise HOST; for a cluster of this machine alone, write --advertise 127.0.0.1',
    );
  }
  const others = rest.filter(({ device }) => device !== best.device);
  if (others.length > 0) {
    const list = others.map(({ address, device }) => `${address} (${device})`).join(', ');
    warn(
      `the server gets the address ${best.address} (${best.device}); --advertise chooses another: ${list}`,
    );
  }
  return withPort(best.address, DEFAULT_PORT);
}

/** Checks the machine, and changes nothing. Throws CliError. */
async function newCluster(machine: MachineView, flags: InitFlags, hasKey = false): Promise<MachineRecord> {
  const { name, data, mount } = await checkNewMachine(machine, 'server', flags, hasKey);
  const advertise = flags.advertise ?? (await chooseAddress());
  warnOfFleeting(advertise);
  await whileListening(advertise, () => Promise.resolve());
  const server = { advertise, data, roles: ['meta', 'block'], rejoin: false };
  const encrypts = flags.encrypt === true;
  return {
    state: 'admitted',
    command: 'init',
    role: 'server',
    name,
    servers: [advertise],
    server,
    mount,
    key: newKeyFile(encrypts),
    ...(encrypts && { encrypts }),
  };
}

/** A repeated command must not pass a plain cluster off as an encrypted one. Throws CliError. */
export function checkEncryption(stored: MachineRecord, { encrypt }: InitFlags): void {
  if (encrypt !== true || stored.encrypts === true) return;
  throw new CliError(
    'this machine has begun a cluster without encryption, and only a new cluster can get it',
    'make a backup, begin anew with ringfs leave and ringfs init --encrypt, and restore the backup',
  );
}

function tellOfContentKey(): void {
  say(
    `The content of files is encrypted. Only ${keyFileOf('server')} on this machine has the content key.`,
    'Copy that file to a safe place now: without it, the files and their backups are lost.',
    'Invite clients on this machine, because servers that join do not get the content key.',
  );
}

/**
 * The root of a client is squashed, so a newcomer could otherwise write nowhere. Returns whether
 * the top directory is open.
 */
async function openTop(record: MachineRecord): Promise<boolean> {
  const flags = { servers: clusterOf(record), timeout: CLUSTER_TIMEOUT_MS / 1000 };
  return await withFiles(flags, async ({ files }) => {
    const { size, mode } = await files.stat('/');
    // A directory with entries is in use, and its mode is the administrator's.
    if (size === 0) await files.setAttributes('/', { mode: TOP_MODE });
    return size === 0 || mode === TOP_MODE;
  });
}

async function printInvitations(record: MachineRecord): Promise<void> {
  const cluster = new ClusterClient(clusterOf(record), CLUSTER_TIMEOUT_MS);
  const made = (kind: 'server' | 'client'): ReturnType<typeof invite> =>
    invite(cluster, keyFileOf('server'), { kind });
  const [second, third, client] = [await made('server'), await made('server'), await made('client')];
  const until = utcMinute(second.expiresAt.toISOString());
  printSecret(`
To add two more servers, run 'ringfs join' on each, and paste one of these invitations:
  ${second.text}
  ${third.text}
To mount the files on another machine, run 'ringfs join /mnt/ringfs' there, and paste:
  ${client.text}
Each invitation is a secret, and works once, until ${until}.
Where the archive is only unpacked, begin the command with its folder: ringfs-*/ringfs join
`);
}

/** Throws CliError. */
export const runInit = (flags: InitFlags, restorer?: Restorer): Promise<void> =>
  asSetup('init', flags, async () => {
    const machine = thisMachine();
    const found = readRecord();
    // A join that has got no key has changed nothing that matters here.
    const stored = found?.state === 'asking' ? undefined : found;
    if (stored?.command === 'join') {
      throw new CliError(
        `this machine has joined a cluster, as ${describe(stored)}`,
        'to begin a new cluster here, first run: ringfs leave',
      );
    }
    if (stored !== undefined) {
      checkEncryption(stored, flags);
      restorer?.checkRepetition(stored);
    }
    const record = await (stored === undefined
      ? (restorer?.plan((hasKey) => newCluster(machine, flags, hasKey)) ?? newCluster(machine, flags))
      : resumed(machine, stored, flags));
    await prepare(machine, await planPreparation(machine, record), record, flags);
    let isOpen = false;
    const begin = async (): Promise<void> => {
      isOpen = record.restore === undefined && (await openTop(record));
    };
    const tasks = { begin, ...(restorer && { restore: () => restorer.fill(record) }) };
    if (!(await becomeMember(machine, record, flags, tasks))) return;
    await tellState(record);
    if (isOpen) {
      say('Every user may make files in the top directory, as in /tmp. To end that, run: ringfs chmod 755 /');
    }
    if (record.state !== 'member' && record.encrypts === true) tellOfContentKey();
    if (record.state !== 'member') await printInvitations(record);
    say('For more invitations, run: ringfs invite server, or: ringfs invite client');
    await restorer?.finish(record);
  });
