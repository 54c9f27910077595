import { COMMAND_BYTES_MAX } from '../../base/limits.ts';
import { encode } from '../../core/encode.ts';
import { extentsSentBy } from '../../core/namespace/operations.ts';
import { isCostly } from '../../core/rules/commit.ts';
import { COSTLY_OPS_PER_COMMIT_MAX, EXTENTS_PER_COMMIT_MAX } from '../../core/rules/limits.ts';
import { Op } from '../../gen/ringfs/v1/namespace.ts';

/** Nothing else is applied during a commit, so this is well below what a commit may have. */
const OPS_MAX = 384;
const BYTES_MAX = COMMAND_BYTES_MAX / 2;

/** What operations take of a commit. */
export interface CommitSize {
  readonly ops: number;
  readonly bytes: number;
  readonly extents: number;
  readonly costly: number;
}

export const EMPTY_COMMIT: CommitSize = { ops: 0, bytes: 0, extents: 0, costly: 0 };

export const sizeOfOp = (op: Op): CommitSize => ({
  ops: 1,
  bytes: encode(Op, op).length,
  extents: extentsSentBy(op).length,
  costly: Number(isCostly(op)),
});

export const joinedSize = (a: CommitSize, b: CommitSize): CommitSize => ({
  ops: a.ops + b.ops,
  bytes: a.bytes + b.bytes,
  extents: a.extents + b.extents,
  costly: a.costly + b.costly,
});

/** Whether a commit that joins the changes of several files may have this size. */
export const fitsCommit = ({ ops, bytes, extents, costly }: CommitSize): boolean =>
  ops <= OPS_MAX &&
  bytes <= BYTES_MAX &&
  extents <= EXTENTS_PER_COMMIT_MAX &&
  costly <= COSTLY_OPS_PER_COMMIT_MAX;
