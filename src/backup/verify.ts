import { forEachLimited } from '../base/async.ts';
import { fromHex } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { pathBelow } from '../base/path-bytes.ts';
import { blockOfForm } from '../content/block-form.ts';
import type { Bundle } from '../gen/ringfs/v1/backup.ts';
import { ObjectStoreError } from '../ports/object-store.ts';
import { DamageError } from './backup-error.ts';
import { BUNDLE_BLOCKS_MAX, BUNDLES_IN_FLIGHT_MAX } from './limits.ts';
import type { Backup } from './manifests.ts';
import { reachOf } from './reach.ts';
import { type Entry, idOf, type Repository } from './repository.ts';

/** Of each backup. */
const PATHS_LISTED_MAX = 100;

export interface VerifyOptions {
  /** Only looks whether each bundle has its last byte. Pages are read anyway. */
  readonly fast: boolean;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress: (bytes: number, total: number) => void;
}

export interface Verified {
  readonly blocks: number;
  readonly bytes: number;
  readonly damagedBlocks: number;
  readonly damagedObjects: readonly string[];
  /** Only the backups that lack something. A directory stands for all below it. */
  readonly affected: readonly {
    readonly backup: Backup;
    readonly count: number;
    readonly paths: readonly string[];
  }[];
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
  const damaged = new Set([...lostPages, ...[...blocks].filter((id) => index.find(id) === undefined)]);
  const bundles = index.bundlesOf(blocks);
  const total = bundles.reduce((sum, { size }) => sum + size, 0);
  let bytes = 0;
  await forEachLimited(bundles, BUNDLES_IN_FLIGHT_MAX, async (bundle) => {
    options.signal?.throwIfAborted();
    for (const id of await damagedIn(repository, bundle, options.fast)) damaged.add(id);
    bytes += bundle.size;
    options.onProgress(bytes, total);
  });
  const affected = [];
  for (const backup of damaged.size === 0 ? [] : backups) {
    affected.push({ backup, ...(await affectedOf(repository, backup, damaged)) });
  }
  const fresh = [
    ...index.bundlesOf([...damaged].filter((id) => index.has(id))),
    ...withoutBundle([...damaged].filter((id) => index.find(id) === undefined)),
  ];
  const isNoted =
    fresh.length === 0 ||
    (await index.write(fresh, { damaged: true }).then(Boolean, (error: unknown) => {
      // The store may be read-only.
      if (error instanceof ObjectStoreError) return false;
      throw error;
    }));
  return {
    blocks: blocks.size,
    bytes,
    damagedBlocks: damaged.size,
    damagedObjects: index.bundlesOf(damaged).map(({ name }) => name),
    affected: affected.filter(({ count }) => count > 0),
    isNoted,
  };
}

/**
 * For a note of blocks that no index has. Some of them are enough: any new note makes the next
 * backup look at all files. They are sorted, so that the same damage gives the same note.
 */
function withoutBundle(ids: readonly BlockId[]): Bundle[] {
  const some = ids.toSorted().slice(0, BUNDLE_BLOCKS_MAX);
  const blocks = some.map((id) => ({ id: fromHex(id), offset: 0, size: 0 }));
  return blocks.length === 0 ? [] : [{ name: '', size: 0, blocks }];
}

async function damagedIn(
  { store, index }: Repository,
  { name, size, blocks }: Bundle,
  fast: boolean,
): Promise<BlockId[]> {
  const ids = blocks.map(({ id }) => idOf(id));
  if (
    fast &&
    (await store.get(name, { offset: size - 1, length: 1 }))?.length === 1 &&
    ids.every((id) => index.has(id))
  ) {
    return [];
  }
  const bytes = await store.get(name);
  return ids.filter((id, at) => {
    const { offset, size: length } = blocks[at]!;
    return bytes === undefined || blockOfForm(id, bytes.subarray(offset, offset + length)) === undefined;
  });
}

async function affectedOf(
  repository: Repository,
  backup: Backup,
  damaged: ReadonlySet<BlockId>,
): Promise<{ count: number; paths: string[] }> {
  const found = { count: 0, paths: [] as string[] };
  const visit = async (read: () => Promise<Entry>, path: Uint8Array): Promise<void> => {
    let isAffected = false;
    try {
      for await (const { entries, extents } of repository.pagesOf(await read())) {
        isAffected ||= extents.some(({ blockId }) => damaged.has(idOf(blockId)));
        for (const entry of entries) await visit(async () => entry as Entry, pathBelow(path, entry.name));
      }
    } catch (error) {
      if (!(error instanceof DamageError)) throw error;
      isAffected = true;
    }
    if (isAffected && found.count++ < PATHS_LISTED_MAX) found.paths.push(Buffer.from(path).toString() || '/');
  };
  await visit(() => repository.rootOf(backup), Buffer.from(backup.path.replace(/\/$/, '')));
  return found;
}
