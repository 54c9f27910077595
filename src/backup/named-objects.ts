import { forEachLimited } from '../base/async.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../base/limits.ts';
import { blockOfForm, formOf } from '../content/block-form.ts';
import { hashBlock } from '../content/block-hash.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';

/** Objects whose name is the hash of their content. All functions throw ObjectStoreError. */

const NAME = /^[a-z]+\/([0-9a-f]{64})$/;

/** Returns the hash. Throws BackupError if the object could not be read again. */
export async function putNamed(store: ObjectStore, folder: string, bytes: Uint8Array): Promise<string> {
  if (bytes.length > BLOCK_SIZE_BYTES_MAX) {
    throw new BackupError(`an object in ${folder}/ would be too large`, 'run: ringfs backup prune');
  }
  const block = hashBlock(bytes);
  await store.put(`${folder}/${block.id}`, formOf(block));
  return block.id;
}

/** By their hashes. Undefined for a damaged one. */
export async function readNamed<T>(
  store: ObjectStore,
  folder: string,
  decode: (bytes: Uint8Array) => T,
): Promise<Map<string, T | undefined>> {
  const ids: BlockId[] = [];
  for await (const name of store.list(`${folder}/`)) {
    const [, id] = NAME.exec(name) ?? [];
    if (id !== undefined) ids.push(id as BlockId);
  }
  const found = new Map<string, T | undefined>();
  await forEachLimited(ids, BLOCKS_IN_FLIGHT_MAX, async (id) => {
    const form = await store.get(`${folder}/${id}`);
    const block = form && blockOfForm(id, form);
    if (form !== undefined) found.set(id, block && decoded(decode, block.data));
  });
  return found;
}

/** Undefined if the bytes are no such message. */
export function decoded<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | undefined {
  try {
    return decode(bytes);
  } catch {
    return undefined;
  }
}
