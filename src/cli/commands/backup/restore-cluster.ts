import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { useAdministratorKeys } from '../../../admin/discovery/keys.ts';
import { setVotersGoal } from '../../../admin/enrol.ts';
import { withFiles } from '../../../admin/file-session.ts';
import { loadSettings } from '../../../admin/restore/cluster-settings.ts';
import { advanceRestore, refuseLivingOriginal, TAKEN_OVER } from '../../../admin/restore/take-over.ts';
import { usableSettings } from '../../../admin/restore/usable-settings.ts';
import { TargetInUse } from '../../../backup/backup-error.ts';
import { shortName } from '../../../backup/manifests.ts';
import { defined } from '../../../base/assert.ts';
import { REPLICAS_DEFAULT } from '../../../base/limits.ts';
import { credentialsOf, generationOf } from '../../../core/namespace/credentials.ts';
import { holdsServices, isFilling, RESTORER } from '../../../core/namespace/restoration.ts';
import { RestoreStage } from '../../../gen/ringfs/v1/restoration.ts';
import type { SavedSettings } from '../../../gen/ringfs/v1/saved_settings.ts';
import { ClusterKey } from '../../../io/tls/cluster-key.ts';
import { CLUSTER_TIMEOUT_MS, clusterOf } from '../../../setup/become-member.ts';
import { freeBytesFor } from '../../../setup/checks.ts';
import { say } from '../../../setup/execute.ts';
import { type Restorer, runInit } from '../../../setup/init.ts';
import { keyFileOf } from '../../../setup/layout.ts';
import { findOldKey, type OldKey } from '../../../setup/old-key.ts';
import type { MachineRecord } from '../../../setup/record.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { typesYes } from '../../../text/confirm.ts';
import { formatBytes, numbered } from '../../../text/output.ts';
import { hasTerminal, printable, warn } from '../../../text/terminal-text.ts';
import { RETRY_SECONDS_DEFAULT } from '../../definitions/backup.ts';
import type { InitFlags } from '../../definitions/setup.ts';
import { sumsText } from '../history/restore.ts';
import { tellCluster } from './create.ts';
import { jsonOf, textOf } from './report.ts';
import { type Copied, copyFrom, lacksOf, RestoredVolumes } from './restore.ts';
import { clientLines, NEW_KEY, NOT_IN_A_BACKUP, ON_HOLD, settingsText } from './restore-texts.ts';
import { adoptBackupMemory, type Place, withPlace } from './session.ts';
import { takeOver } from './take-over.ts';
import { type WholeBackup, wholeBackup } from './whole-backup.ts';

/** `ringfs init --restore`. The setup of the machine calls these steps. All throw CliError. */

const BEGIN_ANEW = 'begin anew after: ringfs leave --force';

export async function runRestoreCluster(typed: string, flags: InitFlags): Promise<void> {
  adoptBackupMemory();
  await runInit(flags, new ClusterRestore(typed, flags));
}

class ClusterRestore implements Restorer {
  readonly #typed: string;
  readonly #flags: InitFlags;
  /** For the end of the command. */
  readonly #notes: string[] = [];
  #lacks: CliError | undefined;

  constructor(typed: string, flags: InitFlags) {
    this.#typed = typed;
    this.#flags = flags;
  }

  #atPlace<T>(work: (place: Place) => Promise<T>): Promise<T> {
    return withPlace(this.#typed, { ...this.#flags, retryFor: RETRY_SECONDS_DEFAULT }, work);
  }

  async plan(newCluster: (hasKey: boolean) => Promise<MachineRecord>): Promise<MachineRecord> {
    const flags = this.#flags;
    const key = findOldKey(flags.oldKey);
    const record = await newCluster(key?.isInPlace === true);
    const server = defined(record.server, 'the first server');
    const found = await this.#atPlace((place) => wholeBackup(place, flags.backup));
    const { backup, settings } = found;
    if (key !== undefined) checkOldKey(key, found, flags);
    if (flags.takeOver === true) await refuseLivingOriginal(backup.addresses, { identity: backup.identity });
    say(`The backup is ${textOf(backup)}: ${sumsText(jsonOf(backup))}.`);
    if (settings !== undefined) say(`It has ${settingsText(settings)}.`);
    else warn('this backup has only files, because an earlier release or the key of a client has made it');
    if (key !== undefined && settings !== undefined) warnOfOtherKeys(key, settings);
    const { bytes, holeBytes = 0 } = jsonOf(backup);
    warnOfSpace(bytes - holeBytes, server.data);
    if (key === undefined && settings !== undefined) await acceptNewKey(flags);
    const { name, replicas = REPLICAS_DEFAULT } = settings?.cluster ?? {};
    return {
      ...record,
      ...(key && { key: key.text, encrypts: key.hasContentKey || undefined }),
      server: {
        ...server,
        replicas: replicas === REPLICAS_DEFAULT ? undefined : replicas,
        restores: { identity: backup.identity, name },
      },
      restore: { backup: backup.id, hasOldKey: key !== undefined },
    };
  }

  checkRepetition({ restore }: MachineRecord): void {
    const { backup = '', oldKey } = this.#flags;
    if (restore === undefined) {
      throw new CliError('this machine has begun a cluster without a backup', BEGIN_ANEW);
    }
    if (!restore.backup.startsWith(backup)) {
      throw new CliError(`this machine has begun with the backup ${shortName(restore.backup)}`, BEGIN_ANEW);
    }
    if (oldKey !== undefined && !restore.hasOldKey) {
      throw new CliError('this machine has begun the restore with a new key', BEGIN_ANEW);
    }
  }

