import { defined } from '../../../base/assert.ts';
import type { MovePack, NotePurge } from '../../../gen/ringfs/v1/namespace.ts';
import { addHold, applyBlockDelta } from '../blocks.ts';
import { addToCounters } from '../counters.ts';
import { changeHistory } from '../history/totals.ts';
import { blockKey, inodeKey, numberOfKey, snapshotKey, TABLE } from '../keys.ts';
import { done, refused } from '../outcome.ts';
import { movedExtents, packRefusal } from '../repack.ts';
import { ATTR, BLOCK, CHUNK, SNAPSHOT } from '../rows.ts';
import type { ApplyOutcome, Rows } from '../types.ts';

/** The commands of a purge. docs/internals/past.md explains them. */

/** Notes that a snapshot may have gaps. A later snapshot of the same name stays as it is. */
export function notePurge(rows: Rows, index: number, { name, moment }: NotePurge): ApplyOutcome {
  const snapshot = rows.read(snapshotKey(name), SNAPSHOT);
  if (snapshot?.moment !== moment || snapshot.purged === true) return done(index, 0, true);
  rows.write(snapshotKey(name), SNAPSHOT, { ...snapshot, purged: true });
  changeHistory(rows, index, {});
  return done(index);
}

/**
 * Makes chunks of the present and of the past refer to a new pack. The value is their number.
 *
 * Unlike `repack` it copies no row, because a copy would keep the old pack. The bytes stay the
 * same, so each row goes on covering its moments.
 */
export function movePack(rows: Rows, index: number, command: MovePack): ApplyOutcome {
  const { keys, ranges } = command;
  if (!keys.every(([table]) => table === TABLE.chunk || table === TABLE.pastChunk)) {
    return refused(index, 'EINVAL', 'not a chunk');
  }
  const refusal = packRefusal(rows, index, command, ranges);
  if (refusal !== undefined) return refusal;
  // A copy, because a view would keep the memory of the whole command.
  const pack = { blockId: command.blockId.slice(), blockLength: command.blockLength };
  const repacked = new Set<number>();
  let [count, blockBytes] = [0, 0];
  for (const key of keys) {
    const chunk = rows.read(key, CHUNK);
    const { extents, delta } = movedExtents(chunk?.extents ?? [], ranges, pack);
    if (chunk === undefined || delta.blocks.size === 0) continue;
    const ino = numberOfKey(key);
    rows.write(key.slice(), CHUNK, { ...chunk, extents });
    count++;
    if (key[0] === TABLE.pastChunk) {
      blockBytes += addHold(rows, index, ino, pack.blockId, pack.blockLength);
      continue;
    }
    // Copies of this chunk may rely on its reference to the old pack.
    const old = (rows.read(inodeKey(ino), ATTR)?.kept ?? 0) > 0 ? [...delta.blocks.values()] : [];
    for (const { id, length, refs } of old) if (refs < 0) addHold(rows, index, ino, id, length);
    blockBytes += applyBlockDelta(rows, index, ino, delta);
    repacked.add(ino);
  }
  if (count === 0) return done(index);
  // All moments may depend on the new pack, so a file that gives it up must hold it.
  const row = defined(rows.read(blockKey(pack.blockId), BLOCK), 'the row of the new pack');
  rows.write(blockKey(pack.blockId), BLOCK, { ...row, born: undefined });
  addToCounters(rows, index, { blockBytes });
  return { ...done(index, count), repacked: [...repacked] };
}
