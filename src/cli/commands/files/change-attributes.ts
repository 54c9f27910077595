import { type Session, withFiles } from '../../../admin/file-session.ts';
import { ownerOfText } from '../../../admin/owners.ts';
import { forEachLimited } from '../../../base/async.ts';
import { FsError, unless } from '../../../base/errno.ts';
import { type Ino, ROOT_INO } from '../../../base/ids.ts';
import type { FileInfo } from '../../../client/files/file-info.ts';
import { DIRECTORIES_AHEAD } from '../../../client/files/limits.ts';
import { rootedPath } from '../../../client/files/tree-path.ts';
import type { SetAttrRequest } from '../../../ports/file-system.ts';
import { CliError } from '../../../text/cli-error.ts';
import { didOrWould, dryRunJson, JsonList, numbered, write } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { ChmodFlags, ChownFlags } from '../../definitions/files.ts';
import { octalMode } from './file-format.ts';
import { parseModeChange } from './mode-change.ts';
import { forEachPath, pathError, treePathText } from './paths.ts';

/** `ringfs chown` and `ringfs chmod`. */

/** Changes that wait for their commits together. */
const CHANGES_AT_ONCE = 64;

type ChangeFlags = ChmodFlags & Partial<ChownFlags>;

interface Change {
  readonly request: SetAttrRequest;
  readonly from: string;
  readonly to: string;
}

type Entry = FileInfo & { readonly pathText: string };

/** `isNamed`: the user has named this entry, and no recursion has found it. Undefined: it stays. */
type Plan = (entry: FileInfo, isNamed: boolean) => Change | undefined;

export function runChown(owner: string, paths: readonly string[], flags: ChownFlags): Promise<void> {
  const request = ownerOfText(owner);
  return changeAll(paths, flags, ({ uid, gid }) => ({
    request,
    from: `${uid}:${gid}`,
    to: `${request.uid ?? uid}:${request.gid ?? gid}`,
  }));
}

export function runChmod(text: string, paths: readonly string[], flags: ChmodFlags): Promise<void> {
  const change = parseModeChange(text, process.umask());
  return changeAll(paths, flags, ({ type, mode: old }, isNamed) => {
    if (type === 'symlink') {
      if (!isNamed) return undefined;
      throw new FsError('EOPNOTSUPP', 'a symbolic link has no mode, and -R follows none');
    }
    const mode = change(old, type === 'directory');
    return { request: { mode }, from: octalMode(old), to: octalMode(mode) };
  });
}

async function changeAll(paths: readonly string[], flags: ChangeFlags, plan: Plan): Promise<void> {
  await withFiles(flags, async (session) => {
    await checkRoot(session, paths, flags);
    const tells = flags.dryRun === true || flags.verbose === true;
    const list = tells && flags.json === true ? new JsonList() : undefined;
    const bar = new ProgressBar({ quiet: tells, delayMs: PROGRESS_DELAY_MS });
    const ctx = { caller: { ...session.owner, pid: 0 } };
    const { files } = session.client.treeOf(session.owner);
    const apply = async (entry: Entry, isNamed: boolean): Promise<void> => {
      const change = plan(entry, isNamed);
      if (change === undefined || change.from === change.to) return;
      const { request, from, to } = change;
      // By its number, because the name may lead to a symbolic link by now.
      if (flags.dryRun !== true) await files.setattr(ctx, entry.ino as Ino, request);
      if (!tells) return;
      await (list?.add({ path: entry.pathText, from, to, ...dryRunJson(flags) }) ??
        write(
          `${didOrWould(flags, 'changed', 'change')} ${printable(entry.pathText)} from ${from} to ${to}\n`,
        ));
    };
    await forEachPath(paths, async (path) => {
      const top = await statOf(session, path, flags);
      await apply({ ...top, pathText: treePathText(rootedPath(path)) }, true);
      if (flags.recursive !== true || top.type !== 'directory') return;
      const progress = (count: number): void =>
        bar.show(0, 0, `${path}: ${numbered(count, 'entry', 'entries')}`);
      await forEachBelow(session, path, (entry) => apply(entry, false), progress).finally(() => bar.end());
    }).finally(() => list?.end());
  });
}

const statOf = ({ files }: Session, path: string, flags: ChangeFlags): Promise<FileInfo> =>
  path === ''
    ? Promise.reject(new FsError('ENOENT', 'the path is empty'))
    : files.stat(path, { followLinks: flags.recursive !== true && flags.dereference !== false });

/** A blank too many, as in `/ home/alice`, must not change every file. Throws CliError. */
async function checkRoot(session: Session, paths: readonly string[], flags: ChangeFlags): Promise<void> {
  if (flags.recursive !== true || flags.preserveRoot === false || flags.dryRun === true) return;
  for (const path of paths) {
    // The change reports a path that fails.
    const found = await statOf(session, path, flags).catch(
      unless('ENOENT', 'ENOTDIR', 'ELOOP', 'ENAMETOOLONG'),
    );
    if (found?.ino !== (session.client.tree.root ?? ROOT_INO)) continue;
    throw new CliError(
      `'${printable(path)}' is the whole tree`,
      'to change every file, add --no-preserve-root',
    );
  }
}

/** Stops at the first failure, and passes over what was removed meanwhile. */
async function forEachBelow(
  { files }: Session,
  path: string,
  work: (entry: Entry) => Promise<void>,
  onProgress: (count: number) => void,
): Promise<void> {
  const waiting: Entry[] = [];
  const attempt = (entry: Entry): Promise<void> =>
    work(entry)
      .catch(unless('ESTALE', 'ENOENT'))
      .catch((error: unknown) => Promise.reject(pathError(entry.pathText, error)));
  const flush = (): Promise<void> => forEachLimited(waiting.splice(0), CHANGES_AT_ONCE, attempt);
  let count = 0;
  for await (const entry of files.walk(path, { directoriesAhead: DIRECTORIES_AHEAD })) {
    count++;
    if (waiting.push(entry) < CHANGES_AT_ONCE) continue;
    await flush();
    onProgress(count);
  }
  await flush();
}
