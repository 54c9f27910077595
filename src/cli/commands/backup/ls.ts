import { entriesBelow } from '../../../backup/browse.ts';
import { addPath, noPaths } from '../../../backup/path-list.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { isDirectory } from '../../../base/posix.ts';
import { infoOf } from '../../../client/files/file-info.ts';
import { CliError } from '../../../text/cli-error.ts';
import { JsonList, write } from '../../../text/output.ts';
import { warn } from '../../../text/terminal-text.ts';
import { fileJson } from '../files/file-format.ts';
import { type LsFlags, lineOf } from '../files/ls.ts';
import { treePathText } from '../files/paths.ts';
import { chosenEntry } from './chosen-entry.ts';
import { OMITTED, pathsText } from './report.ts';
import { type BackupFlags, markerOf, withPlace } from './session.ts';

/** It prints whole paths, as `restore --path` takes them. */
export const runLs = (
  typed: string,
  typedPath: string | undefined,
  flags: BackupFlags & LsFlags & { readonly backup?: string },
): Promise<void> =>
  withPlace(typed, flags, async (place) => {
    const chosen = await chosenEntry(place, await markerOf(place.store), {
      backup: flags.backup,
      path: typedPath,
    });
    const top = { entry: chosen.entry, path: bytesOfNames(chosen.names) };
    const damaged = noPaths();
    const options = {
      recursive: flags.recursive === true,
      onDamage: (path: Uint8Array) => addPath(damaged, path),
    };
    const entries = isDirectory(top.entry.attr) ? entriesBelow(chosen.repository, top, options) : [top];
    const list = flags.json === true ? new JsonList() : undefined;
    for await (const { entry, path } of entries) {
      place.signal.throwIfAborted();
      if (list === undefined) await write(lineOf(path, infoOf(entry.attr), flags));
      else await list.add(fileJson(treePathText(path), infoOf(entry.attr)));
    }
    await list?.end();
    if (chosen.omitted.count > 0) warn(pathsText(OMITTED, chosen.omitted));
    if (damaged.count === 0) return;
    throw new CliError(pathsText('damage hides entries of', damaged), 'see: ringfs backup verify');
  });
