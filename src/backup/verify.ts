import { isDirectory } from '../base/posix.ts';
import { DamageError } from './backup-error.ts';
import { entriesBelow } from './browse.ts';
import { type CheckOptions, DamageCheck } from './damage.ts';
import { DAMAGE_LISTED_MAX } from './limits.ts';
import { type Backup, objectNames } from './manifests.ts';
import { addPath, noPaths, type PathList } from './path-list.ts';
import { reachOf } from './reach.ts';
import type { Repository } from './repository.ts';

export interface VerifyOptions {
  /** Only looks whether each bundle has its last byte. Pages are read anyway. */
  readonly fast: boolean;
  /** Also reads the indexed copies that these backups do not use. A later one may build on them. */
  readonly withUnused?: boolean;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress: (bytes: number, total: number) => void;
}

export interface Verified {
  readonly blocks: number;
  readonly bytes: number;
  readonly damagedBlocks: number;
  readonly damagedObjects: readonly string[];
  /** The number of further damaged bundles. */
  readonly unlistedObjects: number;
  /** Only the backups that lack something. A directory stands for all below it. */
  readonly affected: readonly (PathList & { readonly backup: Backup })[];
  /** An index is damaged, or lacks a block. */
  readonly needsRepair: boolean;
  /** The repository has a note of the damage, so the next backup sends these blocks again. */
  readonly isNoted: boolean;
}

/** Checks all that these backups need. Throws ObjectStoreError. */
export async function verify(
  repository: Repository,
  backups: readonly Backup[],
  options: VerifyOptions,
): Promise<Verified> {
  const { index } = repository;
  const { blocks, lostPages } = await reachOf(
    repository,
    backups.map(({ page }) => page),
    options.signal,
  );
  let total = 0;
  for await (const { size } of index.bundlesWith(blocks)) total += size;
  let bytes = 0;
  const onBundle: CheckOptions['onBundle'] = ({ size }) => {
    bytes += size;
    options.onProgress(Math.min(bytes, total), total);
  };
  const check = new DamageCheck(repository, { signal: options.signal, onBundle });
  const damaged = await lostPages.addAll(await (options.fast ? check.probe(blocks) : check.read(blocks)));
  if (options.withUnused === true && !options.fast) {
    await new DamageCheck(repository, { signal: options.signal }).readBundles(index.unusedBy(blocks));
  }
  const affected = [];
  for (const backup of damaged.size === 0 ? [] : backups) {
    affected.push({ backup, ...(await affectedOf(repository, backup)) });
  }
  const damagedObjects = objectNames([], index.unreadable);
  let unlistedObjects = 0;
  for await (const { name } of index.bundlesWith(damaged)) {
    if (damagedObjects.length < DAMAGE_LISTED_MAX) damagedObjects.push(name);
    else unlistedObjects++;
  }
  const unindexed = await index.withCopies(damaged, (count) => count === 0);
  return {
    blocks: blocks.size,
    bytes,
    damagedBlocks: damaged.size,
    damagedObjects,
    unlistedObjects,
    affected: affected.filter(({ count }) => count > 0),
    needsRepair: index.unreadable.length > 0 || unindexed.size > 0,
    isNoted: await index.noteDamage(),
  };
}

async function affectedOf(repository: Repository, backup: Backup): Promise<PathList> {
  const found = noPaths();
  const onDamage = (path: Uint8Array): void => addPath(found, path);
  const top = Buffer.from(backup.path.replace(/\/$/, ''));
  try {
    const root = { entry: await repository.rootOf(backup), path: top };
    for await (const { entry, path } of entriesBelow(repository, root, { recursive: true, onDamage })) {
      if (!isDirectory(entry.attr) && !(await repository.hasAllOf(entry))) onDamage(path);
    }
  } catch (error) {
    if (!(error instanceof DamageError)) throw error;
    onDamage(top);
  }
  return found;
}
