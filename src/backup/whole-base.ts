import type { Random } from '../base/random.ts';
import { BackupIndex } from '../gen/ringfs/v1/backup.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { INDEXES } from './block-index.ts';
import { DamageCheck } from './damage.ts';
import { doubtfulBlocks } from './doubtful.ts';
import { INDEXES_NAMED_MAX } from './limits.ts';
import { type Backup, indexesOf } from './manifests.ts';
import { putNamed } from './named-objects.ts';
import { reachOf } from './reach.ts';
import type { Repository } from './repository.ts';

/** A backup with more pages is walked only at a sign of damage. */
export const WALKED_PAGES_MAX = 1_024;
/** Only the last backup of each directory is ever asked for. */
const PROVEN_BACKUPS_MAX = 1_000;
/** On average; see PageWriter. */
const ENTRIES_PER_PAGE = 256;

const pagesOf = ({ sums }: Backup): number =>
  (sums?.directories ?? 0) + (sums?.files ?? 0) / ENTRIES_PER_PAGE;

/**
 * Takes missing bundles and damaged pages out of the index, so that their blocks are sent again.
 * Returns whether the last backup is still whole. Only then may its directories be taken over.
 * Throws ObjectStoreError.
 */
export async function isStillWhole(
  repository: Repository,
  last: Backup | undefined,
  {
    random,
    signal,
    suspects,
  }: {
    readonly random: Random;
    readonly signal: AbortSignal | undefined;
    readonly suspects: ReadonlySet<string>;
  },
): Promise<boolean> {
  const { index } = repository;
  const damaged = await new DamageCheck(repository, { signal }).probe(
    await doubtfulBlocks(repository, random, suspects),
  );
  const isWhole =
    last !== undefined &&
    ((damaged.size === 0 && pagesOf(last) > WALKED_PAGES_MAX && (await hasSameIndexes(repository, last))) ||
      (await hasAllBlocks(repository, last, signal)));
  await index.noteDamage();
  return isWhole;
}

/**
 * A prune replaces the indexes that the manifests name. So it notes that these backups are whole in
 * the new ones. Returns the name of that note, if one of them needs it. Throws ObjectStoreError.
 */
export async function writeProof(
  store: ObjectStore,
  whole: readonly Backup[],
  indexes: ReadonlySet<string>,
): Promise<string | undefined> {
  const backups = whole
    .filter((each) => pagesOf(each) > WALKED_PAGES_MAX)
    .slice(-PROVEN_BACKUPS_MAX)
    .map(({ id }) => id);
  if (backups.length === 0 || indexes.size > INDEXES_NAMED_MAX) return undefined;
  const object = { bundles: [], replaces: [], damaged: false, proof: { backups, indexes: [...indexes] } };
  return await putNamed(store, INDEXES, BackupIndex.encode(object).finish());
}

/** Each block of a backup had a good location in its indexes. Only a later note can revoke one. */
async function hasSameIndexes({ store, index }: Repository, backup: Backup): Promise<boolean> {
  const proof = index.proofs.find(({ backups }) => backups.includes(backup.id));
  const then = new Set(proof?.indexes ?? (await indexesOf(store, backup)));
  return (
    then.size > 0 &&
    [...then].every((name) => index.names.has(name)) &&
    [...index.notesOfDamage].every((name) => then.has(name))
  );
}

async function hasAllBlocks(
  repository: Repository,
  { page }: Backup,
  signal?: AbortSignal,
): Promise<boolean> {
  const { blocks, lostPages } = await reachOf(repository, [page], signal);
  return lostPages.size === 0 && (await repository.index.lacking(blocks)).size === 0;
}
