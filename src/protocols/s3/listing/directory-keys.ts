import { compareBytes, concatBytes } from '../../../base/bytes.ts';
import type { Ino } from '../../../base/ids.ts';
import { NAME_BYTES_MAX, READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import type { TreeMeta } from '../../../client/files/tree.ts';
import { listAll } from '../../../client/vfs/listing.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';

export const SLASH = 0x2f;
const SLASH_BYTES = Uint8Array.of(SLASH);

/** An entry of a directory as a part of keys. `key` ends with a slash for a directory. */
export interface KeyPart {
  readonly key: Uint8Array;
  readonly attr: Attr;
}

export const startsWith = (bytes: Uint8Array, prefix: Uint8Array): boolean =>
  bytes.length >= prefix.length && compareBytes(bytes.subarray(0, prefix.length), prefix) === 0;

/**
 * The files and subdirectories of a directory in the byte order of their keys. `from` is relative
 * to the directory: only entries that can have keys from there on are returned.
 *
 * The directory `a` has keys that begin with `a/`. They come after the file `a-b`, although the
 * name `a` comes before it. So a directory has to wait until the names that come before its keys
 * are through. All of those begin with its own name.
 */
export async function* directoryKeys(
  meta: Pick<TreeMeta, 'getattr' | 'lookup' | 'readdir'>,
  ino: Ino,
  from: Uint8Array,
  pageEntries: number,
  signal: AbortSignal | undefined,
): AsyncGenerator<KeyPart, void> {
  // Each waiting directory has a name that begins with the one before it, so the last comes first.
  const waiting: KeyPart[] = [];
  for await (const part of entriesFrom(meta, ino, from, pageEntries, signal)) {
    while (waiting.length > 0 && compareBytes(waiting.at(-1)!.key, part.key) <= 0) yield waiting.pop()!;
    if (part.key.at(-1) === SLASH) waiting.push(part);
    else yield part;
  }
  yield* waiting.reverse();
}

/** In the byte order of the names. */
async function* entriesFrom(
  meta: Pick<TreeMeta, 'getattr' | 'lookup' | 'readdir'>,
  ino: Ino,
  from: Uint8Array,
  pageEntries: number,
  signal: AbortSignal | undefined,
): AsyncGenerator<KeyPart, void> {
  const after = firstName(from);
  for (const name of namesBefore(after)) {
    const part = partOf(name, await meta.lookup(ino, name, signal));
    if (part !== undefined && reaches(part.key, from)) yield part;
  }
  const limit = Math.min(pageEntries, READDIR_ENTRIES_MAX);
  for await (const entries of listAll(meta, ino, { limit, after, withNewNames: true, signal })) {
    for (const { name, attr } of entries) {
      const part = partOf(name, attr);
      if (part !== undefined && reaches(part.key, from)) yield part;
    }
  }
}

/**
 * The greatest possible name that does not come after `from`. A position can have what no name has:
 * a zero byte, or too many bytes.
 */
function firstName(from: Uint8Array): Uint8Array {
  const end = from.findIndex((byte) => byte === SLASH || byte === 0);
  return from.subarray(0, Math.min(end < 0 ? from.length : end, NAME_BYTES_MAX));
}

/**
 * `name`, and the shorter names that begin it and whose keys come after it. Only these can be
 * missing in a list of the names after `name`.
 */
const namesBefore = (name: Uint8Array): Uint8Array[] =>
  Array.from({ length: name.length }, (_, i) => name.subarray(0, i + 1)).filter(
    ({ length }) => length === name.length || name[length]! < SLASH,
  );

/** Whether keys that begin with `key` can be equal to `from` or come after it. */
const reaches = (key: Uint8Array, from: Uint8Array): boolean =>
  compareBytes(key, from) >= 0 || (key.at(-1) === SLASH && startsWith(from, key));

function partOf(name: Uint8Array, attr: Attr | undefined): KeyPart | undefined {
  if (attr === undefined) return undefined;
  if (isDirectory(attr)) return { key: concatBytes([name, SLASH_BYTES]), attr };
  return isRegular(attr) ? { key: name, attr } : undefined;
}
