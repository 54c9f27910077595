import { readFileSync } from 'node:fs';
import path from 'node:path';
import { parseMountInfo } from '../../../mount/mount-point.ts';
import { findAddresses } from '../../admin/discovery/find-servers.ts';
import { keyFileInUse } from '../../admin/discovery/keys.ts';
import { contactError, noServersError } from '../../admin/no-servers.ts';
import { askPatiently } from '../../admin/server-statuses.ts';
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
import { STATE_DIRECTORY } from '../../ports/local-folder.ts';
import { isRefCopy } from '../../sync/git.ts';
import { BadIgnoreFile } from '../../sync/ignore-file.ts';
import type { Step } from '../../sync/plan.ts';
import { TooManyDeletions } from '../../sync/sync.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { formatBytes, numbered, printJson } from '../../text/output.ts';
import { ProgressBar } from '../../text/progress-bar.ts';
import { printable, shown, warn } from '../../text/terminal-text.ts';
import { abortedAfter, stopSignal } from '../../text/until-signal.ts';
import { TIMEOUT_SECONDS_DEFAULT } from '../definitions/common.ts';
import type { SyncFlags } from '../definitions/sync.ts';

const RECOVERED =
  'ringfs: the cluster was restored since the last sync; this sync deletes nothing, and keeps both sides\n';
/** Problems that are printed. More would hide the first ones. */
const PROBLEMS_SHOWN_MAX = 20;

const WORDS: Readonly<Record<Step['action'], string>> = {
  upload: 'to the cluster',
  download: 'from the cluster',
  reconcile: 'changed on both sides',
  'step-aside': 'changed on both sides',
  'remove-local': 'deleted here',
  'remove-remote': 'deleted in the cluster',
  'move-local': 'renamed here',
  'move-remote': 'renamed in the cluster',
  record: 'mode or time',
  forget: 'gone',
};

const WORDS_WIDTH = Math.max(...Object.values(WORDS).map((word) => word.length));

/** With --watch, ends at a signal. Throws CliError. */
export async function runSync(local: string, remote: string, flags: SyncFlags): Promise<void> {
  if (flags.watch === true && flags.dryRun === true) {
    throw usageError('--watch and --dry-run exclude each other');
  }
  if (flags.watch === true && flags.forgetDisks === true) {
    throw usageError('--watch and --forget-disks exclude each other');
  }
  const addresses = findAddresses(flags);
  const { statuses, failures } = await askPatiently(addresses, TIMEOUT_SECONDS_DEFAULT * 1000);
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
  await watchFolder(folder, abortedAfter(stopSignal()), { onResult, onFailure, onWarning: say });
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
  if (thrown instanceof NoServersError) return contactError(thrown, 'see: ringfs status');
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

/** The output of --dry-run. */
function reportPlan(plan: Pick<FolderResult, 'steps' | 'problems'>, { json }: SyncFlags): void {
  const steps = plan.steps.filter(isVisible);
  if (json === true) {
    printJson({ steps: steps.map(describe), problems: plan.problems });
    return;
  }
  process.stdout.write(`${[...steps.map(lineOf), countOf(steps)].join('\n')}\n`);
  if (plan.problems.length > 0) warn(problemsOf(plan, 'can'));
}

function reportResult(result: FolderResult, flags: SyncFlags): void {
  const { conflicts, problems, sentBytes, trashed } = result;
  const changes = result.steps.filter(isVisible);
  if (flags.json === true) {
    printJson({ steps: changes.map(describe), conflicts, problems, sentBytes, trashed });
    return;
  }
  const lines = flags.verbose === true ? changes.map(lineOf) : [];
  for (const { path: name, copy } of conflicts) {
    lines.push(shown(`conflict: your version of ${name} is now ${copy}`));
  }
  lines.push(`${countOf(changes)}, ${formatBytes(sentBytes)} sent`);
  const trashes = new Set(
    trashed.map(({ keptAt, path: name }) => path.dirname(keptAt.slice(0, -name.length))),
  );
  if (trashes.size > 0) {
    const kept = `kept for ${numbered(flags.trashDays, 'day')} in ${[...trashes].join(' and ')}`;
    warn(printable(`${numbered(trashed.length, 'deleted or replaced file')}, ${kept}`));
  }
  process.stdout.write(`${lines.join('\n')}\n`);
}

/** Empty if there are none. */
function problemsOf({ problems }: Pick<FolderResult, 'problems'>, verb = 'could'): string {
  if (problems.length === 0) return '';
  const listed = problems
    .slice(0, PROBLEMS_SHOWN_MAX)
    .map(({ path: name, reason }) => printable(`${name}: ${reason}`));
  if (problems.length > listed.length) listed.push(`and ${problems.length - listed.length} more`);
  if (problems.some(({ reason }) => /^(?:ENOSPC|EDQUOT)(?!.*in the cluster)/.test(reason))) {
    listed.push(`the trash takes space too: see ${STATE_DIRECTORY}/trash`);
  }
  return `not everything ${verb} be synced\n  ${listed.join('\n  ')}`;
}

const countOf = ({ length }: readonly Step[]): string => numbered(length, 'change');

/** Some steps change only the index. */
function isVisible(step: Step): boolean {
  if (step.action === 'forget') return false;
  if (step.action !== 'record') return true;
  return Object.keys(step.setLocal).length + Object.keys(step.setRemote).length > 0;
}

const describe = (step: Step): { action: string; path: string; to?: string } => ({
  action: step.action,
  path: step.path,
  ...('to' in step ? { to: step.to } : {}),
});

const lineOf = (step: Step): string =>
  shown(`${WORDS[step.action].padEnd(WORDS_WIDTH)}  ${step.path}${'to' in step ? ` -> ${step.to}` : ''}`);
