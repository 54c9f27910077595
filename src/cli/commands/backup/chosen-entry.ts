import { BackupError } from '../../../backup/backup-error.ts';
import { entryAt } from '../../../backup/browse.ts';
import { type Backup, chosen, type Manifests, readManifests, shortName } from '../../../backup/manifests.ts';
import type { Marker } from '../../../backup/marker.ts';
import type { PathList } from '../../../backup/path-list.ts';
import { missingBackups } from '../../../backup/receipts.ts';
import { type Entry, Repository } from '../../../backup/repository.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { type Names, namesOf, textOfNames } from '../../../client/files/history/past.ts';
import { warn } from '../../../text/terminal-text.ts';
import { atPath } from '../files/paths.ts';
import { missingText } from './report.ts';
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

interface Choice {
  readonly backup?: string | undefined;
  readonly path?: string | undefined;
}

const isWithin = (names: Names, top: Names): boolean =>
  top.every((name, at) => at < names.length && equalBytes(name, names[at]!));

/** Warns of missing backups, because one of them may have been the newest. */
export async function manifestsOf({ store }: Place): Promise<Manifests> {
  const manifests = await readManifests(store);
  const missing = await missingBackups(store, manifests);
  if (missing.length > 0) warn(missingText(missing));
  return manifests;
}

/** Without a name, a path chooses the newest backup of a directory at or above it. */
async function backupFor(manifests: Manifests, { backup, path }: Choice): Promise<Backup> {
  if (backup !== undefined || path === undefined) return chosen(manifests, backup);
  const names = await atPath(path, namesOf(path));
  for (const { path: top } of manifests.backups.toReversed()) {
    if (!isWithin(names, await namesOf(top))) continue;
    return chosen(
      { ...manifests, backups: manifests.backups.filter((each) => each.path === top) },
      undefined,
    );
  }
  if (new Set(manifests.backups.map((each) => each.path)).size <= 1) return chosen(manifests, undefined);
  throw new BackupError(`no backup has all of ${path}`, 'see: ringfs backup list');
}

/** Finds a path in a backup: by default its directory in the newest one. Throws BackupError. */
export async function chosenEntry(
  place: Place,
  marker: Marker,
  manifests: Manifests,
  choice: Choice,
): Promise<ChosenEntry> {
  const { key, signal } = place;
  const backup = await backupFor(manifests, choice);
  const repository = (await Repository.open(place, marker, key)).scanAtDamage(signal, () =>
    warn('a block is missing or damaged, so the bundles are searched for it; see: ringfs backup verify'),
  );
  const { path = backup.path } = choice;
  const [top, names] = [await namesOf(backup.path), await atPath(path, namesOf(path))];
  const entry = isWithin(names, top) ? await entryAt(repository, backup, names.slice(top.length)) : undefined;
  if (entry === undefined) {
    throw new BackupError(`the backup ${shortName(backup.id)} of ${backup.path} does not have ${path}`);
  }
  const below = textOfNames(names).replace(/\/?$/, '/');
  const recorded = (await repository.rootOf(backup)).omitted?.paths ?? [];
  const paths = recorded.filter((each) => each.startsWith(below));
  const unrecorded = entry.sums === undefined ? 0 : backup.omittedFiles - recorded.length;
  return { repository, backup, entry, names, omitted: { count: paths.length + unrecorded, paths } };
}
