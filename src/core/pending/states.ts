/**
 * The life of a pending change: a change that a mount has acknowledged, and that the cluster may
 * lack. A batch is atomic, so its changes share one state. The change log carries out the effects.
 * The commit queue, a successor and the file of unsent changes ask the functions below.
 */
import { IGNORED, type Table } from '../coherence/table.ts';

export type PendingState =
  | 'Open' // The batch takes changes. It has no place in the commit queue yet.
  | 'Storing' // It has its place, and waits for its blocks. No later commit is sent.
  | 'Queued' // It waits for a sequence number.
  | 'Numbered' // It is sent under its number until it is answered.
  | 'Applied' // The cluster has applied it. Single changes may have failed.
  | 'Failed' // It cannot be sent, or the client is closed.
  | 'Rejected' // Its delegations or its session have ended, and it had no effect.
  | 'InDoubt' // Its session has ended before the answer.
  | 'Interrupted' // A mount has ended during its reintegration.
  | 'Reintegrating' // Its changes are committed one by one.
  | 'Reintegrated' // Later commits still wait, because other batches may be left.
  | 'Saved' // The file of unsent changes has it.
  | 'Done';

export type PendingEvent =
  | 'seal'
  | 'store' // Its blocks are stored, or their changes are lost.
  | 'number'
  | 'miss' // The cluster has not found its blocks, and has applied nothing.
  | 'apply'
  | 'reject'
  | 'doubt'
  | 'fail'
  | 'settle' // The commit queue has finished the turn in which it told the outcome.
  | 'begin' // A reintegration takes it.
  | 'end'
  | 'save'
  | 'resume'; // A successor has found it in the intent log.

export type PendingEffect =
  | 'queue' // under its old number, if it has one
  | 'send'
  | 'upload' // its blocks again
  | 'record' // the new state in the intent log
  | 'recordBases' // A successor must begin its conflict copies with the same content.
  | 'answer' // `settle` follows in a later turn.
  | 'reintegrate'
  | 'reportLosses'
  | 'free' // its records
  | 'release'; // its memory, and the calls that wait for it

const save = ['Saved', 'free', 'answer', 'release'] as const;
const reject = ['Rejected', 'record', 'answer'] as const;
const fail = ['Failed', 'record', 'answer'] as const;
const begin = ['Reintegrating', 'recordBases'] as const;
/** A batch can end while its blocks are being stored. */
const store = IGNORED;

export const PENDING: Table<PendingState, PendingEvent, PendingEffect> = {
  Open: { seal: ['Storing', 'queue'], resume: ['Storing', 'upload', 'queue'], save },
  Storing: { store: ['Queued', 'send'], reject, fail, save },
  Queued: { number: ['Numbered', 'record'], reject, fail, save },
  Numbered: {
    apply: ['Applied', 'record', 'answer'],
    doubt: ['InDoubt', 'record', 'answer'],
    miss: ['Numbered', 'upload'],
    resume: ['Numbered', 'queue'],
    reject,
    fail,
    save,
  },
  Applied: { settle: ['Done', 'reportLosses', 'free', 'release'], resume: ['Applied', 'answer'], save },
  Failed: { settle: ['Done', 'reportLosses', 'free', 'release'], resume: ['Failed', 'answer'], store, save },
  Rejected: {
    // A batch first loses its number, and then its place in the queue.
    reject: IGNORED,
    settle: ['Rejected', 'reintegrate'],
    resume: ['Rejected', 'upload', 'answer'],
    begin,
    store,
    save,
  },
  InDoubt: { settle: ['InDoubt', 'reintegrate'], resume: ['InDoubt', 'upload', 'answer'], begin, save },
  Interrupted: { begin, save },
  Reintegrating: { end: ['Reintegrated', 'free'], store, save },
  Reintegrated: { settle: ['Done', 'release'], store, save },
  Saved: { fail: IGNORED, settle: IGNORED, end: IGNORED, store },
  Done: { store },
};

/** How much of a batch the cluster has. `all or none`: only its inodes can tell which. */
export type Reach = 'none' | 'all or none' | 'any part' | 'all';

const REACH: Readonly<Record<PendingState, Reach>> = {
  Open: 'none',
  Storing: 'none',
  Queued: 'none',
  Numbered: 'all or none',
  Applied: 'all',
  Failed: 'all or none',
  Rejected: 'none',
  InDoubt: 'all or none',
  Interrupted: 'any part',
  Reintegrating: 'any part',
  Reintegrated: 'any part',
  Saved: 'all or none',
  Done: 'all',
};

export const reachOf = (state: PendingState): Reach => REACH[state];

/** The commit queue has the batch. */
export const isUnanswered = (state: PendingState): boolean =>
  state === 'Storing' || state === 'Queued' || state === 'Numbered';

export const awaitsReintegration = (state: PendingState): boolean => PENDING[state].begin !== undefined;

/** No change is acknowledged, and no commit of a program is sent, while a batch is stranded. */
export const isStranded = (state: PendingState): boolean =>
  awaitsReintegration(state) || state === 'Reintegrating' || state === 'Reintegrated';
