import { equalBytes, toBinary } from '../../../base/bytes.ts';
import { isRegular, isSymlink } from '../../../base/posix.ts';
import type { Withdrawn } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, Extent, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { endOf, extentsIn, isSameExtent, sliceExtent } from '../extents.ts';
import { inodeKey, TABLE, xattrKey, xattrNamesKey } from '../keys.ts';
import { rowsOfInode } from '../purge/scans.ts';
import { ATTR, CHUNK, XATTR, XATTR_NAMES } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { liveKeyOf } from './keys.ts';
import { covers, lifetimeOf } from './lifetime.ts';
import { momentName } from './moments.ts';
import { readRow } from './read.ts';
import { sessionOf } from './snapshots.ts';
import { View } from './view.ts';

/** Finds the content of the past that the present no longer has. See `seesWithdrawn`. */

/**
 * Whether the cluster keeps this past without an administrator's order. The snapshot of a clone or
 * a backup counts, except for the session that copies it.
 */
export function isAutomatic(snapshot: Snapshot, session: number): boolean {
  return snapshot.name === momentName(snapshot.moment) || (sessionOf(snapshot) ?? session) !== session;
}

/** `old` is an inode as `moment` has it. Undefined: the present still has all of it. */
export async function withdrawnSince(
  source: RowSource,
  moment: number,
  old: Attr,
): Promise<Withdrawn | undefined> {
  const row = await readRow(source, inodeKey(old.ino), ATTR);
  const live = row?.nlink === 0 ? undefined : row;
  if (live?.version === old.version) return undefined;
  const content = await hasLostContent(source, moment, old, live);
  const xattrs = old.hasXattrs ? await lostXattrs(source, moment, old.ino, live !== undefined) : [];
  return content || xattrs.length > 0 ? { content, xattrs } : undefined;
}

async function hasLostContent(
  source: RowSource,
  moment: number,
  old: Attr,
  live: Attr | undefined,
): Promise<boolean> {
  if (isSymlink(old)) return live === undefined;
  if (!isRegular(old) || old.size === 0 || live?.dataVersion === old.dataVersion) return false;
  if (live === undefined || live.size < old.size) return true;
  // A chunk without a copy has not changed. An append leaves the old bytes where they were.
  for await (const [key, value] of rowsOfInode(source, TABLE.pastChunk, old.ino)) {
    if (!covers(lifetimeOf(key, value), moment)) continue;
    const now = (await readRow(source, liveKeyOf(key), CHUNK))?.extents ?? [];
    if (!CHUNK.decode(value).extents.every((extent) => isPartOf(extent, now))) return true;
  }
  return false;
}

/** It reads no block, so equal bytes in another block count as different. */
function isPartOf(old: Extent, extents: readonly Extent[]): boolean {
  let found = 0;
  for (const now of extentsIn(extents, old.offset, endOf(old))) {
    if (!isSameExtent(sliceExtent(old, now.offset, endOf(now)), now)) return false;
    found += now.length;
  }
  return found === old.length;
}

/** Other namespaces hold rights and labels, which the kernel needs, or are closed to users. */
async function lostXattrs(
  source: RowSource,
  moment: number,
  ino: number,
  exists: boolean,
): Promise<Uint8Array[]> {
  const view = new View(source, moment);
  const lost: Uint8Array[] = [];
  for (const name of (await readRow(view, xattrNamesKey(ino), XATTR_NAMES))?.names ?? []) {
    if (!toBinary(name).startsWith('user.')) continue;
    const now = exists ? await readRow(source, xattrKey(ino, name), XATTR) : undefined;
    const before = now && (await readRow(view, xattrKey(ino, name), XATTR));
    if (now === undefined || before === undefined || !equalBytes(now.value, before.value)) lost.push(name);
  }
  return lost;
}
