import { deferred } from '../../../../base/async.ts';
import { errnoName, FsError } from '../../../../base/errno.ts';
import {
  CHANGES_PER_BATCH_MAX,
  COSTLY_OPS_PER_BATCH_MAX,
  OPS_PER_COMMIT_MAX,
} from '../../../../base/limits.ts';
import { step } from '../../../../core/coherence/table.ts';
import { extentsSentBy } from '../../../../core/namespace/operations.ts';
import {
  PENDING,
  type PendingEffect,
  type PendingEvent,
  type PendingState,
  reachOf,
} from '../../../../core/pending/states.ts';
import type { Delegation, Op } from '../../../../gen/ringfs/v1/namespace.ts';
import type { UnsentChange } from '../../../../gen/ringfs/v1/unsent.ts';
import { BATCH_BYTES_MAX, BATCHES_IN_FLIGHT_MAX } from '../../../limits.ts';
import type { BatchRecords } from '../../../state/batches.ts';
import type { CommitEnding } from '../../../state/commits.ts';
import type { BatchIntent, NumberedBatch } from '../../../state/kinds.ts';
import { type BatchBody, type QueuedBatch, SessionEnded } from '../../commits/commit-entry.ts';
import type { PendingChange } from './pending-change.ts';

/** Room for the fields of an operation, and of an extent, that are not byte strings. */
const OP_NUMBERS_BYTES = 100;
const EXTENT_NUMBERS_BYTES = 70;

export type BatchEffects = Readonly<Record<PendingEffect, (batch: PendingBatch) => void>>;

/** What the commit queue has last told about a batch. The intent log stores it. */
export type Progress = BatchIntent['state'];

/** Changes that the cluster applies together. `core/pending/states.ts` has their states. */
export class PendingBatch implements QueuedBatch {
  readonly changes: PendingChange[] = [];
  readonly reliesOn = new Map<number, Delegation>();
  readonly giveBack: number[] = [];
  giveBackAll = false;
  /** Files whose base one of the changes keeps. */
  readonly based = new Set<number>();
  /** The batch is held back until these uploads have ended. They never reject. */
  readonly uploads: Promise<void>[] = [];
  keptBytes = 0;
  bytes = 0;
  /** The part of `bytes` that a pack can take. */
  packableBytes = 0;
  ops = 0;
  costlyOps = 0;
  /** Of the batches that share a pack, only the last one counts as in flight. */
  endsGroup = true;
  /** An earlier worker has acknowledged the changes. So the cache does not show them. */
  isInherited = false;
  /** Set with the event `store`. It may refer to a pack. */
  storedBody: BatchBody | undefined;
  progress: Progress;
  readonly answered = deferred();
  readonly released = deferred();
  /** Undefined without an intent log. */
  readonly records: BatchRecords | undefined;
  readonly #effects: BatchEffects;
  #state: PendingState;
  #error: FsError | undefined;

  constructor(effects: BatchEffects, records: BatchRecords | undefined, state: PendingState = 'Open') {
    this.#effects = effects;
    this.records = records;
    this.#state = state;
  }

  get state(): PendingState {
    return this.#state;
  }

  /** The only writer of the state. Throws AssertionError if the event is impossible. */
  fire(event: PendingEvent): void {
    const [next, ...effects] = step(PENDING, this.#state, event);
    this.#state = next;
    for (const effect of effects) this.#effects[effect](this);
  }

  numbered({ sequence, after }: NumberedBatch): void {
    this.progress = { $case: 'numbered', value: { sequence, after } };
    this.fire('number');
  }

  async uploadAgain(): Promise<void> {
    this.fire('miss');
    await Promise.all(this.uploads);
    // The missing block may be its pack.
    this.storedBody = this.body;
  }

  ended({ result, error, maybeApplied = false }: CommitEnding): void {
    this.progress = result
      ? { $case: 'answered', value: result }
      : { $case: 'sessionEnded', value: maybeApplied };
    this.#error = error;
    this.fire(error === undefined || error instanceof SessionEnded ? eventOf(this.progress) : 'fail');
  }

  /** The changes that had no effect, once the batch is Applied or Failed. */
  losses(): { changes: PendingChange[]; error: FsError }[] {
    const body = this.progress?.$case === 'answered' ? this.progress.value.body : undefined;
    if (body?.$case !== 'batch') {
      const error =
        this.#error ?? new FsError('EIO', `a batch was answered with ${body?.$case ?? 'nothing'}`);
      return [{ changes: this.changes, error }];
    }
    return body.value.failures.map(({ change, errno, detail }) => ({
      changes: this.changes.slice(change, change + 1),
      error: new FsError(errnoName(errno), detail),
    }));
  }

  /** With all content inline. */
  get body(): BatchBody {
    return {
      reliesOn: [...this.reliesOn.values()],
      changes: this.changes.map(({ time, ops, uploadedAt, uid }) => ({ time, ops, uploadedAt, uid })),
      giveBack: this.giveBack,
      ...(this.giveBackAll && { giveBackAll: true }),
    };
  }

  /** A change that is larger than a batch travels alone. */
  hasRoom(ops: number, costlyOps: number, bytes: number): boolean {
    return (
      this.ops + ops <= OPS_PER_COMMIT_MAX &&
      this.costlyOps + costlyOps <= COSTLY_OPS_PER_BATCH_MAX &&
      (this.bytes + bytes <= BATCH_BYTES_MAX || this.changes.length === 0)
    );
  }

  get isEmpty(): boolean {
    return this.changes.length === 0 && this.giveBack.length === 0 && !this.giveBackAll;
  }
}

function eventOf(progress: Exclude<NonNullable<Progress>, { $case: 'numbered' }>): PendingEvent {
  if (progress.$case === 'sessionEnded') return progress.value ? 'doubt' : 'reject';
  const { body } = progress.value;
  if (body?.$case !== 'batch') return 'fail';
  return body.value.lost ? 'reject' : 'apply';
}

/** The state in which a successor finds a batch. Only a batch with a number can have been sent. */
export function stateAt(progress: Progress): PendingState {
  if (progress === undefined) return 'Open';
  return progress.$case === 'numbered' ? 'Numbered' : step(PENDING, 'Numbered', eventOf(progress))[0];
}

/** Whether the file of unsent changes needs this change of a batch. */
export const isUnsent = (state: PendingState, { ok, ops }: UnsentChange): boolean =>
  reachOf(state) !== 'all' && ok !== undefined && ops.length > 0;

/** Whether the batches of a group must be sent now. Together they have the limits of one batch. */
export function isComplete(group: readonly PendingBatch[], keptBytesMax: number): boolean {
  let changes = 0;
  let keptBytes = 0;
  for (const batch of group) {
    changes += batch.changes.length;
    keptBytes += batch.keptBytes;
  }
  // So the earlier batches end before the limit of kept bytes is reached.
  return changes >= CHANGES_PER_BATCH_MAX || keptBytes >= keptBytesMax / BATCHES_IN_FLIGHT_MAX;
}

/**
 * Whether at least half of the group is content for a pack of `bytesMax`, and one more batch fits
 * in.
 */
export function hasRoomInPack(group: readonly PendingBatch[], bytesMax: number): boolean {
  const bytes = group.reduce((sum, { packableBytes }) => sum + packableBytes, 0);
  return bytes * 2 >= group.length * BATCH_BYTES_MAX && bytes + BATCH_BYTES_MAX <= bytesMax;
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
