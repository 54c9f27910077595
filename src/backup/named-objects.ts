import { forEachLimited } from '../base/async.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../base/limits.ts';
import { blockOfForm, formOf } from '../content/block-form.ts';
import { hashBlock } from '../content/block-hash.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import { Catalog, HASHED_NAME } from './catalog.ts';
import { BLOCKS_IN_FLIGHT_MAX } from './limits.ts';
import { readObject } from './read-object.ts';

/** Objects whose name is the hash of their content. All functions throw ObjectStoreError. */

/** Returns the hash. Throws BackupError if the object could not be read again. */
export async function putNamed(store: ObjectStore, folder: string, bytes: Uint8Array): Promise<string> {
  if (bytes.length > BLOCK_SIZE_BYTES_MAX) {
    throw new BackupError(`an object in ${folder}/ would be too large`, 'run: ringfs backup prune');
  }
  const block = hashBlock(bytes);
  const name = `${folder}/${block.id}`;
  await new Catalog(store).update([name]);
  await store.put(name, formOf(block));
  const stored = await readObject(store, name);
  if (stored === undefined || blockOfForm(block.id, stored) === undefined) {
    throw new BackupError(`the store does not give back ${name}, which was just written`);
  }
  return block.id;
}

export interface Named<T> {
  /** By their hashes. Undefined for a damaged one. */
  readonly found: Map<string, T | undefined>;
  /** The hashes of objects that the store has listed, and then called absent. */
  readonly vanished: string[];
}

/** All objects of a folder that the listing or the catalog has. */
export async function readNamed<T>(
  store: ObjectStore,
  folder: string,
  decode: (bytes: Uint8Array) => T,
): Promise<Named<T>> {
  const listed = new Set<string>();
  for await (const name of store.list(`${folder}/`)) listed.add(name);
  const names = [...new Set([...listed, ...(await new Catalog(store).read())])];
  const named: Named<T> = { found: new Map(), vanished: [] };
  await forEachLimited(names, BLOCKS_IN_FLIGHT_MAX, async (name) => {
    const id = HASHED_NAME.exec(name)?.[1] as BlockId | undefined;
    if (id === undefined || !name.startsWith(`${folder}/`)) return;
    const form = await readObject(store, name);
    const block = form && blockOfForm(id, form);
    if (form !== undefined) named.found.set(id, block && decoded(decode, block.data));
    else if (listed.has(name)) named.vanished.push(id);
  });
  return named;
}

/** Undefined if the bytes are no such message. */
export function decoded<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | undefined {
  try {
    return decode(bytes);
  } catch {
    return undefined;
  }
}
