import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { type Instant, isBefore } from '../../../base/instant.ts';
import type { Moment, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import { momentKey } from '../keys.ts';
import { MOMENT } from '../rows.ts';
import type { RowSource } from '../types.ts';
import { readHistory, readRow } from './read.ts';

/** Reads of the moments of history. A moment can be read for as long as its row exists. */

const END = Number.MAX_SAFE_INTEGER;

export const readMoment = (source: RowSource, index: number): Promise<Moment | undefined> =>
  readRow(source, momentKey(index), MOMENT);

/** The oldest moments with an index in [from, to). */
export async function listMoments(
  source: RowSource,
  { from = 0, to = END, limit }: { readonly from?: number; readonly to?: number; readonly limit: number },
): Promise<Moment[]> {
  const moments: Moment[] = [];
  for await (const [, value] of source.scan({ gte: momentKey(from), lt: momentKey(to), limit })) {
    moments.push(MOMENT.decode(value));
  }
  return moments;
}

/** The first moment that has the command at `index`. With 0: the oldest moment. */
export const momentAfter = async (source: RowSource, index: number): Promise<Moment | undefined> =>
  (await listMoments(source, { from: index + 1, limit: 1 }))[0];

/** The last moment that lacks the command at `index`. */
export async function momentBefore(source: RowSource, index: number): Promise<Moment | undefined> {
  const range = { gte: momentKey(0), lt: momentKey(index), limit: 1, reverse: true };
  for await (const [, value] of source.scan(range)) return MOMENT.decode(value);
  return undefined;
}

/** The moment that shows the tree at `time`. Undefined: the time is before all ordered moments. */
export async function momentAt(source: RowSource, time: Instant): Promise<Moment | undefined> {
  const { orderedFrom } = await readHistory(source);
  return await lastMomentThat(source, orderedFrom, (moment) => !isBefore(time, moment.time!));
}

/** A binary search from the index `from` on. Once `holds` is false, it must stay so. */
export async function lastMomentThat(
  source: RowSource,
  from: number,
  holds: (moment: Moment) => boolean,
): Promise<Moment | undefined> {
  const newest = await momentBefore(source, END);
  if (newest === undefined || holds(newest)) return newest;
  let found: Moment | undefined;
  for (let low = from, high = newest.index; low < high; ) {
    const middle = low + Math.floor((high - low) / 2);
    const [moment] = await listMoments(source, { from: middle, to: high, limit: 1 });
    if (moment !== undefined && holds(moment)) {
      found = moment;
      low = moment.index + 1;
    } else high = middle;
  }
  return found;
}

/** Clients read a moment as a snapshot of the whole tree. No real snapshot can have its name. */
export const snapshotOfMoment = ({ index, time }: Moment): Snapshot => ({
  name: momentName(index),
  root: ROOT_INO,
  path: '/',
  moment: index,
  time,
  request: EMPTY_BYTES,
  schedule: '',
  silentClients: [],
});

export const momentName = (index: number): string => `@${index}`;
