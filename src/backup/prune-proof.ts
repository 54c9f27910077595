import type { Random } from '../base/random.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import type { BlockSet } from './block-set.ts';
import { listBundles } from './bundle-names.ts';
import { DamageCheck } from './damage.ts';
import { doubtfulBlocks } from './doubtful.ts';
import { type Backup, MANIFESTS, readManifests, shortName } from './manifests.ts';
import { reachBeyond, reachOf } from './reach.ts';
import { missingBackups } from './receipts.ts';
import type { Repository } from './repository.ts';

/** What a prune must know before it deletes. The functions throw BackupError, ObjectStoreError. */

/** The successor of more backups is read whole, which saves a walk of each of their trees. */
const COMPARED_BACKUPS_MAX = 8;

/** All backups of a place, oldest first. Fails at any sign that one is not among them. */
export async function allBackups(store: ObjectStore, force: boolean): Promise<readonly Backup[]> {
  const { backups, unreadable, vanished } = await readManifests(store);
  if (unreadable.length > 0) {
    throw new BackupError(
      `the backup ${shortName(unreadable[0]!)} is damaged`,
      `to give it up, delete ${MANIFESTS}/${unreadable[0]} and run: ringfs backup repair`,
    );
  }
  if (force) return backups;
  if (vanished.length > 0) {
    throw new BackupError(
      `the store lists the backup ${shortName(vanished[0]!)} and does not give it, so nothing was deleted`,
      'try again later; to give it up, add --force',
    );
  }
  if (backups.length === 0 && (await hasBundles(store))) {
    throw new BackupError(
      'the store shows data and no backup, so nothing was deleted',
      'if no backup was ever finished, add --force',
    );
  }
  const [missing] = await missingBackups(store, { backups });
  if (missing === undefined) return backups;
  throw new BackupError(
    `the backup ${shortName(missing)} is missing, so nothing was deleted`,
    `put ${MANIFESTS}/${missing} back, or give it up with: ringfs backup repair`,
  );
}

async function hasBundles(store: ObjectStore): Promise<boolean> {
  for await (const _ of listBundles(store)) return true;
  return false;
}

export interface Plan {
  readonly kept: readonly Backup[];
  /** With the successor of each. */
  readonly removed: ReadonlyMap<Backup, Backup>;
  readonly force: boolean;
}

/**
 * Returns the blocks that must stay. Unless the plan is forced, it proves three things:
 *
 * - Each bundle that a kept backup needs is there, as far as `doubtfulBlocks` asks.
 * - If a removed backup is whole, so is its successor. All blocks in which they differ were read.
 * - If a block has several copies, the one that stays was read.
 */
export async function provenBlocks(
  repository: Repository,
  { kept, removed, force }: Plan,
  { random, signal }: { readonly random: Random; readonly signal?: AbortSignal | undefined },
): Promise<BlockSet> {
  const { index } = repository;
  const { blocks, lostPages } = await reachOf(
    repository,
    kept.map(({ page }) => page),
    signal,
  );
  const refusal = (hint: string): BackupError =>
    new BackupError(
      'a backup that would stay is damaged, so nothing was deleted',
      `run: ringfs backup verify; ${hint}`,
    );
  if (lostPages.size > 0 || (await index.withCopies(blocks, (count) => count === 0)).size > 0) {
    throw refusal('then repair it, or make a new backup and keep only whole ones');
  }
  const check = new DamageCheck(repository, { signal });
  const read = await index.withCopies(blocks, (count) => count > 1);
  if (!force) await read.addAll(await replacingBlocks(repository, removed, signal));
  const damaged = await check.read(read);
  if (force) return blocks;
  const probed = await (await doubtfulBlocks(repository, random)).filter((each) => blocks.numbers.has(each));
  const missing = await check.probe(await probed.addAll(await index.lacking(blocks)));
  if (damaged.size + missing.size === 0) return blocks;
  throw refusal('a new backup may heal it; to prune anyway, add --force');
}

/** At least the blocks of each successor that one of the backups which it replaces lacks. */
async function replacingBlocks(
  repository: Repository,
  removed: Plan['removed'],
  signal: AbortSignal | undefined,
): Promise<BlockSet> {
  const replacing = repository.index.newSet();
  for (const successor of new Set(removed.values())) {
    const replaced = [...removed.keys()].filter((backup) => removed.get(backup) === successor);
    if (replaced.length > COMPARED_BACKUPS_MAX) {
      await replacing.addAll((await reachOf(repository, [successor.page], signal)).blocks);
      continue;
    }
    for (const { page } of replaced) {
      await replacing.addAll(await reachBeyond(repository, successor.page, page, signal));
    }
  }
  return replacing;
}
