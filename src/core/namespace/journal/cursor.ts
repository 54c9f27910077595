import { fromBinary } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { ClusterRow } from '../../../gen/ringfs/v1/rows.ts';
import { identityOf } from '../identity.ts';
import { CLUSTER_KEY } from '../keys.ts';
import { rowHash } from '../row-hash.ts';

/** A place in the journal: after `count` events of the row `index`. With count 0: a moment. */
export interface Position {
  readonly index: number;
  readonly count: number;
}

export const CURSOR_LENGTH_MAX = 64;

const TAG_DIGITS = 8;
const CURSOR = /^([0-9a-f]{8})-([0-9a-f]{8})-([1-9]\d{0,15})-(0|[1-9]\d{0,5})$/;

const tagOf = (text: string): string =>
  (rowHash(CLUSTER_KEY, fromBinary(text)) % 16 ** TAG_DIGITS).toString(16).padStart(TAG_DIGITS, '0');

/** The refusal of a cursor. Its changes are lost, or were never there. */
export const badCursor = (code: 'EINVAL' | 'ESTALE', problem: string): FsError =>
  new FsError(code, `${problem}; read the files anew, and watch without a cursor`);

/**
 * Positions as text. A cursor also names the cluster and its epoch, because other histories use the
 * same log indexes.
 */
export class Cursors {
  readonly #cluster: string;
  readonly #epoch: string;

  constructor(cluster: ClusterRow) {
    this.#cluster = tagOf(identityOf(cluster));
    this.#epoch = tagOf(`${cluster.epoch?.index}/${cluster.epoch?.id}`);
  }

  format({ index, count }: Position): string {
    return `${this.#cluster}-${this.#epoch}-${index}-${count}`;
  }

  /** Throws FsError EINVAL, and ESTALE for a cursor of another epoch. */
  parse(cursor: string): Position {
    const [, cluster, epoch, index, count] = CURSOR.exec(cursor) ?? [];
    if (!Number.isSafeInteger(Number(index) + 1)) throw badCursor('EINVAL', 'this is no cursor');
    if (cluster !== this.#cluster) throw badCursor('EINVAL', 'the cursor is of another cluster');
    if (epoch !== this.#epoch) throw badCursor('ESTALE', 'the metadata was restored since this cursor');
    return { index: Number(index), count: Number(count) };
  }
}
