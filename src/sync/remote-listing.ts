import { unless } from '../base/errno.ts';
import { modeWithoutListAt } from '../client/files/access-list.ts';
import type { Files, NamedFile } from '../client/files/files.ts';
import type { Listing, Unsyncable } from '../ports/local-folder.ts';
import type { RemoteEntry } from './entries.ts';

/** `onUnlistedNames`: see `ListOptions`. */
export async function listRemote(
  files: Files,
  directory: string,
  onUnlistedNames?: () => void,
): Promise<Listing<RemoteEntry>> {
  const entries = new Map<string, RemoteEntry | Unsyncable>();
  for await (const file of files.list(directory, { onUnlistedNames })) {
    // A name that is not valid UTF-8 may look like a valid one. Then neither is synced.
    if (entries.get(file.name)?.type === 'unsyncable') continue;
    const entry = entryOf(file, await files.mayRead(file));
    if (entry.type === 'unsyncable' || file.hasAccessList !== true) entries.set(file.name, entry);
    else {
      const mode = await modeWithoutListAt(files, `${directory}/${file.name}`, file).catch(unless('ENOENT'));
      if (mode !== undefined) {
        entries.set(file.name, { ...entry, mode: mode & 0o777, listedMode: entry.mode });
      }
    }
  }
  return entries;
}

function entryOf(file: NamedFile, isReadable: boolean): RemoteEntry | Unsyncable {
  const { name, rawName, type, size, mode, modified, version, target } = file;
  const refused = (reason: string): Unsyncable => ({
    type: 'unsyncable',
    reason,
    directory: type === 'directory',
  });
  if (!Buffer.from(name).equals(rawName)) return refused('the name in the cluster is not valid UTF-8');
  if (!isReadable) return refused('you may not read it in the cluster');
  if (type !== 'file' && type !== 'directory' && type !== 'symlink') {
    return refused(`a ${type} cannot be synced`);
  }
  if (target !== undefined && Buffer.byteLength(target) !== size) {
    return refused('the target of the link in the cluster is not valid UTF-8');
  }
  const link = target === undefined ? {} : { target };
  return { type, size, mode: mode & 0o777, mtimeMs: modified.getTime(), version, ...link };
}
