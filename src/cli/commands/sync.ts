import { readFileSync } from 'node:fs';
import path from 'node:path';
import { parseMountInfo } from '../../../mount/mount-point.ts';
import { findAddresses } from '../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../admin/discovery/keys.ts';
import { contactAdvice, noServersError } from '../../admin/no-servers.ts';
import { askServers } from '../../admin/server-statuses.ts';
import { isConflictName } from '../../base/conflict-name.ts';
import { modeWithoutListAt } from '../../client/files/access-list.ts';
import { WrongPartner } from '../../daemon/sync/sync-partner.ts';
import {
  DiskMissing,
  type FolderResult,
  SyncedFolder,
  type SyncedFolderOptions,
} from '../../daemon/sync/synced-folder.ts';
import { watchFolder } from '../../daemon/sync/watched-folder.ts';
import { DamagedMap } from '../../io/folder/file-map.ts';
import { LockHeld } from '../../io/folder/lock-file.ts';
import { namesBelow } from '../../io/folder/names-below.ts';
import { connect, FsError, NoServersError } from '../../library/index.ts';
import { isRefCopy } from '../../sync/git.ts';
import { BadIgnoreFile } from '../../sync/ignore-file.ts';
import { TooManyDeletions } from '../../sync/sync.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { printJson } from '../../text/output.ts';
import { ProgressBar } from '../../text/progress-bar.ts';
import { printable, shown, warn } from '../../text/terminal-text.ts';
import { stopSignal } from '../../text/until-signal.ts';
import type { SyncFlags } from '../definitions/sync.ts';
import { isVisible, problemsOf, reportPlan, reportResult } from './sync-report.ts';

const RECOVERED =
  'ringfs: the cluster was restored since the last sync; this sync deletes nothing, and keeps both sides\n';

/** With --watch, ends at a signal. Throws CliError. */
export async function runSync(local: string, remote: string, flags: SyncFlags): Promise<void> {
  if (flags.watch === true && flags.dryRun === true) {
    throw usageError('--watch and --dry-run exclude each other');
  }
  if (flags.watch === true && flags.forgetDisks === true) {
    throw usageError('--watch and --forget-disks exclude each other');
  }
  const addresses = findAddresses(flags);
  const { statuses, failures } = await askServers(addresses);
  if (statuses.length === 0) throw noServersError(addresses, failures);
  using bar = new ProgressBar({ quiet: flags.json === true || flags.dryRun === true });
  const options: SyncedFolderOptions = {
    readOnly: flags.dryRun === true,
    deleteMany: flags.deleteMany === true,
    forgetDisks: flags.forgetDisks === true,
    trashDays: flags.trashDays,
    mountPoints,
    onRecovery: () => void process.stderr.write(RECOVERED),
    onProgress: (done, total, what) => bar.show(done, total, what),
  };
  try {
    await using files = await connect({ servers: addresses, keyFile: keyFileInUse() });
    // The first run reports what is wrong with the directory.
    const top = await files.stat(`/${remote}`).catch(() => undefined);
    const directoryMode = top && (await modeWithoutListAt(files, `/${remote}`, top));
    const open = (): SyncedFolder => new SyncedFolder(files, local, remote, { ...options, directoryMode });
    if (flags.dryRun === true) reportPlan(await open().compare(), flags);
    else await syncFolder(open(), { flags, bar });
  } catch (thrown) {
    throw withAdvice(thrown, local);
  }
}

function mountPoints(): string[] {
  if (process.platform !== 'linux') return [];
  return parseMountInfo(readFileSync('/proc/self/mountinfo', 'utf8')).map(({ mountPoint }) => mountPoint);
}

interface Running {
  readonly flags: SyncFlags;
  readonly bar: ProgressBar;
}

async function syncFolder(folder: SyncedFolder, running: Running): Promise<void> {
  try {
    if (running.flags.watch === true) return await follow(folder, running);
    const result = await folder.run();
    running.bar.end();
    reportResult(result, running.flags);
    if (result.problems.length > 0) throw new CliError(problemsOf(result));
  } finally {
    folder.close();
  }
}

/** Prints each result that has changes or other problems than the one before. */
async function follow(folder: SyncedFolder, { flags, bar }: Running): Promise<void> {
  const stop = new AbortController();
  void stopSignal().then(() => stop.abort());
  const say = (message: string): void => {
    bar.end();
    warn(message);
  };
  let known: string | undefined;
  const onResult = (result: FolderResult, resumed: boolean): void => {
    bar.end();
    if (resumed) say('the sync goes on');
    const problems = problemsOf(result);
    if (resumed || problems !== known || result.steps.some(isVisible)) reportResult(result, flags);
    if (problems !== '' && problems !== known) say(problems);
    if (problems === '' && known !== undefined && known !== '') say('everything is synced again');
    known = problems;
  };
  const onFailure = (error: Error): void => {
    const remedy =
      error instanceof TooManyDeletions
        ? '; if this is right, stop it and run it once with --delete-many'
        : '';
    say(`${printable(error.message)}\n  nothing is synced until this is mended${remedy}`);
  };
  await watchFolder(folder, stop.signal, { onResult, onFailure, onWarning: say });
}

function withAdvice(thrown: unknown, local: string): unknown {
  if (thrown instanceof TooManyDeletions) {
    return new CliError(thrown.message, 'nothing was changed; if this is right, add --delete-many');
  }
  if (thrown instanceof BadIgnoreFile) {
    return new CliError(printable(thrown.message), 'nothing is synced without its patterns');
  }
  if (thrown instanceof DiskMissing) return new CliError(printable(thrown.message), 'run it again to go on');
  if (thrown instanceof LockHeld) return new CliError(`${local} is being synced by process ${thrown.pid}`);
  if (thrown instanceof WrongPartner) {
    return new CliError(
      thrown.message,
      `to begin anew, delete ${path.join(local, '.ringfs-sync')}; only its trash is lost`,
    );
  }
  if (thrown instanceof DamagedMap) {
    return new CliError(thrown.message, 'delete this file; the next sync compares all contents');
  }
  if (thrown instanceof NoServersError) {
    return new CliError(thrown.message, contactAdvice(thrown, 'see: ringfs status'));
  }
  const { code, message } = thrown as NodeJS.ErrnoException;
  if (thrown instanceof FsError || code !== undefined) {
    return new CliError(`the sync has stopped: ${printable(message)}`, 'run it again to go on');
  }
  return thrown;
}

/** Lists the conflict copies in a folder, of this machine and of others. */
export async function runConflicts(local: string, { json }: Pick<SyncFlags, 'json'>): Promise<void> {
  const names = await namesBelow(local).catch((thrown: unknown) => {
    throw new CliError((thrown as Error).message);
  });
  const conflicts = names.filter((name) => isConflictName(name) || isRefCopy(name)).sort();
  if (json === true) printJson(conflicts);
  else if (conflicts.length === 0) warn(`${local} has no conflict copies`);
  else process.stdout.write(conflicts.map((name) => `${shown(name)}\n`).join(''));
}
