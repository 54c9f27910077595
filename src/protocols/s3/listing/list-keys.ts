import { compareBytes, concatBytes, EMPTY_BYTES } from '../../../base/bytes.ts';
import { unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { NAME_BYTES_MAX } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import { resolveBelow } from '../../../client/files/resolve.ts';
import type { TreeMeta } from '../../../client/files/tree.ts';
import { isDots, splitNames } from '../../../client/files/tree-path.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { isFolderObject } from '../objects/directories.ts';
import { ifRemoved } from '../objects/removed.ts';
import { directoryKeys, type KeyPart, SLASH, startsWith } from './directory-keys.ts';

export interface KeyQuery {
  readonly prefix: Uint8Array;
  /** Keys with the same text up to the first delimiter after the prefix are one item. */
  readonly delimiter: Uint8Array;
  /** The smallest key that may be listed. */
  readonly from: Uint8Array;
  /** Keys and common prefixes together. */
  readonly itemsMax: number;
}

/** An object, or a common prefix, which has no attributes. */
export interface ListedItem {
  readonly key: Uint8Array;
  readonly attr: Attr | undefined;
}

export interface KeyPage {
  readonly items: readonly ListedItem[];
  /** `from` of the next page. Undefined at the end. */
  readonly next: Uint8Array | undefined;
}

/** The smallest key after `key`. No key has a zero byte. */
export const keyAfter = (key: Uint8Array): Uint8Array => concatBytes([key, Uint8Array.of(0)]);

/** The smallest position after all keys that begin with `prefix`, which is not empty. */
function afterPrefix(prefix: Uint8Array): Uint8Array {
  // `slice` of a Buffer would not copy.
  const next = Uint8Array.from(prefix.subarray(0, prefix.findLastIndex((byte) => byte < 0xff) + 1));
  next[next.length - 1]! += 1;
  return next;
}

/** Up to the first delimiter after the prefix. Undefined if there is none. */
export function commonPrefix(
  key: Uint8Array,
  { prefix, delimiter }: Pick<KeyQuery, 'prefix' | 'delimiter'>,
): Uint8Array | undefined {
  if (delimiter.length === 0 || !startsWith(key, prefix)) return undefined;
  const at = Buffer.from(key.buffer, key.byteOffset, key.length).indexOf(delimiter, prefix.length);
  return at < 0 ? undefined : key.slice(0, at + delimiter.length);
}

const groupsDirectories = ({ delimiter }: KeyQuery): boolean =>
  delimiter.length === 1 && delimiter[0] === SLASH;

/**
 * A page of the keys of a bucket, in byte order. Reads only the directories that have keys of this
 * page, and in them only entries from its start on.
 */
export async function listKeys(
  meta: TreeMeta,
  bucket: Attr,
  query: KeyQuery,
  signal?: AbortSignal,
): Promise<KeyPage> {
  const { prefix, itemsMax } = query;
  const items: ListedItem[] = [];
  const group = commonPrefix(query.from, query);
  const start = group === undefined ? query.from : afterPrefix(group);
  let position: Uint8Array | undefined = compareBytes(start, prefix) < 0 ? prefix : start;
  while (position !== undefined) {
    const from: Uint8Array = position;
    position = undefined;
    for await (const { key, attr } of keysFrom(meta, bucket, query, from, signal)) {
      if (!startsWith(key, prefix)) break;
      const last = items.at(-1);
      if (items.length === itemsMax) {
        return {
          items,
          next: last && (last.attr === undefined ? afterPrefix(last.key) : keyAfter(last.key)),
        };
      }
      const common = commonPrefix(key, query);
      items.push(common === undefined ? { key, attr } : { key: common, attr: undefined });
      // With a slash as delimiter, a directory is one key. Others are passed by starting again.
      if (common !== undefined && !groupsDirectories(query)) {
        position = afterPrefix(common);
        break;
      }
    }
  }
  return { items, next: undefined };
}

/**
 * The keys from `from` on. If the delimiter is a slash, a directory is one key, whatever it has.
 * Otherwise it is a key only if it is empty, or was uploaded as an object.
 */
async function* keysFrom(
  meta: TreeMeta,
  bucket: Attr,
  query: KeyQuery,
  from: Uint8Array,
  signal: AbortSignal | undefined,
): AsyncGenerator<KeyPart, void> {
  const { prefix, itemsMax } = query;
  const base = prefix.slice(0, prefix.lastIndexOf(SLASH) + 1);
  const top = startsWith(from, base) ? await directoryAt(meta, bucket, base, signal) : undefined;
  if (top === undefined) return;
  const open = (key: Uint8Array, attr: Attr): KeyPart & { parts: AsyncGenerator<KeyPart, void> } => {
    const inside = startsWith(from, key) ? from.subarray(key.length) : EMPTY_BYTES;
    return { key, attr, parts: directoryKeys(meta, attr.ino as Ino, inside, itemsMax + 1, signal) };
  };
  const isKey = async (key: Uint8Array, attr: Attr): Promise<boolean> =>
    compareBytes(key, from) >= 0 && (await isFolderObject(meta, attr, signal));
  if (base.length > 0 && (await isKey(base, top))) yield { key: base, attr: top };
  const stack = [open(base, top)];
  for (let last = stack.at(-1); last !== undefined; last = stack.at(-1)) {
    const part = last.parts.next().catch(ifRemoved({ done: true }));
    const next = await (stack.length === 1 ? part : part.catch(unless('EACCES')));
    if (next === undefined || next.done === true) {
      stack.pop();
      // As with find(1), a closed directory shows without its entries.
      const isNew =
        next === undefined && compareBytes(last.key, from) >= 0 && !(await isKey(last.key, last.attr));
      if (isNew) yield { key: last.key, attr: last.attr };
      continue;
    }
    const { attr } = next.value;
    const key = concatBytes([last.key, next.value.key]);
    if (isDirectory(attr) && attr.size > 0 && !groupsDirectories(query)) {
      if (await isKey(key, attr)) yield { key, attr };
      stack.push(open(key, attr));
    } else if (isDirectory(attr) && attr.size === 0 ? await isKey(key, attr) : compareBytes(key, from) >= 0) {
      yield { key, attr };
    }
  }
}

/** The directory whose keys begin with `base`, which is empty or ends with a slash. */
async function directoryAt(
  meta: TreeMeta,
  bucket: Attr,
  base: Uint8Array,
  signal: AbortSignal | undefined,
): Promise<Attr | undefined> {
  const names = splitNames(base);
  const lengths = names.reduce((sum, { length }) => sum + length + 1, 0);
  const possible = names.every(
    (name) => name.length <= NAME_BYTES_MAX && !name.includes(0) && !isDots(name, 1) && !isDots(name, 2),
  );
  if (!possible || lengths !== base.length) return undefined;
  const found = await resolveBelow(meta, bucket, names, signal).catch(unless('ENOENT', 'ENOTDIR', 'ESTALE'));
  return found?.attr !== undefined && isDirectory(found.attr) ? found.attr : undefined;
}
