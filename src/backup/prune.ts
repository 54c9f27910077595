import { msOfInstant } from '../base/instant.ts';
import { blockOfForm, formOf } from '../content/block-form.ts';
import type { Bundle } from '../gen/ringfs/v1/backup.ts';
import { ObjectStoreError } from '../ports/object-store.ts';
import type { ContentKey } from '../ports/transport-keys.ts';
import { BackupError, DamageError } from './backup-error.ts';
import { listBundles, listedBytes } from './block-index.ts';
import { BundleWriter } from './bundle-writer.ts';
import { Catalog } from './catalog.ts';
import { DamageCheck } from './damage.ts';
import { LIVE_PART_MIN } from './limits.ts';
import { Lock, type LockComponents } from './lock.ts';
import { type Backup, hasForeignBytes, isSameSource, objectNames } from './manifests.ts';
import type { Marker } from './marker.ts';
import { allBackups, provenBlocks } from './prune-proof.ts';
import { readObject } from './read-object.ts';
import { receiptName } from './receipts.ts';
import { idOf, Repository } from './repository.ts';
import { type Keeping, Retention } from './retention.ts';

export interface PruneComponents extends LockComponents {
  readonly marker: Marker;
  readonly key: ContentKey | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface Pruned {
  readonly removed: readonly Backup[];
  readonly kept: number;
  /** The number of kept backups that only a forced prune deletes. */
  readonly spared: number;
  /** Of the bundles that the kept backups need. */
  readonly bytes: number;
}

/**
 * Deletes old backups, and what only they need. It writes all that is new first, and deletes
 * manifests before indexes before bundles. So it may be killed at any time. Throws BackupError,
 * ObjectStoreError.
 */
export function prune(c: PruneComponents, keeping: Keeping, dryRun: boolean): Promise<Pruned> {
  return dryRun
    ? pruneWith(c, keeping, undefined)
    : Lock.holding(c, 'prune', (lock) => pruneWith(c, keeping, lock));
}

/** Without a lock, it only reads. */
async function pruneWith(c: PruneComponents, keeping: Keeping, lock: Lock | undefined): Promise<Pruned> {
  const { store } = c;
  const { force = false } = keeping;
  const catalog = new Catalog(store);
  const catalogued = await catalog.read();
  const backups = await allBackups(store, force);
  const nowMs = msOfInstant(c.timers.wallTime());
  const removed = new Retention(keeping, nowMs).removedOf(backups);
  const spared = new Retention({ ...keeping, force: true }, nowMs).removedOf(backups).size - removed.size;
  const kept = backups.filter((backup) => !removed.has(backup));
  const repository = await Repository.open(store, c.marker, c.key);
  const { index } = repository;
  const blocks = await provenBlocks(repository, { kept, removed, force }, c.signal).catch(
    async (error: unknown) => {
      if (lock !== undefined) await index.noteDamage();
      throw error;
    },
  );
  const needed = index.bundlesOf(blocks);
  const livePartMin = endsForeignBytes([...removed.keys()], kept) ? 1 : LIVE_PART_MIN;
  const isSparse = (bundle: Bundle): boolean =>
    listedBytes(bundle) < livePartMin * bundle.size && bundle.blocks.every(({ id }) => index.has(idOf(id)));
  const pruned = { removed: [...removed.keys()], kept: kept.length, spared };
  if (lock === undefined) {
    return {
      ...pruned,
      bytes: needed.reduce((sum, each) => sum + (isSparse(each) ? listedBytes(each) : each.size), 0),
    };
  }

  const stored = await listBundles(store);
  const bundles = await repacked(c, repository, needed.filter(isSparse)).then(
    (packed) => [...needed.filter((bundle) => !isSparse(bundle)), ...packed],
    async (error: unknown) => {
      if (!(error instanceof ObjectStoreError)) throw error;
      // The store may be full, so the sparse bundles stay until the next prune. The new index
      // gets the room of those that no index lists.
      await lock.delete((await listBundles(store)).filter((name) => !index.bundleNames.has(name)));
      return needed;
    },
  );
  await lock.confirm();
  const indexes = new Set([...(await index.write(bundles)), ...index.notesOfDamage]);
  const stays = new Set(bundles.map(({ name }) => name));
  await lock.delete(pruned.removed.map(({ id }) => receiptName(id)));
  await lock.delete(objectNames(pruned.removed));
  await lock.delete(
    objectNames(
      [],
      [...index.names, ...index.unreadable].filter((name) => !indexes.has(name)),
    ),
  );
  await lock.delete(stored.filter((name) => !stays.has(name)));
  await catalog.update(objectNames(kept, indexes), catalogued);
  return { ...pruned, bytes: bundles.reduce((sum, { size }) => sum + size, 0) };
}

/** Whether a directory loses its last backup with foreign bytes. Then no unused block may stay. */
function endsForeignBytes(removed: readonly Backup[], kept: readonly Backup[]): boolean {
  const staying = kept.filter(hasForeignBytes);
  return removed.some((gone) => hasForeignBytes(gone) && !staying.some((each) => isSameSource(each, gone)));
}

/** New bundles with the listed blocks of these. Each was read back. */
async function repacked(
  { store, random, signal }: PruneComponents,
  repository: Repository,
  sparse: readonly Bundle[],
): Promise<Bundle[]> {
  const bundles: Bundle[] = [];
  const writer = new BundleWriter({ store, random, onStored: async (bundle) => void bundles.push(bundle) });
  for (const bundle of sparse) {
    signal?.throwIfAborted();
    const bytes = await readObject(store, bundle.name);
    for (const { id, offset, size } of bundle.blocks) {
      const block = bytes && blockOfForm(idOf(id), bytes.subarray(offset, offset + size));
      if (block === undefined) throw new DamageError(`${bundle.name} is damaged, so nothing was deleted`);
      await writer.add(block.id, formOf(block));
    }
  }
  await writer.finish();
  for (const bundle of bundles) {
    signal?.throwIfAborted();
    if (await new DamageCheck(repository).isWhole(bundle)) continue;
    throw new BackupError(`the store does not give back ${bundle.name}, so nothing was deleted`);
  }
  return bundles;
}