  async fill(record: MachineRecord): Promise<void> {
    const { restore } = await clientOf(flagsOf(record)).leaderStatus();
    if (restore === undefined) throw new CliError('the server has begun a cluster of its own', BEGIN_ANEW);
    if (!isFilling(restore)) return;
    say('restoring; meanwhile, further servers can join with: ringfs invite server');
    const ofCluster = flagsOf(record);
    const volumes = new RestoredVolumes();
    const { found, copied } = await withFiles(
      ofCluster,
      (session) =>
        this.#atPlace(async (place) => {
          const found = await wholeBackup(place, record.restore?.backup);
          place.scratch.clear();
          const choice = { backup: found.backup.id, keepsNumbers: true };
          const copied = await copyFrom(place, session, choice, volumes).catch(unlessFinished);
          if (found.backup.omittedFiles === 0) await tellCluster(session.client, found.backup, place.signal);
          return { found, copied };
        }),
      RESTORER,
    );
    this.#noteLacks(copied);
    await this.#open(record, found);
    if (found.settings === undefined) await volumes.setQuotasOrWarn(ofCluster);
  }

  /** A repetition cannot find these files again, so they are named at once. */
  #noteLacks(copied: Copied | undefined): void {
    const lacks = copied && lacksOf(copied);
    if (lacks === undefined) return;
    warn(lacks.message);
    this.#lacks = new CliError('the cluster works, but it lacks the files that are named above', lacks.hint);
  }

  /** Loads the settings, and then lets the clients in. */
  async #open(record: MachineRecord, { backup, settings: saved, epochs }: WholeBackup): Promise<void> {
    const hasOldKey = record.restore?.hasOldKey === true;
    const wrap = useAdministratorKeys(keyFileOf('server'))?.clusterKey?.settingsWrap;
    const { settings, locked } = usableSettings(saved, hasOldKey ? wrap : undefined);
    const cluster = clientOf(flagsOf(record));
    for (const each of await loadSettings(cluster, settings)) warn(printable(`left out ${each}`));
    for (const name of locked) {
      warn(`left out the settings of the ${name}, which need the old key; set them again`);
    }
    const { votersGoal: goal = 0, firstGuardedIno } = saved?.cluster ?? {};
    if (goal > 0) await setVotersGoal(cluster, { goal, onlyIfUnset: false });
    const next = { stage: RestoreStage.HELD, formerEpochs: epochs, formerAddresses: backup.addresses };
    await advanceRestore(cluster, { next, firstGuardedIno });
    this.#notes.push(
      saved === undefined
        ? 'The files are back. Set quotas, retentions, schedules and alerts again, and invite the clients anew.'
        : `The files are back, with ${settingsText(settings)}.`,
      NOT_IN_A_BACKUP,
      ...clientLines(settings, hasOldKey, record.server?.advertise ?? '', backup.addresses),
    );
  }

  async finish(record: MachineRecord): Promise<void> {
    say('', ...this.#notes);
    if (this.#flags.takeOver === true) await takeOver(flagsOf(record));
    say(
      ...(holdsServices((await clientOf(flagsOf(record)).leaderStatus()).restore) ? ON_HOLD : [TAKEN_OVER]),
    );
    if (this.#lacks !== undefined) throw this.#lacks;
  }
}

const flagsOf = (record: MachineRecord): ClusterFlags => ({
  servers: clusterOf(record),
  timeout: CLUSTER_TIMEOUT_MS / 1000,
});

/** No other client can have written to the cluster, so an earlier run has restored all files. */
function unlessFinished(error: unknown): undefined {
  if (!(error instanceof TargetInUse)) throw error;
  return undefined;
}

function checkOldKey(key: OldKey, { settings }: WholeBackup, { encrypt, force }: InitFlags): void {
  if (encrypt === true && !key.hasContentKey) {
    throw usageError(
      `${key.file} has no content key, so the clients of that key could read no encrypted cluster`,
      'leave out --encrypt; or restore without the old key, and invite the clients anew',
    );
  }
  const wanted = settings?.cluster?.keyFingerprint ?? '';
  if (wanted === '' || key.fingerprints.includes(wanted) || force === true) return;
  throw new CliError(
    `${key.file} has the key ${key.fingerprints.join(' and ')}, but at the time of the backup the cluster had ${wanted}`,
    'name that key with --old-key; if the clients have got this one since, name a file with both lines, the newer first, or add --force',
  );
}

/** After a replacement of the key, parts of a backup can depend on another one than `key`. */
function warnOfOtherKeys(key: OldKey, saved: SavedSettings): void {
  const { settings, locked } = usableSettings(saved, ClusterKey.parse(key.text).settingsWrap);
  const credentials = settings.clients.flatMap((client) => credentialsOf(client));
  const { length: dead } = credentials.filter((each) => generationOf(each, key.fingerprints) === 'dead');
  const lost = [
    ...(dead === 0 ? [] : [numbered(dead, 'key or token', 'keys or tokens')]),
    ...locked.map((name) => `the settings of the ${name}`),
  ];
  if (lost.length > 0) {
    warn(`these depend on a key that ${key.file} lacks, and will not work: ${lost.join(', ')}`);
  }
}

/** Without a terminal, a script runs the command, and is not asked. */
async function acceptNewKey({ dryRun }: InitFlags): Promise<void> {
  warn(NEW_KEY);
  if (dryRun === true || !hasTerminal()) return;
  if (await typesYes('Each client will need a new invitation.')) return;
  throw new CliError('nothing has changed');
}

/** Holes, equal content and compression make the need smaller, so this is no refusal. */
function warnOfSpace(bytes: number, data: string): void {
  const free = freeBytesFor(data);
  if (bytes <= free) return;
  warn(
    `the files have ${formatBytes(bytes)}, and only ${formatBytes(free)} are free for ${data}\n` +
      '  --data DIR chooses another disk; if the restore runs out of space, add servers, and repeat it',
  );
}
