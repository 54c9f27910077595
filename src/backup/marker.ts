import * as z from 'zod';
import { type Standing, standingOf } from '../core/namespace/cluster-copies.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import { HASHED_NAME } from './catalog.ts';
import { type Backup, isSameSource, knows, MANIFESTS, type Origin, type Source } from './manifests.ts';
import { decoded } from './named-objects.ts';

const MARKER = 'ringfs-backup.json';
const FORMAT = 1;
const REPLACE_MARKER =
  'make a backup in a new place, of any cluster with the same key file, and copy this file from there';

const schema = z.object({
  format: z.number(),
  /** Of the cluster. */
  identity: z.string().default(''),
  /** The name of its content key. Empty without encryption. */
  contentKey: z.string().default(''),
});

export type Marker = Omit<z.infer<typeof schema>, 'format'>;

/** Undefined if the place has no marker and no backup. Throws BackupError, ObjectStoreError. */
export async function readMarker(store: ObjectStore): Promise<Marker | undefined> {
  const bytes = await store.get(MARKER);
  if (bytes === undefined) {
    for await (const name of store.list(`${MANIFESTS}/`)) {
      if (!HASHED_NAME.test(name)) continue;
      throw new BackupError(`it has backups, but ${MARKER} is missing`, REPLACE_MARKER);
    }
    return undefined;
  }
  const marker = decoded((text) => schema.parse(JSON.parse(new TextDecoder().decode(text))), bytes);
  if (marker === undefined) {
    throw new BackupError(`${MARKER} is damaged`, REPLACE_MARKER);
  }
  if (marker.format === FORMAT) return marker;
  throw new BackupError(
    `${MARKER} has format version ${marker.format}; this RingFS reads version ${FORMAT}`,
    'use the newer RingFS',
  );
}

/** Encrypted blocks go in and out as they are, so both sides need their key. Throws BackupError. */
export function checkContentKey({ contentKey }: Marker, ofCluster: string): void {
  if (contentKey === '' || contentKey === ofCluster) return;
  throw new BackupError(
    `these backups are encrypted, and the cluster ${ofCluster === '' ? 'is not' : 'has another content key'}`,
    'start a new cluster with the key file of the old one',
  );
}

const REASONS: Readonly<Record<Exclude<Standing, 'owner'>, string>> = {
  recovered: 'a restore or a recovery lies between these backups and this cluster, so it may be a copy',
  elsewhere: 'the last backup came from servers at other addresses, so this cluster may be a copy',
  setBack:
    'the history of this cluster lacks the last backup, so this cluster or the maker of that backup may be a copy',
};

/**
 * The stale backup of a copy would pass for the newest one of its original. So the maker of the
 * last backup owns a directory of the place, until another cluster adopts it. Throws BackupError.
 */
export function checkOwner(backups: readonly Backup[], own: Origin & Source): void {
  const related = backups.filter(({ identity }) => identity === own.identity);
  const last = related.findLast(({ path }) => path === own.path) ?? related.at(-1);
  if (last === undefined) return;
  if (last.path === own.path && !isSameSource(own, last)) {
    throw new BackupError(
      `the key of the last backup of ${own.path} was for ${last.subtree || 'the whole tree'}, and this one is not`,
      'name another place; to keep the backups of both keys here, add --adopt',
    );
  }
  // A backup of another directory can show that the history has forked since the last one.
  const fork = related.find((each) => knows(each, last) && !knows(own, each));
  const standing = standingOf(own, fork ?? last);
  if (standing === 'owner') return;
  throw new BackupError(
    REASONS[standing],
    'in a drill, name another place; if this cluster is the original or replaces it, add --adopt once',
  );
}

/** Throws what `claim` would, and writes nothing. Returns the present marker. */
export async function checkClaim(
  store: ObjectStore,
  own: Marker,
  adopts: boolean,
): Promise<Marker | undefined> {
  const marker = await readMarker(store);
  if (marker === undefined) {
    for await (const name of store.list('')) {
      if (name !== MARKER) {
        throw new BackupError(
          `it is not empty, and has no backups: there is ${name}`,
          'name an empty directory or prefix',
        );
      }
    }
  } else {
    if (marker.contentKey === '' && own.contentKey !== '') {
      throw new BackupError(
        'the cluster is encrypted, and these backups are not',
        'name a new, empty place for the backups of this cluster',
      );
    }
    if (marker.identity !== own.identity && !adopts) {
      throw new BackupError(
        'it has the backups of another cluster',
        'name another place; if this cluster replaces that one, restore first, and then add --adopt',
      );
    }
    checkContentKey(marker, own.contentKey);
  }
  return marker;
}

/**
 * Makes an empty store the repository of a cluster. `adopts`: also that of another one. Throws
 * BackupError, ObjectStoreError.
 */
export async function claim(store: ObjectStore, own: Marker, adopts: boolean): Promise<void> {
  const marker = await checkClaim(store, own, adopts);
  if (marker?.identity === own.identity) return;
  const bytes = new TextEncoder().encode(`${JSON.stringify({ format: FORMAT, ...own })}\n`);
  await store.put(MARKER, bytes, { ifAbsent: marker === undefined });
  if ((await readMarker(store))?.identity !== own.identity) {
    throw new BackupError('another cluster has just taken it', 'name another place');
  }
}
