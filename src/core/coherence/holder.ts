/**
 * A delegation as its holder sees it. `protocol.ts` has the view of the leader, and the states of
 * access, which both sides use. Messages can be late, so each state accepts `grant` and `recall`.
 */
import { IGNORED, type Table } from './table.ts';

export type Tenure =
  | 'Free' // The client has no delegation of the inode.
  | 'Held' // The client may acknowledge changes where its access is Exclusive.
  | 'Recalling' // As Held, for the rest of a time slice. Another client waits.
  | 'Returning'; // A batch in flight returns the delegation. It may also end a newer grant.

export type TenureEvent =
  | 'grant'
  | 'recall'
  | 'return' // The client queues a batch that returns the inode.
  | 'settle' // All such batches are answered, or have failed.
  | 'lose'; // The stream or the session has ended.

export const TENURE: Table<Tenure, TenureEvent, never> = {
  Free: { grant: ['Held'], recall: IGNORED, return: ['Returning'], lose: IGNORED },
  Held: { grant: ['Held'], recall: ['Recalling'], return: ['Returning'], lose: ['Free'] },
  Recalling: { grant: ['Recalling'], recall: IGNORED, return: ['Returning'], lose: ['Free'] },
  Returning: { grant: IGNORED, recall: IGNORED, return: IGNORED, lose: IGNORED, settle: ['Free'] },
};

export const isUsable = (state: Tenure): boolean => state === 'Held' || state === 'Recalling';
