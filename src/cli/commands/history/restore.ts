import type { FileFlags } from '../../../admin/file-session.ts';
import type { CopyingOptions, Restored } from '../../../client/files/history/restoring.ts';
import type { OmissionReason } from '../../../client/tree/restore/omissions.ts';
import type { RestoreSums } from '../../../client/tree/restore/past-copy.ts';
import { GapsError, gapsText } from '../../../client/tree/restore/survey.ts';
import { CliError } from '../../../text/cli-error.ts';
import { whenText } from '../../../text/local-time.ts';
import { didOrWould, formatBytes, numbered, report, withRest } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { untilSignal } from '../../../text/until-signal.ts';
import type { CloneFlags, RestoreFlags, UndeleteFlags } from '../../definitions/history.ts';
import { gapLines, gapsError, quoted, seeHistory, withHistory, withKeyedHistory } from './session.ts';

/** The commands that copy: restore, undelete and clone. */

/** A dry run and --json show up to 1,000. */
const PATHS_SHOWN_MAX = 100;

const OMISSIONS: Readonly<Record<OmissionReason, string>> = {
  moved: 'it was moved, not removed',
  'stale-log': 'its database has changed since, and this log would damage it',
};

const NO_ROOM = {
  EDQUOT: 'a copy counts in full; raise the limit with ringfs quota set, or remove files first',
};

export async function runRestore(typed: string, flags: RestoreFlags): Promise<void> {
  const { at, replace, lenient, skipMissing, dryRun } = flags;
  const hints = {
    ...NO_ROOM,
    EEXIST: 'add --replace, which keeps the present one beside it, or name another place with --to',
    EBUSY: 'restore its entries one by one, or name another place with --to',
    ENOENT: seeHistory(typed),
    ENODATA: seeHistory(typed),
  };
  await withHistory(typed, flags, hints, async ({ history, treePath }) => {
    const [path, to] = [await treePath(typed), flags.to === undefined ? undefined : await treePath(flags.to)];
    const done = await copying((options) =>
      history.restore(path, { ...options, at, to, replace, lenient, skipMissing, dryRun }),
    );
    reportCopy(
      flags,
      done,
      `${didOrWould(flags, 'restored', 'restore')} ${done.to} ${asOf(done)}: ${sumsText(done)}`,
    );
  });
}

export async function runUndelete(typed: string, flags: UndeleteFlags): Promise<void> {
  const { at, skipMissing, all, dryRun } = flags;
  const see = seeHistory(typed);
  const hints = {
    ...NO_ROOM,
    EEXIST: `for its versions and what it has lost, ${see}`,
    ENOENT: see,
    ENODATA: see,
  };
  await withHistory(typed, flags, hints, async ({ history, treePath }) => {
    const path = await treePath(typed);
    const done = await copying((options) =>
      history.undelete(path, { ...options, at, skipMissing, all, dryRun }),
    );
    const line =
      done.files + done.directories + done.skipped.count === 0
        ? `${done.to} ${done.omitted?.count ? 'gets nothing back' : 'lacks nothing'} ${asOf(done)}; for earlier removals, add --at`
        : `${didOrWould(flags, 'brought back', 'bring back')} ${done.to} ${asOf(done)}: ${sumsText(done)}`;
    reportCopy(flags, done, line);
    if (flags.json !== true) tellOtherRemovals(typed, done);
    if (done.partial !== true) return;
    throw new CliError(
      `${printable(typed)} lacks the files that were removed first, because the directory had only just got that path`,
      'if it was moved there, see: ringfs history PREVIOUS-PATH',
    );
  });
}

function tellOtherRemovals(typed: string, { earlier, former }: Restored): void {
  const advice = `to get that back too, run: ringfs undelete ${quoted(typed)} --at`;
  if (earlier !== undefined) warn(`more was removed there shortly before; ${advice} ${earlier}`);
  if (former !== undefined) warn(`an earlier directory of this name was removed; ${advice} ${former}`);
}

