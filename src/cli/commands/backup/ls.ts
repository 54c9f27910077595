import { entriesBelow } from '../../../backup/browse.ts';
import type { Manifests } from '../../../backup/manifests.ts';
import { addPath, noPaths } from '../../../backup/path-list.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { isDirectory } from '../../../base/posix.ts';
import { infoOf } from '../../../client/files/file-info.ts';
import { CliError } from '../../../text/cli-error.ts';
import { JsonList, write } from '../../../text/output.ts';
import { warn } from '../../../text/terminal-text.ts';
import type { BackupLsFlags } from '../../definitions/backup.ts';
import { fileJson } from '../files/file-format.ts';
import { lineOf } from '../files/ls.ts';
import { treePathText } from '../files/paths.ts';
import { chosenEntry, manifestsOf } from './chosen-entry.ts';
import { OMITTED, pathsText } from './report.ts';
import { markerOf, withPlace } from './session.ts';

/** The saved directories that lie in no other one. */
function topsOf({ backups }: Manifests): string[] {
  const paths = [...new Set(backups.map(({ path }) => path))].sort();
  return paths.filter(
    (path) => !paths.some((top) => top !== path && path.startsWith(top.replace(/\/?$/, '/'))),
  );
}

/** It prints whole paths, as `restore --path` takes them. */
export const runLs = (typed: string, typedPath: string | undefined, flags: BackupLsFlags): Promise<void> =>
  withPlace(typed, flags, async (place) => {
    const [marker, manifests] = [await markerOf(place.store), await manifestsOf(place)];
    const { backup } = flags;
    const showsAll = (typedPath ?? backup) === undefined && manifests.backups.length > 0;
    const damaged = noPaths();
    const options = {
      recursive: flags.recursive === true,
      onDamage: (path: Uint8Array) => addPath(damaged, path),
    };
    let list: JsonList | undefined;
    for (const wanted of showsAll ? topsOf(manifests) : [typedPath]) {
      place.scratch.clear();
      const chosen = await chosenEntry(place, marker, manifests, { backup, path: wanted });
      const top = { entry: chosen.entry, path: bytesOfNames(chosen.names) };
      const entries = isDirectory(top.entry.attr) ? entriesBelow(chosen.repository, top, options) : [top];
      if (flags.json === true) list ??= new JsonList();
      for await (const { entry, path } of entries) {
        place.signal.throwIfAborted();
        if (list === undefined) await write(lineOf(path, infoOf(entry.attr), flags));
        else await list.add(fileJson(treePathText(path), infoOf(entry.attr)));
      }
      if (chosen.omitted.count > 0) warn(pathsText(OMITTED, chosen.omitted));
    }
    await list?.end();
    if (damaged.count === 0) return;
    throw new CliError(pathsText('damage hides entries of', damaged), 'see: ringfs backup verify');
  });
