import { posix } from 'node:path';
import { historyLine } from '../../admin/health/history-line.ts';
import { historyInfo, Retentions } from '../../library/retentions.ts';
import { formatDuration } from '../../text/duration.ts';
import { printJson, table } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import { type Hints, NEEDS_KEY, PATHS, report, withHints } from './files/hints.ts';
import { preferringTree } from './files/path-argument.ts';
import type { FileFlags } from './files/session.ts';

type ChangeFlags = FileFlags & { readonly force?: boolean };

const HINTS: Hints = { EBUSY: 'if you mean that, add --force', EACCES: NEEDS_KEY };

const keepText = (seconds: number): string => (seconds === 0 ? 'nothing' : formatDuration(seconds * 1000));

export async function runList(flags: FileFlags): Promise<void> {
  await withHints(flags, {}, async ({ client }) => {
    const history = await client.meta.snapshots.history();
    const info = historyInfo(history);
    if (flags.json === true) {
      printJson({ ...info, oldest: info.oldest ?? null });
      return;
    }
    const rows = info.retentions.map(({ path, keepSeconds }) => [printable(path), keepText(keepSeconds)]);
    const list = rows.length === 0 ? [] : [table(['directory', 'keeps'], rows)];
    process.stdout.write(`${[...list, historyLine(history)].join('\n')}\n`);
  });
}

export async function runSet(directory: string, keepSeconds: number, flags: ChangeFlags): Promise<void> {
  await withHints(flags, { ...HINTS, ENOENT: PATHS }, async (session) => {
    const path = posix.resolve('/', await preferringTree(session, directory));
    await new Retentions(session.client).set(path, keepSeconds, flags);
    report(flags, { retention: { path, keepSeconds } }, `${path} keeps ${keepText(keepSeconds)} of its past`);
  });
}

export async function runUnset(directory: string, flags: ChangeFlags): Promise<void> {
  await withHints(flags, { ...HINTS, ENOENT: 'see: ringfs retention list' }, async (session) => {
    const path = posix.resolve('/', await preferringTree(session, directory));
    await new Retentions(session.client).unset(path, flags);
    report(flags, { removed: path }, `${path} has no retention of its own any more`);
  });
}
