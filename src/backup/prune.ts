import { filtered } from '../base/async.ts';
import { msOfInstant } from '../base/instant.ts';
import { blockOfForm, formOf } from '../content/block-form.ts';
import type { Bundle } from '../gen/ringfs/v1/backup.ts';
import { ObjectStoreError } from '../ports/object-store.ts';
import type { ContentKey } from '../ports/transport-keys.ts';
import { BackupError, DamageError } from './backup-error.ts';
import type { Bundles } from './block-index.ts';
import { listBundles } from './bundle-names.ts';
import { BundleWriter } from './bundle-writer.ts';
import { Catalog } from './catalog.ts';
import { DamageCheck } from './damage.ts';
import { LIVE_PART_MIN } from './limits.ts';
import { Listings, listedBytes } from './listings.ts';
import { Lock, type LockComponents } from './lock.ts';
import { type Backup, hasForeignBytes, isSameSource, objectNames } from './manifests.ts';
import type { Marker } from './marker.ts';
import { allBackups, provenBlocks } from './prune-proof.ts';
import { readObject } from './read-object.ts';
import { receiptName } from './receipts.ts';
import { idOf, Repository } from './repository.ts';
import { type Keeping, Retention } from './retention.ts';
import type { Scratch } from './scratch/scratch.ts';
import { Sweep } from './sweep.ts';
import { writeProof } from './whole-base.ts';

export interface PruneComponents extends LockComponents {
  readonly scratch: Scratch;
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
  const repository = await Repository.open(c, c.marker, c.key);
  const { index } = repository;
  const blocks = await provenBlocks(repository, { kept, removed, force }, c).catch(async (error: unknown) => {
    if (lock !== undefined) await index.noteDamage();
    throw error;
  });
  const livePartMin = endsForeignBytes([...removed.keys()], kept) ? 1 : LIVE_PART_MIN;
  const isSparse = (bundle: Bundle): boolean =>
    listedBytes(bundle) < livePartMin * bundle.size && bundle.blocks.every(({ id }) => index.has(idOf(id)));
  const pruned = { removed: [...removed.keys()], kept: kept.length, spared };
  if (lock === undefined) {
    let bytes = 0;
    for await (const each of index.bundlesWith(blocks)) {
      bytes += isSparse(each) ? listedBytes(each) : each.size;
    }
    return { ...pruned, bytes };
  }

  const sweep = await Sweep.begin(store, index);
  const sparse = filtered(index.bundlesWith(blocks), isSparse);
  const packed = await repacked(c, repository, sparse).catch(async (error: unknown) => {
    if (!(error instanceof ObjectStoreError)) throw error;
    // The store may be full, so the sparse bundles stay until the next prune. The new index
    // gets the room of those that no index lists.
    await lock.delete(
      filtered(listBundles(store), (name) => index.listings.numberOfBundle(name) === undefined),
    );
    return undefined;
  });
  async function* staying(): AsyncGenerator<Bundle, void> {
    for await (const bundle of index.bundlesWith(blocks)) {
      if (packed === undefined || !isSparse(bundle)) yield sweep.keep(bundle);
    }
    for await (const bundle of packed?.bundles(() => true) ?? []) yield sweep.keep(bundle);
  }
  await lock.confirm();
  const indexes = new Set([...(await index.write(staying())), ...index.notesOfDamage]);
  const proof = await writeProof(store, force ? [] : kept, indexes);
  if (proof !== undefined) indexes.add(proof);
  await lock.delete(pruned.removed.map(({ id }) => receiptName(id)));
  await lock.delete(objectNames(pruned.removed));
  await lock.delete(
    objectNames(
      [],
      [...index.names, ...index.unreadable].filter((name) => !indexes.has(name)),
    ),
  );
  await lock.delete(sweep.garbage());
  await catalog.update(objectNames(kept, indexes), catalogued);
  return { ...pruned, bytes: sweep.keptBytes };
}

/** Whether a directory loses its last backup with foreign bytes. Then no unused block may stay. */
function endsForeignBytes(removed: readonly Backup[], kept: readonly Backup[]): boolean {
  const staying = kept.filter(hasForeignBytes);
  return removed.some((gone) => hasForeignBytes(gone) && !staying.some((each) => isSameSource(each, gone)));
}

/** New bundles with the listed blocks of these. Each was read back. */
async function repacked(
  { store, scratch, random, signal }: PruneComponents,
  repository: Repository,
  sparse: Bundles,
): Promise<Listings> {
  const bundles = new Listings(scratch);
  const writer = new BundleWriter({
    store,
    random,
    onStored: async (bundle) => bundles.put(bundle, 'append'),
  });
  for await (const bundle of sparse) {
    signal?.throwIfAborted();
    const bytes = await readObject(store, bundle.name);
    for (const { id, offset, size } of bundle.blocks) {
      const block = bytes && blockOfForm(idOf(id), bytes.subarray(offset, offset + size));
      if (block === undefined) throw new DamageError(`${bundle.name} is damaged, so nothing was deleted`);
      await writer.add(block.id, formOf(block));
    }
  }
  await writer.finish();
  await bundles.settle();
  for await (const bundle of bundles.bundles(() => true)) {
    signal?.throwIfAborted();
    if (await new DamageCheck(repository).isWhole(bundle)) continue;
    throw new BackupError(`the store does not give back ${bundle.name}, so nothing was deleted`);
  }
  return bundles;
}
