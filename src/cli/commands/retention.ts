import { posix } from 'node:path';
import { type FileFlags, type Hints, type Session, withHints } from '../../admin/file-session.ts';
import { historyLine } from '../../admin/health/history-line.ts';
import { FsError } from '../../base/errno.ts';
import { type HistoryInfo, historyInfo, Retentions } from '../../library/retentions.ts';
import { didOrWould, report, table } from '../../text/output.ts';
import { formatDuration } from '../../text/values.ts';
import type { ChangeFlags } from '../definitions/history.ts';
import { treePathOf } from './files/path-argument.ts';
import { NEEDS_KEY, PATHS } from './files/paths.ts';

const HINTS: Hints = { EBUSY: 'if you mean that, add --force', EACCES: NEEDS_KEY };

const keepText = (seconds: number): string => (seconds === 0 ? 'nothing' : formatDuration(seconds * 1000));

export async function runList(flags: FileFlags): Promise<void> {
  await withHints(flags, {}, async ({ client }) => {
    const history = await client.meta.snapshots.history();
    const info = historyInfo(history);
    const rows = info.retentions.map(({ path, keepSeconds }) => [path, keepText(keepSeconds)]);
    const list = rows.length === 0 ? [] : table(['directory', 'keeps'], rows);
    report(flags, { ...info, oldest: info.oldest ?? null }, [...list, historyLine(history)]);
  });
}

export async function runSet(directory: string, keepSeconds: number, flags: ChangeFlags): Promise<void> {
  await withHints(flags, { ...HINTS, ENOENT: PATHS }, async (session) => {
    const path = posix.resolve('/', await treePathOf(session, directory));
    const loss = await change(session, path, keepSeconds, flags);
    const line = `${path} ${didOrWould(flags, 'keeps', 'keep')} ${keepText(keepSeconds)} of its past`;
    report(flags, { retention: { path, keepSeconds } }, line + loss);
  });
}

export async function runUnset(directory: string, flags: ChangeFlags): Promise<void> {
  await withHints(flags, { ...HINTS, ENOENT: 'see: ringfs retention list' }, async (session) => {
    const path = posix.resolve('/', await treePathOf(session, directory));
    const loss = await change(session, path, undefined, flags);
    const line = `${path} ${didOrWould(flags, 'has', 'have')} no retention of its own any more`;
    report(flags, { removed: path }, line + loss);
  });
}

/** Sets or removes a retention, except in a dry run. Returns a remark if the time gets shorter. */
async function change(
  { client, files }: Session,
  path: string,
  keepSeconds: number | undefined,
  flags: ChangeFlags,
): Promise<string> {
  const service = new Retentions(client);
  const mayShorten = flags.dryRun === true || flags.force === true;
  const retentions = mayShorten ? (await service.list()).retentions : [];
  const others = retentions.filter((each) => each.path !== path);
  if (flags.dryRun !== true) {
    await (keepSeconds === undefined ? service.unset(path, flags) : service.set(path, keepSeconds, flags));
  } else if (keepSeconds !== undefined) await files.stat(`${path}/`);
  else if (others.length === retentions.length) {
    throw new FsError('ENOENT', 'the directory has no retention of its own', { path });
  }
  const [before, after] = [keepSecondsAt(path, retentions), keepSeconds ?? keepSecondsAt(path, others)];
  if (after >= before) return '';
  const lost = after === 0 ? 'all its history' : `its history beyond ${keepText(after)}`;
  const needs = flags.force === true ? '' : ', and needs --force';
  return `; it has kept ${keepText(before)}, so this ${didOrWould(flags, 'deletes', 'delete')} ${lost}${needs}`;
}

/** `retentions` are in the order of their paths, so the nearest one above `path` is the last. */
const keepSecondsAt = (path: string, retentions: HistoryInfo['retentions']): number =>
  retentions.findLast((each) => `${path}/`.startsWith(posix.join(each.path, '/')))?.keepSeconds ?? 0;
