import { blockOfForm, formOf } from '../content/block-form.ts';
import type { Bundle } from '../gen/ringfs/v1/backup.ts';
import { type ObjectStore, ObjectStoreError } from '../ports/object-store.ts';
import type { ContentKey } from '../ports/transport-keys.ts';
import { BackupError, DamageError } from './backup-error.ts';
import { BUNDLE_NAME, INDEXES } from './block-index.ts';
import { BundleWriter } from './bundle-writer.ts';
import { LIVE_PART_MIN, REPLACED_INDEXES_MAX } from './limits.ts';
import { Lock, type LockComponents } from './lock.ts';
import { type Backup, MANIFESTS, readManifests, shortName, timeOf } from './manifests.ts';
import type { Marker } from './marker.ts';
import { reachOf } from './reach.ts';
import { idOf, Repository } from './repository.ts';

const DELETES_PER_CHECK = 64;

export interface PruneComponents extends LockComponents {
  readonly marker: Marker;
  readonly key: ContentKey | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Keeping {
  /** So many of each directory stay. At least 1. */
  readonly newest: number;
  /** Those since this Unix time stay too. */
  readonly sinceMs: number;
  /** If set, the backups of other directories all stay. */
  readonly onlyPath?: string | undefined;
}

export interface Pruned {
  readonly removed: readonly Backup[];
  readonly kept: number;
  /** Of the bundles that the kept backups need. */
  readonly bytes: number;
}

const liveBytes = ({ blocks }: Bundle): number => blocks.reduce((sum, { size }) => sum + size, 0);

/**
 * Deletes old backups, and what only they need. It writes all that is new first, and deletes
 * manifests before indexes before bundles. So it may be killed at any time. Throws BackupError,
 * ObjectStoreError.
 */
export function prune(c: PruneComponents, keeping: Keeping, dryRun: boolean): Promise<Pruned> {
  const { store } = c;
  return Lock.holding(c, 'prune', async (lock) => {
    const { backups, unreadable } = await readManifests(store);
    if (unreadable.length > 0) {
      throw new BackupError(
        `the backup ${shortName(unreadable[0]!)} is damaged`,
        `to give it up, delete ${MANIFESTS}/${unreadable[0]}`,
      );
    }
    const kept = backups.filter((backup) => isKept(backup, backups, keeping));
    const removed = backups.filter((backup) => !kept.includes(backup));
    const repository = await Repository.open(store, c.marker, c.key);
    const { index } = repository;
    const { blocks, lostPages } = await reachOf(
      repository,
      kept.map(({ page }) => page),
      c.signal,
    );
    if (lostPages.size > 0 || [...blocks].some((id) => index.find(id) === undefined)) {
      throw new BackupError(
        'a backup that would stay is damaged, so nothing was deleted',
        'run: ringfs backup verify; then make a new backup, and keep only whole ones',
      );
    }
    const needed = index.bundlesOf(blocks);
    const isSparse = (bundle: Bundle): boolean =>
      liveBytes(bundle) < LIVE_PART_MIN * bundle.size && bundle.blocks.every(({ id }) => index.has(idOf(id)));
    const bytes = needed.reduce(
      (sum, bundle) => sum + (isSparse(bundle) ? liveBytes(bundle) : bundle.size),
      0,
    );
    if (dryRun) return { removed, kept: kept.length, bytes };

    const bundles = await repacked(c, needed.filter(isSparse)).then(
      (packed) => [...needed.filter((bundle) => !isSparse(bundle)), ...packed],
      async (error: unknown) => {
        if (!(error instanceof ObjectStoreError)) throw error;
        // The store may be full, so the sparse bundles stay until the next prune. The new index
        // gets the room of those that no index lists.
        await removeBundlesBut(store, lock, index.bundleNames);
        return needed;
      },
    );
    const old = [...index.names, ...index.unreadable].filter((name) => !index.notesOfDamage.has(name));
    const newestFirst = new Set(kept.toReversed().flatMap(({ indexes }) => indexes));
    const replaces = [...newestFirst].slice(0, REPLACED_INDEXES_MAX);
    lock.check();
    const written = await index.write(bundles, { replaces });
    await remove(
      store,
      lock,
      removed.map(({ id }) => `${MANIFESTS}/${id}`),
    );
    await remove(
      store,
      lock,
      old.filter((name) => !written.includes(name)).map((name) => `${INDEXES}/${name}`),
    );
    await removeBundlesBut(store, lock, new Set(bundles.map(({ name }) => name)));
    return { removed, kept: kept.length, bytes: bundles.reduce((sum, { size }) => sum + size, 0) };
  });
}

async function remove(store: ObjectStore, lock: Lock, names: string[]): Promise<void> {
  while (names.length > 0) {
    lock.check();
    await store.delete(names.splice(0, DELETES_PER_CHECK));
  }
}

async function removeBundlesBut(store: ObjectStore, lock: Lock, stays: ReadonlySet<string>): Promise<void> {
  const unused: string[] = [];
  for await (const name of store.list('data/')) {
    if (BUNDLE_NAME.test(name) && !stays.has(name)) unused.push(name);
  }
  await remove(store, lock, unused);
}

function isKept(
  backup: Backup,
  all: readonly Backup[],
  { newest, sinceMs, onlyPath = backup.path }: Keeping,
): boolean {
  const ofPath = all.filter(({ path }) => path === backup.path);
  return onlyPath !== backup.path || timeOf(backup) >= sinceMs || ofPath.slice(-newest).includes(backup);
}

/** New bundles with the listed blocks of these. */
async function repacked(
  { store, random, signal }: PruneComponents,
  sparse: readonly Bundle[],
): Promise<Bundle[]> {
  const bundles: Bundle[] = [];
  const writer = new BundleWriter({ store, random, onStored: async (bundle) => void bundles.push(bundle) });
  for (const bundle of sparse) {
    signal?.throwIfAborted();
    const bytes = await store.get(bundle.name);
    for (const { id, offset, size } of bundle.blocks) {
      const block = bytes && blockOfForm(idOf(id), bytes.subarray(offset, offset + size));
      if (block === undefined) throw new DamageError(`${bundle.name} is damaged, so nothing was deleted`);
      await writer.add(block.id, formOf(block));
    }
  }
  await writer.finish();
  return bundles;
}
