import type { CopyingOptions, Restored } from '../../../client/files/history/restoring.ts';
import type { RestoreSums } from '../../../client/vfs/restore/tree-builder.ts';
import { CliError } from '../../../text/cli-error.ts';
import { formatBytes, numbered, printJson } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { untilSignal } from '../../until-signal.ts';
import type { FileFlags } from '../files/session.ts';
import { gapLines, quoted, seeHistory, whenText, withHistory } from './session.ts';

/** The commands that copy: restore, undelete and clone. */

interface CopyFlags extends FileFlags {
  readonly replace?: boolean;
  readonly skipMissing?: boolean;
}

const NO_ROOM = { EDQUOT: 'a copy counts in full; see: ringfs quota' };

export async function runRestore(
  typed: string,
  flags: CopyFlags & { readonly at: string; readonly to?: string },
): Promise<void> {
  const { at, replace, skipMissing } = flags;
  const hints = {
    ...NO_ROOM,
    EEXIST: 'add --replace, which keeps the present one beside it, or name another place with --to',
    EBUSY: 'restore its entries one by one, or name another place with --to',
    ENOENT: seeHistory(typed),
    ENODATA: seeHistory(typed),
  };
  await withHistory(flags, hints, async ({ history, treePath }) => {
    const [path, to] = [await treePath(typed), flags.to === undefined ? undefined : await treePath(flags.to)];
    const done = await copying((options) =>
      history.restore(path, { ...options, at, to, replace, skipMissing }),
    );
    reportCopy(flags, done, `restored ${done.to} ${asOf(done)}: ${sumsText(done)}`);
  });
}

export async function runUndelete(typed: string, flags: CopyFlags): Promise<void> {
  const { at, skipMissing } = flags;
  const see = seeHistory(typed);
  const hints = {
    ...NO_ROOM,
    EEXIST: `for its versions and what it has lost, ${see}`,
    ENOENT: see,
    ENODATA: see,
  };
  await withHistory(flags, hints, async ({ history, treePath }) => {
    const path = await treePath(typed);
    const done = await copying((options) => history.undelete(path, { ...options, at, skipMissing }));
    const line =
      done.files + done.directories + done.skipped.count === 0
        ? `${done.to} lacks nothing ${asOf(done)}; for earlier removals, add --at`
        : `brought back ${done.to} ${asOf(done)}: ${sumsText(done)}`;
    reportCopy(flags, done, line);
    if (done.earlier !== undefined && flags.json !== true) {
      const command = `ringfs undelete ${quoted(typed)} --at ${done.earlier}`;
      warn(`more was removed there shortly before; to get that back too, run: ${command}`);
    }
  });
}

export async function runClone(source: string, target: string, flags: CopyFlags): Promise<void> {
  const hints = {
    ...NO_ROOM,
    EEXIST: 'name a path that is free, or add --replace, which keeps the present one beside it',
    ENOENT: 'a path is one of the tree, or of a mount; see: ringfs ls /',
  };
  await withHistory(flags, hints, async ({ history, treePath }) => {
    const [from, to] = [await treePath(source), await treePath(target)];
    const done = await copying((options) => history.clone(from, to, { ...options, replace: flags.replace }));
    reportCopy(flags, done, `cloned to ${done.to}: ${sumsText(done)}`);
    for (const client of done.silentClients ?? []) {
      warn(printable(`${client} did not answer, so the clone may lack its last changes`));
    }
  });
}

/** Shows the progress of a copy. A signal ends it, after it has removed what is unfinished. */
export async function copying<T>(work: (options: CopyingOptions) => Promise<T>): Promise<T> {
  const bar = new ProgressBar({ quiet: false, lines: false, delayMs: PROGRESS_DELAY_MS });
  const onProgress = ({ files, directories }: RestoreSums, total: number): void =>
    bar.show(files + directories, total, numbered(total, 'entry', 'entries'));
  try {
    const reason = new CliError('stopped; no unfinished copy is left');
    return await untilSignal(reason, (signal) => work({ signal, onProgress }));
  } finally {
    bar.end();
  }
}

export const sumsText = ({ files, directories, bytes }: RestoreSums): string =>
  `${numbered(files, 'file')}, ${numbered(directories, 'directory', 'directories')}, ${formatBytes(bytes)}`;

const asOf = ({ time, at }: Restored): string => `as of ${whenText(time)} (${at})`;

export function reportCopy(flags: FileFlags, done: Restored, line: string): void {
  const { at = null, replaced, skipped } = done;
  if (flags.json === true) {
    printJson({ ...done, at, replaced: replaced ?? null });
    return;
  }
  const lines = [line, ...(replaced === undefined ? [] : [`the replaced one is now ${replaced}`])];
  process.stdout.write(`${lines.map(printable).join('\n')}\n`);
  if (skipped.count === 0) return;
  warn(`left out ${numbered(skipped.count, 'file')}, which history has not kept:`);
  for (const each of gapLines(skipped)) process.stderr.write(`  ${each}\n`);
}
