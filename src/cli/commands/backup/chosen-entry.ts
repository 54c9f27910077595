import { BackupError } from '../../../backup/backup-error.ts';
import { entryAt } from '../../../backup/browse.ts';
import { type Backup, chosen, readManifests, shortName } from '../../../backup/manifests.ts';
import type { Marker } from '../../../backup/marker.ts';
import type { PathList } from '../../../backup/path-list.ts';
import { type Entry, Repository } from '../../../backup/repository.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { type Names, namesOf, textOfNames } from '../../../client/files/history/past.ts';
import { warn } from '../../../text/terminal-text.ts';
import { atPath } from '../files/session.ts';
import type { Place } from './session.ts';

interface ChosenEntry {
  readonly repository: Repository;
  readonly backup: Backup;
  readonly entry: Entry;
  /** Of the path that it had. */
  readonly names: Names;
  /** Files below it that the backup never had. Those whose paths are not recorded count too. */
  readonly omitted: PathList;
}

/** Finds a path in a backup: by default its directory in the newest one. Throws BackupError. */
export async function chosenEntry(
  { store, key, signal }: Place,
  marker: Marker,
  choice: { readonly backup?: string | undefined; readonly path?: string | undefined },
): Promise<ChosenEntry> {
  const backup = chosen(await readManifests(store), choice.backup);
  const repository = (await Repository.open(store, marker, key)).scanAtDamage(signal, () =>
    warn('a block is missing or damaged, so the bundles are searched for it; see: ringfs backup verify'),
  );
  const { path = backup.path } = choice;
  const [top, names] = [await namesOf(backup.path), await atPath(path, namesOf(path))];
  const isInside = top.every((name, at) => at < names.length && equalBytes(name, names[at]!));
  const entry = isInside ? await entryAt(repository, backup, names.slice(top.length)) : undefined;
  if (entry === undefined) {
    throw new BackupError(`the backup ${shortName(backup.id)} of ${backup.path} does not have ${path}`);
  }
  const below = textOfNames(names).replace(/\/?$/, '/');
  const recorded = (await repository.rootOf(backup)).omitted?.paths ?? [];
  const paths = recorded.filter((each) => each.startsWith(below));
  const unrecorded = entry.sums === undefined ? 0 : backup.omittedFiles - recorded.length;
  return { repository, backup, entry, names, omitted: { count: paths.length + unrecorded, paths } };
}
