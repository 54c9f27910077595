import { FsError } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import type { Attr, Extent } from '../gen/ringfs/v1/namespace.ts';
import type { Instant } from './clock.ts';
import type { Entry, ExpectedFile, OpContext, SetAttrRequest } from './file-system.ts';
import type { MetaService } from './meta-service.ts';

/** All bytes of a file of at most one chunk. `bytes` and `extents` are filled in when needed. */
export interface WholeContent {
  readonly size: number;
  bytes?: Uint8Array;
  /** Its place in `file`. */
  extents?: readonly Extent[];
  /** The file that has the content, and the version at which it was seen. */
  readonly file?: ExpectedFile;
}

/** The first `bytes` of a file. */
export interface FileStart {
  readonly ino: number;
  readonly bytes: number;
}

/** Permission bits, and the access time. */
export interface Marks {
  readonly mode: number;
  readonly atime?: Instant;
}

export interface Xattr {
  readonly name: Uint8Array;
  readonly value: Uint8Array;
}

/** What a file keeps when it gets new content, although that content has a new inode. */
export interface Traits {
  readonly uid: number;
  readonly gid: number;
  /** Without the set-id bits, which a write clears too. */
  readonly mode: number;
  readonly accessList: Uint8Array | undefined;
  readonly xattrs: readonly Xattr[];
}

/** Writes into `old`, and sets `oldMarks`. A new file, as below level 7, has `newMarks`. */
export interface FileWrite {
  readonly type: 'write';
  readonly entry: Entry;
  readonly old: Attr | undefined;
  readonly content: WholeContent;
  readonly oldMarks?: Marks | undefined;
  readonly newMarks: Marks;
  /**
   * A linkable file of the caller, whose content is committed. It is the new file, so `content` and
   * `newMarks` do not count. With `old`, it needs `inherited`.
   */
  readonly unnamed?: Ino | undefined;
  /** The traits of `old`. A new file with them takes the name, so readers keep the old content. */
  readonly inherited?: Traits;
  /** A content record among them is bound to the new content. That needs level 7. */
  readonly xattrs?: readonly Xattr[];
  /** They are set last. There must be no size. */
  readonly attributes?: SetAttrRequest;
}

export type FileChange = { readonly entry: Entry } & (
  | { readonly type: 'remove' }
  | { readonly type: 'rename'; readonly newName: Uint8Array }
  | { readonly type: 'mkdir'; readonly mode: number; readonly xattrs?: readonly Xattr[] }
  | { readonly type: 'mark'; readonly old: Attr; readonly marks: Marks }
  | FileWrite
);

/** A name must lead to this inode; 0: to none. With `version`, that must be unchanged too. */
export interface Expectation extends Entry {
  readonly ino: Ino | 0;
  readonly version?: number | undefined;
}

/** A file has changed since the caller saw it. Nothing was applied. Look again. */
export class FileChanged extends FsError {
  constructor(options?: ErrorOptions) {
    super('EAGAIN', 'the file is not the expected one', options);
  }
}

/** Bounds the bytes of all files that callers collect in memory for `transact`. */
export interface BodyBudget {
  /** False if there is no room. It never waits, because a slow sender may keep its bytes long. */
  take(bytes: number): boolean;
  release(bytes: number): void;
}

/** Small files as values, without handles. Every method throws FileChanged, and FsError. */
export interface WholeFiles {
  readonly bodies: BodyBudget;
  /** `layouts` is asked in place of the cluster. */
  readWhole(content: WholeContent, layouts?: Pick<MetaService, 'getChunks'>): Promise<Uint8Array>;
  /** Puts bytes into the block ring, so that `transact` need not wait for that. */
  storeAhead(bytes: Uint8Array): Promise<unknown>;
  /**
   * These files will be read soon. Brings their layouts into the cache, and begins to fetch their
   * content. It tells nothing about them, and never rejects.
   */
  prefetch(files: readonly FileStart[]): Promise<void>;
  /** The content of the file was used, which may move its access time. */
  noteRead(attr: Attr): void;
  /**
   * Makes all changes in one commit. Returns for each `write` and `mkdir` its inode after the
   * commit, and for each `remove` its directory. A single change of these types shares its commit
   * with concurrent ones, if it expects nothing of other names.
   */
  transact(
    ctx: OpContext,
    expected: readonly (Expectation | ExpectedFile)[],
    changes: readonly FileChange[],
  ): Promise<readonly (Attr | undefined)[]>;
}
