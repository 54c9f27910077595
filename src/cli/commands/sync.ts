import { readdir } from 'node:fs/promises';
import path from 'node:path';
import { isConflictName } from '../../base/conflict-name.ts';
import { DamagedMap } from '../../io/folder/file-map.ts';
import { LockHeld } from '../../io/folder/lock-file.ts';
import { connect, FsError, NoServersError } from '../../library/index.ts';
import { WrongPartner } from '../../library/sync-partner.ts';
import { SyncedFolder, type SyncedFolderOptions } from '../../library/synced-folder.ts';
import type { Plan, Step } from '../../sync/plan.ts';
import { type SyncResult, TooManyDeletions } from '../../sync/sync.ts';
import { CliError, usageError } from '../cli-error.ts';
import type { ClusterChoice } from '../cluster-choice.ts';
import { findServers } from '../find-servers.ts';
import { keyFileInUse } from '../keys.ts';
import { contactAdvice, noServersError } from '../no-servers.ts';
import { formatBytes, numbered, printJson } from '../output.ts';
import { ProgressBar } from '../progress-bar.ts';
import { askServers } from '../server-statuses.ts';
import { printable, printableLines, shown } from '../terminal-text.ts';

export interface SyncFlags extends ClusterChoice {
  readonly watch?: boolean;
  readonly dryRun?: boolean;
  readonly deleteMany?: boolean;
  readonly verbose?: boolean;
  readonly json?: boolean;
}

/** Problems that are printed. More would hide the first ones. */
const PROBLEMS_SHOWN_MAX = 20;

const RECOVERED =
  'ringfs: the cluster was restored since the last sync; this sync deletes nothing, and keeps both sides\n';

/** With --watch, ends when `stopped` resolves. Throws CliError. */
export async function runSync(
  local: string,
  remote: string,
  flags: SyncFlags,
  stopped: () => Promise<unknown>,
): Promise<void> {
  if (flags.watch === true && flags.dryRun === true) {
    throw usageError('--watch and --dry-run exclude each other');
  }
  const addresses = findServers(flags).map(({ address }) => address);
  const { statuses, failures } = await askServers(addresses);
  if (statuses.length === 0) throw noServersError(addresses, failures);
  const bar = new ProgressBar({ quiet: flags.json === true || flags.dryRun === true, lines: false });
  const options: SyncedFolderOptions = {
    readOnly: flags.dryRun === true,
    deleteMany: flags.deleteMany === true,
    onRecovery: () => void process.stderr.write(RECOVERED),
    onProgress: (done, total, what) => bar.show(done, total, what),
  };
  try {
    await using files = await connect({ servers: addresses, keyFile: keyFileInUse() });
    const open = (): SyncedFolder => new SyncedFolder(files, local, remote, options);
    if (flags.dryRun === true) await compareOnce(open(), flags);
    else await syncFolder(open(), { flags, bar, stopped });
  } catch (thrown) {
    throw withAdvice(thrown, local);
  } finally {
    bar.end();
  }
}

async function compareOnce(folder: SyncedFolder, flags: SyncFlags): Promise<void> {
  const { plan, scan } = await folder.compare();
  const steps = visibleSteps(plan);
  if (flags.json === true) printJson({ steps: steps.map(describe), problems: scan.skipped });
  else process.stdout.write(`${[...steps.map(lineOf), countOf(steps)].join('\n')}\n`);
}

interface Running {
  readonly flags: SyncFlags;
  readonly bar: ProgressBar;
  readonly stopped: () => Promise<unknown>;
}

async function syncFolder(folder: SyncedFolder, running: Running): Promise<void> {
  try {
    if (running.flags.watch === true) return await watchFolder(folder, running);
    const result = await folder.run();
    running.bar.end();
    report(result, running.flags);
  } finally {
    folder.close();
  }
}

/** Prints each result that has changes. */
async function watchFolder(folder: SyncedFolder, { flags, bar, stopped }: Running): Promise<void> {
  const stop = new AbortController();
  void stopped().then(() => stop.abort());
  const onError = ({ message }: Error): void =>
    void process.stderr.write(`ringfs: ${printableLines(message)}\n`);
  let first = true;
  const onResult = (result: SyncResult): void => {
    bar.end();
    const quiet = !result.steps.some(isVisible) && result.problems.length === 0;
    if (quiet && !first) return;
    first = false;
    try {
      report(result, flags);
    } catch (thrown) {
      onError(thrown as Error);
    }
  };
  await folder.watch(stop.signal, { onResult, onError });
}

function report({ steps, conflicts, problems, sentBytes }: SyncResult, flags: SyncFlags): void {
  const changes = steps.filter(isVisible);
  if (flags.json === true) printJson({ steps: changes.map(describe), conflicts, problems, sentBytes });
  else {
    const lines = flags.verbose === true ? changes.map(lineOf) : [];
    for (const { path: name, copy } of conflicts) {
      lines.push(shown(`conflict: your version of ${name} is now ${copy}`));
    }
    lines.push(`${countOf(changes)}, ${formatBytes(sentBytes)} sent`);
    process.stdout.write(`${lines.join('\n')}\n`);
  }
  if (problems.length === 0) return;
  const listed = problems
    .slice(0, PROBLEMS_SHOWN_MAX)
    .map(({ path: name, reason }) => printable(`${name}: ${reason}`));
  if (problems.length > listed.length) listed.push(`and ${problems.length - listed.length} more`);
  throw new CliError(`not everything could be synced\n  ${listed.join('\n  ')}`);
}

const countOf = ({ length }: readonly Step[]): string => numbered(length, 'change');

const visibleSteps = ({ groups }: Plan): Step[] => groups.flat().filter(isVisible);

/** Some steps change only the index. */
function isVisible(step: Step): boolean {
  if (step.action === 'forget') return false;
  if (step.action !== 'record') return true;
  return Object.keys(step.setLocal).length + Object.keys(step.setRemote).length > 0;
}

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

const describe = (step: Step): { action: string; path: string; to?: string } => ({
  action: step.action,
  path: step.path,
  ...('to' in step ? { to: step.to } : {}),
});

const lineOf = (step: Step): string =>
  shown(`${WORDS[step.action].padEnd(WORDS_WIDTH)}  ${step.path}${'to' in step ? ` -> ${step.to}` : ''}`);

function withAdvice(thrown: unknown, local: string): unknown {
  if (thrown instanceof TooManyDeletions) {
    return new CliError(thrown.message, 'nothing was changed; if this is right, add --delete-many');
  }
  if (thrown instanceof LockHeld) return new CliError(`${local} is being synced by process ${thrown.pid}`);
  if (thrown instanceof WrongPartner) {
    return new CliError(
      thrown.message,
      `to begin anew, delete ${path.join(local, '.ringfs-sync')}; no file is lost`,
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
export async function runConflicts(local: string, { json }: { readonly json?: boolean }): Promise<void> {
  const names = await readdir(local, { recursive: true }).catch((thrown: unknown) => {
    throw new CliError((thrown as Error).message);
  });
  const conflicts = names.filter(isConflictName).sort();
  if (json === true) printJson(conflicts);
  else if (conflicts.length === 0) process.stderr.write(`ringfs: ${local} has no conflict copies\n`);
  else process.stdout.write(conflicts.map((name) => `${shown(name)}\n`).join(''));
}
