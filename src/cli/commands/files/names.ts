import { withFiles } from '../../../admin/file-session.ts';
import { asFsError, FsError } from '../../../base/errno.ts';
import type { Files } from '../../../client/files/files.ts';
import { rootedPath } from '../../../client/files/tree-path.ts';
import { CliError } from '../../../text/cli-error.ts';
import { didOrWould, dryRunJson, JsonList, numbered, write } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { MkdirFlags, MvFlags, RmFlags } from '../../definitions/files.ts';
import { errandsInTree } from './cluster-files.ts';
import { forEachPath, nameTaken, pathError, treePathText } from './paths.ts';

export async function runRm(paths: readonly string[], flags: RmFlags): Promise<void> {
  const recursive = flags.recursive === true;
  const bar = new ProgressBar({ delayMs: PROGRESS_DELAY_MS });
  await withFiles(flags, async ({ files }) => {
    const tells = flags.dryRun === true || flags.verbose === true;
    const list = tells && flags.json === true ? new JsonList() : undefined;
    const tell = (path: string): Promise<void> =>
      list?.add({ removed: path, ...dryRunJson(flags) }) ??
      write(`${didOrWould(flags, 'removed', 'remove')} ${printable(path)}\n`);
    await forEachPath(paths, async (path) => {
      const onProgress = (removed: number): void =>
        bar.show(0, 0, `${path}: ${numbered(removed, 'entry', 'entries')} removed`);
      try {
        if (flags.dryRun === true) {
          for await (const each of entriesToRemove(files, path, recursive)) await tell(each);
        } else await files.remove(path, { recursive, onProgress });
        if (tells) await tell(treePathText(rootedPath(path)));
      } catch (thrown) {
        const { code, path: obstacle = path } = asFsError(thrown);
        if (flags.force !== true || code !== 'ENOENT') throw pathError(obstacle, thrown);
      } finally {
        bar.end();
      }
    }).finally(() => list?.end());
  });
}

/** The paths below `path`. Throws the FsError that its removal would throw. */
async function* entriesToRemove(files: Files, path: string, recursive: boolean): AsyncIterable<string> {
  const rooted = rootedPath(path);
  if (rooted.length === 0) throw new FsError('EBUSY', 'the root cannot be changed');
  if ((await files.stat(rooted, { followLinks: false })).type !== 'directory') {
    if (path.endsWith('/')) throw new FsError('ENOTDIR');
    return;
  }
  for await (const { pathText } of files.walk(rooted)) {
    if (!recursive) throw new FsError('ENOTEMPTY');
    yield pathText;
  }
}

/** Renames. Each rename is atomic, whatever the size of the tree. */
export async function runMv(first: string, paths: readonly string[], flags: MvFlags): Promise<void> {
  await withFiles(flags, async ({ files }) => {
    const errands = await errandsInTree(files, [first, ...paths]);
    const targets = new Map(errands.map(({ from, to }) => [from, to]));
    const movedTo = new Map<string, string>();
    await forEachPath([...targets.keys()], async (from) => {
      const to = targets.get(from)!;
      if (to === '') throw new CliError(`${from} is the root of the tree, which cannot be moved`);
      const earlier = movedTo.get(to);
      if (earlier !== undefined) throw new CliError(printable(`${from}: ${nameTaken(earlier)}`));
      await files.rename(from, to, { noReplace: !flags.clobber });
      movedTo.set(to, from);
    });
  });
}

export async function runMkdir(paths: readonly string[], flags: MkdirFlags): Promise<void> {
  const { parents = false, mode } = flags;
  await withFiles(flags, async ({ files }) => {
    await forEachPath(paths, (path) =>
      files.mkdir(path, { parents, ...(mode === undefined ? {} : { mode }) }),
    );
  });
}
