import * as z from 'zod';
import { equalBytes, toHex } from '../base/bytes.ts';
import type { Random } from '../base/random.ts';
import { type Standing, standingOf } from '../core/namespace/cluster-copies.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import { HASHED_NAME } from './catalog.ts';
import { EncryptedStore } from './encrypted-store.ts';
import { type Backup, isSameSource, knows, MANIFESTS, type Origin, type Source } from './manifests.ts';
import { decoded } from './named-objects.ts';
import { readObject } from './read-object.ts';

const MARKER = 'ringfs-backup.json';
/** The marker of a place with a password has the salt, without which nothing can be read. */
const MARKER_COPY = 'ringfs-backup.copy.json';
const FORMAT = 1;
const FORMAT_WITH_PASSWORD = 2;
const SALT_BYTES = 16;
const PASSWORD_LENGTH_MIN = 12;
const REPLACE_MARKER = `put ${MARKER_COPY} in its place; if there is none, make a backup in a new place, of any cluster with the same key file, and copy this file from there`;

const schema = z.object({
  format: z.number(),
  /** Of the cluster. */
  identity: z.string().default(''),
  /** The name of its content key. Empty without encryption. */
  contentKey: z.string().default(''),
  password: z.object({ salt: z.hex().length(2 * SALT_BYTES), check: z.string() }).optional(),
});

export type Marker = Omit<z.infer<typeof schema>, 'format'>;

const formatOf = ({ password }: Marker): number => (password === undefined ? FORMAT : FORMAT_WITH_PASSWORD);

const passwordOf = (store: ObjectStore): Marker['password'] =>
  store instanceof EncryptedStore ? store.password : undefined;

/**
 * Undefined if the place has no marker and no backup. Throws BackupError, also if `store` lacks the
 * password of the place, and ObjectStoreError.
 */
export async function readMarker(store: ObjectStore): Promise<Marker | undefined> {
  const marker = await storedMarker(store);
  const given = passwordOf(store);
  if (marker === undefined || marker.password?.check === given?.check) return marker;
  if (given === undefined) {
    throw new BackupError('these backups have a password', 'name a file that has it with --password-file');
  }
  if (marker.password !== undefined) {
    throw new BackupError('the password is wrong', `if it is right, compare ${MARKER} with ${MARKER_COPY}`);
  }
  throw new BackupError(
    'these backups have no password',
    'leave it out; only a new, empty place can get one',
  );
}

/** The same place, through its password. A new place gets this password. Throws as `readMarker`. */
export async function withPassword(
  store: ObjectStore,
  password: string,
  random: Random,
): Promise<ObjectStore> {
  const marker = await storedMarker(store);
  if (marker === undefined && password.length < PASSWORD_LENGTH_MIN) {
    throw new BackupError(`the password of a new place needs at least ${PASSWORD_LENGTH_MIN} characters`);
  }
  const salt = marker?.password?.salt ?? toHex(random.bytes(SALT_BYTES));
  return await EncryptedStore.over(store, password, salt);
}

async function storedMarker(store: ObjectStore): Promise<Marker | undefined> {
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
  if (marker.format === formatOf(marker)) return marker;
  throw new BackupError(
    `${MARKER} has format version ${marker.format}; this RingFS reads up to version ${FORMAT_WITH_PASSWORD}`,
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
 * last backup owns a directory of the place, until another cluster adopts it. A restored cluster
 * has adopted the backups of the epochs that it `succeeds`. Throws BackupError.
 */
export function checkOwner(
  backups: readonly Backup[],
  own: Origin & Source,
  succeeds: readonly string[] = [],
): void {
  const related = backups.filter(({ identity }) => identity === own.identity);
  const last = related.findLast(({ path }) => path === own.path) ?? related.at(-1);
  if (last === undefined) return;
  if (last.path === own.path && !isSameSource(own, last)) {
    throw new BackupError(
      `the key of the last backup of ${own.path} was for ${last.subtree || 'the whole tree'}, and this one is not`,
      'name another place; to keep the backups of both keys here, add --adopt',
    );
  }
  if (succeeds.includes(last.epoch)) return;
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
  const next = { identity: own.identity, contentKey: own.contentKey, password: passwordOf(store) };
  const bytes = new TextEncoder().encode(`${JSON.stringify({ format: formatOf(next), ...next })}\n`);
  if (marker?.identity !== own.identity) {
    await store.put(MARKER, bytes, { ifAbsent: marker === undefined });
    if ((await readMarker(store))?.identity !== own.identity) {
      throw new BackupError('another cluster has just taken it', 'name another place');
    }
  }
  if (next.password === undefined) return;
  const copy = await readObject(store, MARKER_COPY);
  if (copy === undefined || !equalBytes(copy, bytes)) await store.put(MARKER_COPY, bytes);
}

/** Takes back the claim of a new place, unless a run has begun there. Throws ObjectStoreError. */
export async function unclaim(store: ObjectStore): Promise<void> {
  const markers = [MARKER_COPY, MARKER];
  for await (const name of store.list('')) if (!markers.includes(name)) return;
  await store.delete(markers);
}
