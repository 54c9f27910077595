import { msOfInstant } from '../base/instant.ts';
import { descendsFrom } from '../core/namespace/cluster-copies.ts';
import { BackupManifest } from '../gen/ringfs/v1/backup.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import { INDEXES } from './block-index.ts';
import { readNamed, readOneNamed } from './named-objects.ts';

export const MANIFESTS = 'backups';
const NAME_DIGITS = 12;

/** As it is read, it has no `indexes`. They grow with the place, so only `indexesOf` gives them. */
export interface Backup extends BackupManifest {
  /** The hash of the manifest. */
  readonly id: string;
}

/** The cluster that makes or has made a backup. */
export type Origin = Pick<BackupManifest, 'identity' | 'epoch' | 'addresses' | 'milestones'>;

/** Whether `backup` was made in the history of `origin`, and not by another cluster or copy. */
export const knows = (origin: Origin, backup: Backup): boolean =>
  origin.identity === backup.identity && descendsFrom(origin, backup);

/** The directory of a backup. */
export type Source = Pick<BackupManifest, 'path' | 'root' | 'subtree'>;

/** Each subtree-restricted client has paths of its own. RingFS 0.2.0 has recorded no subtrees. */
export const isSameSource = (a: Source, b: Source): boolean =>
  a.path === b.path && (a.subtree === b.subtree || a.root === b.root);

/** Releases up to 0.4.0 have saved whole packs and blocks for a part of the tree too. */
export const hasForeignBytes = ({ path, subtree, trimmed }: BackupManifest): boolean =>
  trimmed !== true && (path !== '/' || subtree !== '');

export interface Manifests {
  /** Those of one directory are in the order in which they were made. */
  readonly backups: readonly Backup[];
  /** The ids of damaged ones. */
  readonly unreadable: readonly string[];
  /** The ids of listed ones that were absent. */
  readonly vanished: readonly string[];
}

export const shortName = (id: string): string => id.slice(0, NAME_DIGITS);

export const isEmpty = ({ sums }: BackupManifest): boolean => (sums?.files ?? 0) === 0;

export const timeOf = ({ time }: BackupManifest): number => msOfInstant(time ?? { sec: 0, nsec: 0 });

/** The time of a backup, raised where a wrong clock would put it before an earlier one. */
export const orderOf = (backup: BackupManifest): number => backup.orderMs || timeOf(backup);

/** `orderMs` for a new backup. */
export const orderAfter = (backups: readonly Backup[], path: string, timeMs: number): number =>
  Math.floor(
    backups.reduce((ms, each) => (each.path === path ? Math.max(ms, orderOf(each) + 1) : ms), timeMs),
  );

/** The names of these manifests and indexes, as the catalog has them. */
export const objectNames = (backups: readonly Backup[], indexes: Iterable<string> = []): string[] => [
  ...backups.map(({ id }) => `${MANIFESTS}/${id}`),
  ...Array.from(indexes, (name) => `${INDEXES}/${name}`),
];

/** Throws ObjectStoreError. */
export async function readManifests(store: ObjectStore): Promise<Manifests> {
  const [backups, unreadable, vanished]: [Backup[], string[], string[]] = [[], [], []];
  for await (const { id, object, isAbsent } of readNamed(store, MANIFESTS, decodeManifest)) {
    if (object === undefined) (isAbsent ? vanished : unreadable).push(id);
    // A view would keep the memory of the whole manifest.
    else backups.push({ ...object, page: Uint8Array.from(object.page), indexes: [], id });
  }
  backups.sort((a, b) => orderOf(a) - orderOf(b) || (a.id < b.id ? -1 : 1));
  return { backups, unreadable, vanished };
}

const decodeManifest = (bytes: Uint8Array): BackupManifest => BackupManifest.decode(bytes);

/** `indexes` of its manifest. None if that cannot be read. Throws ObjectStoreError. */
export const indexesOf = async (store: ObjectStore, { id }: Backup): Promise<readonly string[]> =>
  (await readOneNamed(store, `${MANIFESTS}/${id}`, decodeManifest)).object?.indexes ?? [];

/**
 * By the beginning of its id. Without one: the newest, if it is clear which that is. Throws
 * BackupError.
 */
export function chosen({ backups, unreadable }: Manifests, name: string | undefined): Backup {
  const refusal = (message: string): BackupError => new BackupError(message, 'see: ringfs backup list');
  const [damaged] = unreadable.filter((id) => id.startsWith(name ?? ''));
  if (damaged !== undefined) {
    throw refusal(
      `the backup ${shortName(damaged)} is damaged${name === undefined ? ', and may be the newest; name one with --backup' : ''}`,
    );
  }
  const found = backups.filter(({ id }) => id.startsWith(name ?? ''));
  if (found.length === 0) throw refusal(`there is no backup${name === undefined ? '' : ` ${name}`}`);
  if (name !== undefined && found.length > 1) {
    throw refusal(`the names of several backups begin with ${name}`);
  }
  if (new Set(found.map(({ path }) => path)).size > 1) {
    throw refusal('there are backups of several directories; name one with --backup');
  }
  const newest = found.at(-1)!;
  if (isEmpty(newest) && found.some((each) => each.identity !== newest.identity && !isEmpty(each))) {
    throw refusal('the newest backup is of a new cluster, and has no files; name one with --backup');
  }
  return newest;
}
