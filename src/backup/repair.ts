import { INDEXES } from './block-index.ts';
import { DamageCheck } from './damage.ts';
import { Lock } from './lock.ts';
import { readManifests } from './manifests.ts';
import type { PruneComponents } from './prune.ts';
import { reachOf } from './reach.ts';
import { missingBackups, receiptName } from './receipts.ts';
import { Repository } from './repository.ts';

export interface Repaired {
  /** Blocks of backups that were found in bundles where no index had them. */
  readonly foundBlocks: number;
  /** The names of the damaged indexes. */
  readonly removedIndexes: readonly string[];
  /** Blocks of backups that no bundle has. */
  readonly lostBlocks: number;
  /** The ids of damaged manifests, which cannot be rebuilt. */
  readonly lostBackups: readonly string[];
  /** The ids of missing manifests. They are not reported again. */
  readonly forgottenBackups: readonly string[];
}

/**
 * Rebuilds lost and damaged indexes from the bundles. It deletes only indexes that cannot be read,
 * and the receipts of missing backups. Throws BackupError, ObjectStoreError.
 */
export function repair(c: PruneComponents, dryRun: boolean): Promise<Repaired> {
  const { store, signal } = c;
  const run = async (lock?: Lock): Promise<Repaired> => {
    const { backups, unreadable } = await readManifests(store);
    const repository = await Repository.open(c, c.marker, c.key);
    const { index } = repository;
    const scanned = await index.scan(signal);
    const { blocks } = await reachOf(
      repository,
      backups.map(({ page }) => page),
      signal,
    );
    const lost = await new DamageCheck(repository, { signal }).probe(blocks);
    const found = await scanned.filter((each) => blocks.numbers.has(each));
    const removedIndexes = index.unreadable.map((name) => `${INDEXES}/${name}`);
    const forgottenBackups = await missingBackups(store, { backups });
    if (lock !== undefined) {
      await lock.confirm();
      await index.noteDamage();
      if (found.size > 0) await index.write(index.bundlesWith(found));
      // A rebuilt index may have the name of the damaged one.
      await lock.delete(removedIndexes.filter((_, at) => !index.names.has(index.unreadable[at]!)));
      await lock.delete(forgottenBackups.map(receiptName));
    }
    return {
      foundBlocks: found.size,
      removedIndexes,
      lostBlocks: lost.size,
      lostBackups: unreadable,
      forgottenBackups,
    };
  };
  return dryRun ? run() : Lock.holding(c, 'prune', run);
}
