import { filtered } from '../base/async.ts';
import { isDirectory } from '../base/posix.ts';
import type { Bundle } from '../gen/ringfs/v1/backup.ts';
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
  /** Reads only one of `parts` shares of the bundles, from 1 on. Known damage counts too. */
  readonly part?: { readonly number: number; readonly parts: number } | undefined;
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

/** The name of a bundle ends with random digits. */
const partOf = (name: string, parts: number): number => 1 + (Number.parseInt(name.slice(-8), 16) % parts);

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
  const { part } = options;
  const isRead = ({ name }: Bundle): boolean =>
    part === undefined || partOf(name, part.parts) === part.number;
  let [total, listed] = [0, 0];
  for await (const bundle of filtered(index.bundlesWith(blocks), isRead)) {
    total += bundle.size;
    listed += bundle.blocks.length;
  }
  let bytes = 0;
  const onBundle: CheckOptions['onBundle'] = ({ size }) => {
    bytes += size;
    options.onProgress(Math.min(bytes, total), total);
  };
  const check = new DamageCheck(repository, { signal: options.signal, onBundle });
  if (part !== undefined) await check.readBundles(filtered(index.bundlesWith(blocks), isRead));
  const lacking = part ? index.lacking(blocks) : options.fast ? check.probe(blocks) : check.read(blocks);
  const damaged = await lostPages.addAll(await lacking);
  if (options.withUnused === true && !options.fast) {
    const unused = filtered(index.unusedBy(blocks), isRead);
    await new DamageCheck(repository, { signal: options.signal }).readBundles(unused);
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
    blocks: part === undefined ? blocks.size : listed,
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
