import { forEachLimited } from '../base/async.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../base/limits.ts';
import { blockOfForm, formOf } from '../content/block-form.ts';
import { hashBlock } from '../content/block-hash.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import { Catalog, HASHED_NAME } from './catalog.ts';
import { NAMED_IN_FLIGHT_MAX } from './limits.ts';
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
  /** Its hash. */
  readonly id: string;
  /** Undefined if it is damaged or absent. */
  readonly object: T | undefined;
  readonly isAbsent: boolean;
}

export async function readOneNamed<T>(
  store: ObjectStore,
  name: string,
  decode: (bytes: Uint8Array) => T,
): Promise<Named<T>> {
  return namedOf(name, await readObject(store, name), decode);
}

function namedOf<T>(name: string, form: Uint8Array | undefined, decode: (bytes: Uint8Array) => T): Named<T> {
  const id = HASHED_NAME.exec(name)![1] as BlockId;
  const block = form && blockOfForm(id, form);
  return { id, object: block && decoded(decode, block.data), isAbsent: form === undefined };
}

/**
 * All objects of a folder that the listing or the catalog has, in the order of their names. An
 * absent one comes only if the store has listed it.
 */
export async function* readNamed<T>(
  store: ObjectStore,
  folder: string,
  decode: (bytes: Uint8Array) => T,
): AsyncGenerator<Named<T>, void> {
  const listed = new Set<string>();
  for await (const name of store.list(`${folder}/`)) listed.add(name);
  const names = [...new Set([...listed, ...(await new Catalog(store).read())])]
    .filter((name) => HASHED_NAME.test(name) && name.startsWith(`${folder}/`))
    .sort();
  for (let at = 0; at < names.length; at += NAMED_IN_FLIGHT_MAX) {
    const part = names.slice(at, at + NAMED_IN_FLIGHT_MAX);
    const forms = new Map<string, Uint8Array | undefined>();
    await forEachLimited(part, part.length, async (name) => forms.set(name, await readObject(store, name)));
    for (const name of part) {
      if (forms.get(name) !== undefined || listed.has(name)) yield namedOf(name, forms.get(name), decode);
    }
  }
}

/** Undefined if the bytes are no such message. */
export function decoded<T>(decode: (bytes: Uint8Array) => T, bytes: Uint8Array): T | undefined {
  try {
    return decode(bytes);
  } catch {
    return undefined;
  }
}
