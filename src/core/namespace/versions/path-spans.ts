import { S_IFDIR } from '../../../base/posix.ts';
import { copyKey, diedOfCopyKey } from '../history/keys.ts';
import { bornOfBytes } from '../history/lifetime.ts';
import { dentryKey } from '../keys.ts';
import { DENTRY } from '../rows.ts';
import type { RowSource } from '../types.ts';

/** The `died` of what is still there. */
export const END = Number.MAX_SAFE_INTEGER;

/** The time between two log indexes. */
export interface Period {
  readonly born: number;
  readonly died: number;
}

/** A path has led to this inode. */
export interface PathSpan extends Period {
  readonly ino: number;
  readonly type: number;
}

/** The values that a row had in a period, newest first. Their periods are cut to that one. */
export async function* valuesOf(
  source: RowSource,
  key: Uint8Array,
  { born: from, died: to }: Period,
): AsyncIterableIterator<Period & { readonly value: Uint8Array }> {
  // The live row is read first. If it changes meanwhile, it comes again as a copy.
  let newerBorn = to;
  for await (const [value, died] of rowsOf(source, key, from, to)) {
    const born = Math.max(from, bornOfBytes(key, value));
    if (born >= newerBorn) continue;
    yield { value, born, died: Math.min(died, to) };
    newerBorn = born;
  }
}

async function* rowsOf(
  source: RowSource,
  key: Uint8Array,
  from: number,
  to: number,
): AsyncIterableIterator<readonly [value: Uint8Array, died: number]> {
  const live = await source.get(key);
  if (live !== undefined) yield [live, END];
  const later = { gte: copyKey(key, to), lt: copyKey(key, END), limit: 1 };
  const within = { gte: copyKey(key, from + 1), lt: copyKey(key, to), reverse: true };
  for (const range of to === END ? [within] : [later, within]) {
    for await (const [copy, value] of source.scan(range)) yield [value, diedOfCopyKey(copy)];
  }
}

/** The inodes to which the names have led from `root` before a log index, newest first. */
export async function* spansOf(
  source: RowSource,
  root: number,
  names: readonly Uint8Array[],
  before = END,
): AsyncIterableIterator<PathSpan> {
  const name = names.at(-1);
  if (name === undefined) {
    yield { ino: root, type: S_IFDIR, born: 0, died: before };
    return;
  }
  for await (const parent of spansOf(source, root, names.slice(0, -1), before)) {
    if (parent.type !== S_IFDIR) continue;
    for await (const { value, born, died } of valuesOf(source, dentryKey(parent.ino, name), parent)) {
      const { ino, type } = DENTRY.decode(value);
      yield { ino, type, born, died };
    }
  }
}