export async function runClone(source: string, target: string, flags: CloneFlags): Promise<void> {
  const hints = {
    ...NO_ROOM,
    EEXIST: 'name a path that is free, or add --replace, which keeps the present one beside it',
    ENOENT: 'a path is one of the tree, or of a mount; see: ringfs ls /',
  };
  await withKeyedHistory(flags, hints, async ({ history, treePath }) => {
    const [from, to] = [await treePath(source), await treePath(target)];
    const done = await copying((options) =>
      history.clone(from, to, {
        ...options,
        replace: flags.replace,
        lenient: flags.lenient,
        dryRun: flags.dryRun,
      }),
    ).catch((error: unknown) => {
      const advice = 'a clone is made only whole; clone a part without these files';
      throw error instanceof GapsError ? gapsError(error, undefined, advice) : error;
    });
    reportCopy(flags, done, `${didOrWould(flags, 'cloned', 'clone')} to ${done.to}: ${sumsText(done)}`);
    for (const client of done.silentClients ?? []) {
      warn(printable(`${client} did not answer, so the clone may lack its last changes`));
    }
  });
}

/** Shows the progress of a copy. A signal ends it, after it has removed what is unfinished. */
export async function copying<T>(work: (options: CopyingOptions) => Promise<T>): Promise<T> {
  using bar = new ProgressBar({ delayMs: PROGRESS_DELAY_MS });
  const onProgress = ({ files, directories }: RestoreSums, total: number): void =>
    bar.show(files + directories, total, numbered(total, 'entry', 'entries'));
  const reason = new CliError('stopped; no unfinished copy is left');
  return await untilSignal(reason, (signal) => work({ signal, onProgress }));
}

export const sumsText = ({
  files,
  directories,
  bytes,
  holeBytes = 0,
}: RestoreSums & { readonly holeBytes?: number | undefined }): string =>
  `${numbered(files, 'file')}, ${numbered(directories, 'directory', 'directories')}, ${formatBytes(bytes - holeBytes)}${holeBytes === 0 ? '' : ' without holes'}`;

const asOf = ({ time, at }: Restored): string => `as of ${whenText(time)} (${at})`;

function listed(flags: FileFlags, lines: readonly string[], count: number): string[] {
  const shown = flags.dryRun === true ? lines : lines.slice(0, PATHS_SHOWN_MAX);
  return withRest(shown, count).map((line) => `  ${line}`);
}

function pathLines(flags: FileFlags, { paths, files, directories, omitted }: Restored): string[] {
  const copied = paths === undefined ? [] : listed(flags, paths, files + directories);
  if (omitted === undefined || omitted.count === 0) return copied;
  const reasons = omitted.entries.map(({ path, reason }) => `${path}: ${OMISSIONS[reason]}`);
  return [...copied, 'left out, unless you add --all:', ...listed(flags, reasons, omitted.count)];
}

export function reportCopy(flags: FileFlags, done: Restored, line: string): void {
  const { at = null, replaced, skipped } = done;
  report(flags, { ...done, at, replaced: replaced ?? null }, [
    line,
    ...pathLines(flags, done),
    ...(replaced === undefined ? [] : [`the replaced one ${didOrWould(flags, 'is now', 'be')} ${replaced}`]),
  ]);
  if (flags.json === true) return;
  reportSettings(done);
  if (skipped.count === 0) return;
  const why = skipped.denied === undefined ? 'which history has not kept' : `because ${gapsText(skipped)}`;
  warn(`${didOrWould(flags, 'left', 'leave')} out ${numbered(skipped.count, 'file')}, ${why}:`);
  for (const each of gapLines(skipped)) process.stderr.write(`  ${each}\n`);
}

/** Says what has become of the settings of replaced and removed directories. */
function reportSettings({ settings = [] }: Restored): void {
  for (const { kind, name, path, problem } of settings) {
    const setting = printable(`the ${kind}${name === undefined ? '' : ` ${name}`} of ${path}`);
    if (problem !== undefined) warn(`${setting} no longer applies to that path: ${printable(problem)}`);
    else process.stdout.write(`kept ${setting}${kind === 'client' ? '; mount it again' : ''}\n`);
  }
}
