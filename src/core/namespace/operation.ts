import type { Attr, Extent, MakeNode, OpResult, SetLock } from '../../gen/ringfs/v1/namespace.ts';
import type { CommitContext } from './context.ts';

/** A directory entry that an operation names. */
export interface NamedEntry {
  readonly parent: number;
  readonly name: Uint8Array;
}

/**
 * The definition of one kind of operation on the file tree: all that follows from its message,
 * before it is applied. What it did is in the change set. No member is optional, so a new operation
 * has to answer each question.
 */
export type Operation<Message> = NameOperation<Message> | InodeOperation<Message> | LockOperation<Message>;

interface AnyOperation<Message> {
  /** Applies the operation. Throws FsError; then the whole commit has no effect. */
  apply(ctx: CommitContext, message: Message): OpResult;
  /**
   * Keys of the rows that the operation will read, as far as they follow from the message. Loading
   * them together saves a round trip for each.
   */
  rows(message: Message, session: number): Uint8Array[];
}

/** Makes an inode, or changes directory entries. */
export interface NameOperation<Message> extends AnyOperation<Message> {
  readonly subject: 'names';
  /** Inodes that the operation changes and that the message names by number. */
  changes(message: Message): readonly number[];
  /** Entries that the operation adds, removes or replaces. With two, an inode moves. */
  entries(message: Message): readonly NamedEntry[];
  /** True if the operation also changes the inodes to which `entries` point before it. */
  readonly changesTargets: boolean;
  /** The part of the message that describes a new inode. */
  makes(message: Message): MakeNode | undefined;
}

/** Changes the content or the attributes of one inode. */
export interface InodeOperation<Message> extends AnyOperation<Message> {
  readonly subject: 'inode';
  changes(message: Message): readonly [ino: number];
  /**
   * The extents that the message carries. `writeContent` can write only these, and their blocks are
   * checked against garbage collection first.
   */
  extents(message: Message): readonly Extent[];
  /** Where the operation changes content: at the end of the file, or at offsets of its own. */
  content(message: Message): 'end' | 'offsets' | undefined;
  /** The operation reads the extended attributes of the inode if this flag is set. */
  readsXattrsIf(message: Message): keyof Pick<Attr, 'hasXattrs' | 'hasAccessAcl'> | undefined;
}

/** Changes only locks, which clients do not cache. */
export interface LockOperation<Message> extends AnyOperation<Message> {
  readonly subject: 'locks';
  /** The lock that is taken or released. */
  request(message: Message): SetLock | undefined;
}

export const NONE: readonly never[] = [];
