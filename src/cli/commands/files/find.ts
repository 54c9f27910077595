import type { FileInfo } from '../../../client/files/file-info.ts';
import { DIRECTORIES_AHEAD } from '../../../client/files/limits.ts';
import { rootedPath } from '../../../client/files/tree-path.ts';
import type { WalkedFile } from '../../../client/files/walk-tree.ts';
import { JsonList, write } from '../../../text/output.ts';
import type { FindFlags } from '../../definitions/files.ts';
import { fileJson, nameBytes } from './file-format.ts';
import { matcher } from './find-match.ts';
import { type ListingSession, withGaps } from './gaps.ts';
import { atPath, baseName, forEachPath, treePathText } from './paths.ts';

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
