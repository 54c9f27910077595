/** Branded identifiers. So an inode number cannot be passed where a log index is expected. */

declare const brand: unique symbol;
type Branded<T, B extends string> = T & { readonly [brand]: B };

/** Inode number, 1 to 2^53 - 1. */
export type Ino = Branded<number, 'Ino'>;
/** Position in the Raft log, from 1. */
export type LogIndex = Branded<number, 'LogIndex'>;
/** Raft term, from 1. */
export type Term = Branded<number, 'Term'>;
/** Name of a server in the cluster, such as `s1`. */
export type ServerId = Branded<string, 'ServerId'>;
/** A client session, identified by the log index of the entry that opened it. */
export type SessionId = Branded<number, 'SessionId'>;
/** The hash of a block, as 64 lower-case hexadecimal digits: see src/content/block-hash.ts. */
export type BlockId = Branded<string, 'BlockId'>;

export const ROOT_INO = 1 as Ino;
/** No inode has this number. Its lease stands for the names of all snapshots and moments. */
export const SNAPSHOT_NAMES_INO = 0 as Ino;
