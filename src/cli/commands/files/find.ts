import picomatch from 'picomatch';
import { ownerId } from '../../../admin/owners.ts';
import type { FileInfo } from '../../../client/files/file-info.ts';
import { DIRECTORIES_AHEAD } from '../../../client/files/limits.ts';
import { rootedPath } from '../../../client/files/tree-path.ts';
import type { WalkedFile } from '../../../client/files/walk-tree.ts';
import { JsonList, write } from '../../../text/output.ts';
import type { FindFlags } from '../../definitions/files.ts';
import { fileJson, nameBytes } from './file-format.ts';
import { type ListingSession, withGaps } from './gaps.ts';
import { atPath, baseName, forEachPath, treePathText } from './paths.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

type FoundFile = FileInfo & Pick<WalkedFile, 'name' | 'path'>;

export async function runFind(paths: readonly string[], flags: FindFlags): Promise<void> {
  await withGaps(flags, async (session) => {
    const newerThan =
      flags.newer === undefined
        ? undefined
        : (await atPath(flags.newer, session.files.stat(flags.newer))).modified;
    const matches = matcher(flags, new Date(), newerThan);
    const list = flags.json === true ? new JsonList() : undefined;
    await forEachPath(paths.length === 0 ? ['/'] : paths, async (path) => {
      for await (const file of below(session, path, flags.maxdepth)) {
        if (!matches(file)) continue;
        if (list !== undefined) await list.add(fileJson(treePathText(file.path), file));
        else if (flags.print0 === true) await write(Buffer.concat([nameBytes(file.path), Buffer.of(0)]));
        else await write(Buffer.concat([nameBytes(file.path), Buffer.from('\n')]));
      }
    });
    await list?.end();
  });
}

/** The root itself and everything below it, as find(1) begins. */
async function* below(
  { files, skipping }: ListingSession,
  path: string,
  maxdepth?: number,
): AsyncGenerator<FoundFile, void> {
  const root = await files.stat(path, { followLinks: false });
  const rooted = rootedPath(path);
  const name = baseName(path);
  yield { ...root, name: name === '' ? '/' : name, path: rooted.length === 0 ? Buffer.from('/') : rooted };
  if (root.type !== 'directory' || maxdepth === 0) return;
  const depth = maxdepth === undefined ? {} : { depthMax: maxdepth };
  yield* files.walk(path, { directoriesAhead: DIRECTORIES_AHEAD, ...skipping, ...depth });
}

/**
 * As fnmatch(3): only `*`, `?` and `[...]` are special, and a leading dot is like any character.
 * The empty pattern matches no name.
 */
const pattern = (glob: string, nocase: boolean): ((name: string) => boolean) =>
  glob === ''
    ? () => false
    : picomatch(glob, {
        nocase,
        dot: true,
        nobrace: true,
        noextglob: true,
        noglobstar: true,
        nonegate: true,
      });

/** Whether a file passes all tests. `newerThan`: it was modified after this time. */
export function matcher(
  tests: FindFlags,
  now: Date,
  newerThan: Date | undefined,
): (file: FileInfo & { readonly name: string }) => boolean {
  const { type, size, mtime, mmin } = tests;
  const name = tests.name === undefined ? undefined : pattern(tests.name, false);
  const iname = tests.iname === undefined ? undefined : pattern(tests.iname, true);
  const uid = tests.user === undefined ? undefined : ownerId('passwd', tests.user);
  const age = (file: FileInfo, unitMs: number): number =>
    Math.floor((now.getTime() - file.modified.getTime()) / unitMs);
  return (file) =>
    (type?.includes(file.type) ?? true) &&
    (uid === undefined || file.uid === uid) &&
    (name?.(file.name) ?? true) &&
    (iname?.(file.name) ?? true) &&
    (size?.(file.size) ?? true) &&
    (mtime?.(age(file, DAY_MS)) ?? true) &&
    (mmin?.(age(file, MINUTE_MS)) ?? true) &&
    (newerThan === undefined || file.modified > newerThan) &&
    (tests.empty !== true || (file.size === 0 && (file.type === 'file' || file.type === 'directory')));
}
