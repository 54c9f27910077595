import {
  CHANGES_PER_BATCH_MAX,
  COSTLY_OPS_PER_BATCH_MAX,
  OPS_PER_COMMIT_MAX,
} from '../../../../base/limits.ts';
import { extentsSentBy } from '../../../../core/namespace/operations.ts';
import type { Delegation, Op, Time } from '../../../../gen/ringfs/v1/namespace.ts';
import type { KeptBlocks } from '../../../../ports/meta-service.ts';
import { BATCH_BYTES_MAX, BATCH_KEPT_BYTES_MAX } from '../../../limits.ts';
import type { BatchBody } from '../../commits/commit-entry.ts';
import type { AnsweredChange, Footprint } from '../../replay/steps.ts';

/** Room for the fields of an operation, and of an extent, that are not byte strings. */
const OP_NUMBERS_BYTES = 100;
const EXTENT_NUMBERS_BYTES = 70;

/** A change that this client has acknowledged, and that the cluster does not have yet. */
export interface PendingChange {
  readonly time: Time;
  ops: readonly Op[];
  uploadedAt?: number | undefined;
  readonly uid?: number | undefined;
  readonly blocks?: KeptBlocks | undefined;
  /** To be called when the content of `blocks` is not needed any more. */
  unpin?: (() => void) | undefined;
  readonly inos: readonly number[];
  /** Directories whose entries the change has edited. */
  readonly directories: readonly number[];
  /** Absent for locks, which are never reintegrated. */
  readonly footprint?: Footprint;
  /** Set for locks. Called if the cluster does not get the locks with their batch. */
  readonly onLost?: (() => void) | undefined;
}

type TreeChange = PendingChange & AnsweredChange;

export const isTreeChange = (change: PendingChange): change is TreeChange => change.footprint !== undefined;

export interface ChangeBatch {
  readonly changes: PendingChange[];
  readonly reliesOn: Map<number, Delegation>;
  readonly giveBack: number[];
  giveBackAll: boolean;
  /** Files whose base one of the changes keeps. */
  readonly based: Set<number>;
  /** The batch is held back until these uploads have ended. They never reject. */
  readonly uploads: Promise<void>[];
  keptBytes: number;
  bytes: number;
  /** The part of `bytes` that a pack can take. */
  packableBytes: number;
  ops: number;
  costlyOps: number;
}

export const newBatch = (): ChangeBatch => ({
  changes: [],
  reliesOn: new Map(),
  giveBack: [],
  giveBackAll: false,
  based: new Set(),
  uploads: [],
  keptBytes: 0,
  bytes: 0,
  packableBytes: 0,
  ops: 0,
  costlyOps: 0,
});

export const bodyOf = ({ reliesOn, changes, giveBack, giveBackAll }: ChangeBatch): BatchBody => ({
  reliesOn: [...reliesOn.values()],
  changes: changes.map(({ time, ops, uploadedAt, uid }) => ({ time, ops: ops as Op[], uploadedAt, uid })),
  giveBack,
  ...(giveBackAll && { giveBackAll }),
});

export const isEmpty = ({ changes, giveBack, giveBackAll }: ChangeBatch): boolean =>
  changes.length === 0 && giveBack.length === 0 && !giveBackAll;

/** Whether the batches of a group must be sent now. Together they have the limits of one batch. */
export function isComplete(group: readonly ChangeBatch[]): boolean {
  let changes = 0;
  let keptBytes = 0;
  for (const batch of group) {
    changes += batch.changes.length;
    keptBytes += batch.keptBytes;
  }
  return changes >= CHANGES_PER_BATCH_MAX || keptBytes >= BATCH_KEPT_BYTES_MAX;
}

/**
 * Whether at least half of the group is content for a pack of `bytesMax`, and one more batch fits
 * in.
 */
export function hasRoomInPack(group: readonly ChangeBatch[], bytesMax: number): boolean {
  const bytes = group.reduce((sum, { packableBytes }) => sum + packableBytes, 0);
  return bytes * 2 >= group.length * BATCH_BYTES_MAX && bytes + BATCH_BYTES_MAX <= bytesMax;
}

/** Whether `more` fits into a batch. A change that is larger than a batch travels alone. */
export function hasRoom(
  batch: ChangeBatch,
  more: { ops: number; costlyOps: number; bytes: number },
): boolean {
  return (
    batch.ops + more.ops <= OPS_PER_COMMIT_MAX &&
    batch.costlyOps + more.costlyOps <= COSTLY_OPS_PER_BATCH_MAX &&
    (batch.bytes + more.bytes <= BATCH_BYTES_MAX || batch.changes.length === 0)
  );
}

/** The encoded size of the operations, or a little more. Encoding them twice would cost more. */
export function bytesOf(ops: readonly Op[]): number {
  let bytes = 0;
  for (const op of ops) {
    bytes += OP_NUMBERS_BYTES;
    for (const { inline } of extentsSentBy(op)) bytes += EXTENT_NUMBERS_BYTES + inline.length;
    // Names, targets of symbolic links, and values of extended attributes.
    const fields: Record<string, unknown> = op.body?.value as never;
    for (const field in fields) if (fields[field] instanceof Uint8Array) bytes += fields[field].length;
  }
  return bytes;
}
