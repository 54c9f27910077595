import { concatBytes, EMPTY_BYTES, toHex } from '../../../base/bytes.ts';
import { BLOCK_ID_BYTES } from '../../../base/limits.ts';
import { isDirectory } from '../../../base/posix.ts';
import type { Attr, Chunk, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { endOf } from '../extents.ts';
import { blockIdOfHoldKey, PAST_TABLES } from '../history/keys.ts';
import { covers, lifetimeOf } from '../history/lifetime.ts';
import { momentAfter, snapshotOfMoment } from '../history/moments.ts';
import { listSnapshots, readHistory } from '../history/read.ts';
import { longestOf } from '../history/retention.ts';
import { SnapshotSearch } from '../history/snapshot-search.ts';
import { View } from '../history/view.ts';
import { blockKey, chunkRange, dentryRange, TABLE, tableRange } from '../keys.ts';
import { findAttrs, knownBlocks } from '../read.ts';
import { ATTR, BLOCK, CHUNK, DENTRY, MOMENT, RETENTIONS, SCHEDULE, SNAPSHOT } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { checkChunk } from './content.ts';
import type { CheckContext } from './finding.ts';
import { TAG, u32s } from './scratch.ts';
import { rowsOf } from './streams.ts';

/** Checks the rows of snapshots and of the past. */

/** Returns the number of rows of the past. Also writes to scratch which holds the blocks have. */
export async function checkPast(ctx: CheckContext): Promise<number> {
  const { source, writer, onFinding } = ctx;
  // `checkSnapshots` reports a row that cannot be read.
  const snapshots = await listSnapshots(source).catch(() => []);
  const search = new SnapshotSearch(source, snapshots);
  let count = 0;
  let checkedDirectory = 0;
  for (const table of PAST_TABLES) {
    for await (const [key, value] of source.scan(tableRange(table))) {
      count++;
      try {
        const lifetime = lifetimeOf(key, value);
        if (table === TABLE.hold) await noteHold(ctx, key);
        if (table !== TABLE.pastInode) continue;
        const snapshot = await search.find(lifetime, false);
        const attr = ATTR.decode(value);
        if (snapshot !== undefined) await checkVersion(ctx, snapshot, attr);
        // A directory can have a version for each second, and each check reads all its old entries.
        const moment =
          snapshot || checkedDirectory === attr.ino ? undefined : await momentAfter(source, lifetime.born);
        if (moment === undefined || !covers(lifetime, moment.index)) continue;
        if (isDirectory(attr)) checkedDirectory = attr.ino;
        // A moment may have gaps, as a snapshot may after a purge.
        await checkVersion(ctx, { ...snapshotOfMoment(moment), purged: true }, attr);
      } catch (error) {
        const why = error instanceof Error ? error.message : String(error);
        onFinding({ check: 'unreadable-row', detail: `row ${toHex(key)} cannot be checked: ${why}` });
      }
    }
  }
  await writer.flush();
  return count;
}

async function noteHold({ source, writer }: CheckContext, key: Uint8Array): Promise<void> {
  const id = blockIdOfHoldKey(key);
  const row = await source.get(blockKey(id));
  const byBlock = concatBytes([Uint8Array.of(TAG.hold), id, key.subarray(1, 9)]);
  await writer.put(byBlock, u32s(row === undefined ? 0 : BLOCK.decode(row).length));
}

/**
 * A copied inode has all its entries, or all its content. Inodes without a copy are those of the
 * present.
 */
async function checkVersion(
  { source, onFinding }: CheckContext,
  { name, moment, purged }: Snapshot,
  attr: Attr,
): Promise<void> {
  const { ino } = attr;
  const view = new View(source, moment);
  const report = (detail: string): void =>
    onFinding({
      check: 'snapshot',
      ino,
      detail: `in the ${name.startsWith('@') ? 'moment' : 'snapshot'} ${name}, ${detail}`,
    });
  if (isDirectory(attr)) {
    const { entries, gaps } = await countEntries(view, ino);
    if (entries !== attr.size) report(`the directory has ${entries} of its ${attr.size} entries`);
    if (gaps > 0 && purged !== true) report(`${gaps} entries of the directory lead to no inode`);
    return;
  }
  let bytes = 0;
  for await (const [, value] of view.scan(chunkRange(ino, 0))) {
    const chunk = CHUNK.decode(value);
    checkChunk(ino, chunk.index, chunk, onFinding);
    for (const extent of chunk.extents) bytes += endOf(extent) <= attr.size ? extent.length : 0;
    for (const block of await blocksNotKept(source, chunk)) {
      report(`the file needs the block ${block}, which is not kept`);
    }
  }
  if (bytes !== attr.allocatedBytes) report(`the file has ${bytes} of its ${attr.allocatedBytes} bytes`);
}

const ENTRIES_AT_ONCE = 1_000;

async function countEntries(
  view: View,
  ino: number,
): Promise<{ readonly entries: number; readonly gaps: number }> {
  const sums = { entries: 0, gaps: 0 };
  const inos: number[] = [];
  const count = async (): Promise<void> => {
    sums.entries += inos.length;
    sums.gaps += inos.length - (await findAttrs(view, inos.splice(0))).length;
  };
  for await (const [, value] of view.scan(dentryRange(ino, EMPTY_BYTES))) {
    if (inos.push(DENTRY.decode(value).ino) === ENTRIES_AT_ONCE) await count();
  }
  await count();
  return sums;
}

async function blocksNotKept(source: RowSource, { extents }: Chunk): Promise<Set<string>> {
  const ids = extents.map(({ blockId }) => blockId).filter(({ length }) => length === BLOCK_ID_BYTES);
  const known = await knownBlocks(source, ids);
  return new Set(ids.filter((_, at) => !known[at]).map(toHex));
}

/** Checks the directory of each snapshot, the moments, and the totals. */
export async function checkSnapshots(
  { source, onFinding }: CheckContext,
  found: { readonly pastRows: number; readonly heldBytes: number },
): Promise<void> {
  const totals = await readHistory(source);
  const sums = { ...found, snapshots: 0, schedules: 0, moments: 0, keepSeconds: 0 };
  for await (const { value } of rowsOf(source, TABLE.snapshot, SNAPSHOT, onFinding)) {
    const { name, moment, root: ino } = value;
    sums.snapshots++;
    const [root] = await findAttrs(new View(source, moment), [ino]).catch(() => []);
    if (root === undefined) {
      onFinding({ check: 'snapshot', ino, detail: `the snapshot ${name} lacks its directory` });
    }
    if (moment > totals.lastMoment) {
      onFinding({ check: 'snapshot', detail: `changes are not kept for the snapshot ${name}` });
    }
  }
  for await (const _ of rowsOf(source, TABLE.schedule, SCHEDULE, onFinding)) sums.schedules++;
  for await (const { value } of rowsOf(source, TABLE.retentions, RETENTIONS, onFinding)) {
    sums.keepSeconds = longestOf(value.retentions);
  }
  for await (const { value } of rowsOf(source, TABLE.moment, MOMENT, onFinding)) {
    sums.moments++;
    if (value.time !== undefined && value.index <= totals.lastMoment) continue;
    onFinding({
      check: 'snapshot',
      detail: `the moment @${value.index} has no time, or changes are not kept for it`,
    });
  }
  for (const what of Object.keys(sums) as (keyof typeof sums)[]) {
    if (totals[what] === sums[what]) continue;
    onFinding({
      check: 'counters',
      detail: `the total ${what} is ${totals[what]}, the rows come to ${sums[what]}`,
    });
  }
}
