import { forEachLimited } from '../base/async.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { HASHED_NAME } from './catalog.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import { type Backup, MANIFESTS, type Manifests } from './manifests.ts';
import { readObject } from './read-object.ts';

/**
 * A receipt is written after its manifest, and deleted before it. So a receipt without a manifest
 * shows a loss, and never a killed run. The functions throw ObjectStoreError.
 */

export const receiptName = (id: string): string => `receipts/${id}`;

async function listReceipts(store: ObjectStore): Promise<Set<string>> {
  const ids = new Set<string>();
  for await (const name of store.list(receiptName(''))) {
    const id = HASHED_NAME.exec(name)?.[1];
    if (id !== undefined) ids.add(id);
  }
  return ids;
}

/** Backups of RingFS 0.2.0 and of killed runs get their receipts from a later run. */
export async function addReceipts(store: ObjectStore, backups: readonly Pick<Backup, 'id'>[]): Promise<void> {
  const present = await listReceipts(store);
  await forEachLimited(backups, BLOCKS_IN_FLIGHT_MAX, async ({ id }) => {
    if (!present.has(id)) await store.put(receiptName(id), new TextEncoder().encode(`${id}\n`));
  });
}

/** The ids of the backups that are gone, although no prune has deleted them. */
export async function missingBackups(
  store: ObjectStore,
  { backups }: Pick<Manifests, 'backups'>,
): Promise<string[]> {
  const ids = await listReceipts(store);
  for (const { id } of backups) ids.delete(id);
  const has = async (name: string): Promise<boolean> => (await readObject(store, name)) !== undefined;
  // A backup or a prune may have run since the listings, so both objects are read in this order.
  await forEachLimited([...ids], BLOCKS_IN_FLIGHT_MAX, async (id) => {
    if ((await has(`${MANIFESTS}/${id}`)) || !(await has(receiptName(id)))) ids.delete(id);
  });
  return [...ids];
}
