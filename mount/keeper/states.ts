/**
 * The life of a keeper, as a table. keeper.ts fires the events, and carries the effects out.
 *
 * At most one worker may run. So `start` and `promote` follow only `retired`, or a state without a
 * worker. The check of a candidate changes nothing, and has no state.
 */
import { IGNORED, type Table } from '../../src/core/coherence/table.ts';

export type KeeperState =
  | 'Starting' // A successor takes over.
  | 'Serving'
  | 'Stopping' // The worker serves, and has got a signal to end the mount.
  | 'Waiting' // There is no worker. A timer leads to the next one.
  | 'Retiring' // The worker is being ended, and a candidate waits for that.
  | 'Trying' // The candidate takes over. If it dies, the old program returns.
  | 'Paused' // Another keeper adopts the mount, and owns keeper.json meanwhile.
  | 'Reclaiming' // The adoption has failed. The workers of both keepers are being ended.
  | 'Leaving' // The mount is given up.
  | 'Ended';

export type KeeperEvent =
  | 'serves' // These three come from the present worker.
  | 'died'
  | 'unmounted' // It has ended the mount, and then itself.
  | 'stop' // It has got a signal to end the mount.
  | 'released' // That signal has ended one mount point, and the worker stays for others.
  | 'retry'
  | 'giveUp'
  | 'replace' // A candidate has passed its checks.
  | 'proven' // The candidate has taken over, and has outlived its first requests.
  | 'pause' // These three come from an adopting keeper.
  | 'dismiss'
  | 'resume'
  | 'retired' // No worker can run any more.
  | 'left';

export type KeeperEffect =
  | 'start' // Starts a successor, and lets it take over.
  | 'promote' // Lets the candidate take over.
  | 'noteServing'
  | 'judge' // Counts a death. Leads to `retry` or `giveUp`.
  | 'retire' // Leads to `retired`.
  | 'abandon' // Saves the intent log, and aborts the connection. Leads to `left`.
  | 'removeFolder'
  | 'finish';

/** These come from outside at any time. An ignored `replace` or `pause` is refused. */
const BUSY = { replace: IGNORED, pause: IGNORED, giveUp: IGNORED, released: IGNORED } as const;
const FREE = { ...BUSY, replace: ['Retiring', 'retire'], pause: ['Paused'] } as const;
const UNMOUNTED = ['Ended', 'removeFolder', 'finish'] as const;
const GIVE_UP = ['Leaving', 'retire'] as const;
const WATCHED = { died: ['Waiting', 'judge'], unmounted: UNMOUNTED } as const;
/** The worker is being ended, or has ended. */
const DOOMED = { ...BUSY, serves: IGNORED, died: IGNORED, unmounted: UNMOUNTED } as const;

export const KEEPER: Table<KeeperState, KeeperEvent, KeeperEffect> = {
  Starting: { ...FREE, ...WATCHED, serves: ['Serving', 'noteServing'], giveUp: GIVE_UP },
  Serving: { ...FREE, ...WATCHED, stop: ['Stopping'] },
  Stopping: { ...BUSY, ...WATCHED, stop: IGNORED, released: ['Serving'] },
  Waiting: { ...FREE, retry: ['Starting', 'start'], giveUp: GIVE_UP },
  Retiring: { ...DOOMED, retired: ['Trying', 'promote'] },
  Trying: {
    ...BUSY,
    serves: ['Trying', 'noteServing'],
    proven: ['Serving'],
    died: ['Starting', 'start'],
    unmounted: UNMOUNTED,
    giveUp: GIVE_UP,
  },
  Paused: { ...DOOMED, dismiss: ['Ended', 'finish'], resume: ['Reclaiming', 'retire'] },
  Reclaiming: { ...DOOMED, retired: ['Starting', 'start'] },
  Leaving: { ...DOOMED, proven: IGNORED, retired: ['Leaving', 'abandon'], left: ['Ended', 'finish'] },
  Ended: { ...DOOMED, unmounted: IGNORED, retired: IGNORED, dismiss: IGNORED, resume: IGNORED },
};

export const isServing = (state: KeeperState): boolean => state === 'Serving' || state === 'Stopping';

export const isOver = (state: KeeperState): boolean => state === 'Leaving' || state === 'Ended';
