import { numberKey, TABLE } from '../keys.ts';

/** Keys of the journal (FORMAT.md). */

export const journalKey = (index: number): Uint8Array => numberKey(TABLE.journal, index);
export const authorKey = (session: number): Uint8Array => numberKey(TABLE.author, session);
