import { FsError } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import type { Attr, Extent } from '../gen/ringfs/v1/namespace.ts';
import type { Instant } from './clock.ts';
import type { Entry, ExpectedFile, OpContext } from './file-system.ts';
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

export type FileChange = { readonly entry: Entry } & (
  | { readonly type: 'remove' }
  | { readonly type: 'rename'; readonly newName: Uint8Array }
  | { readonly type: 'mkdir'; readonly mode: number }
  | { readonly type: 'mark'; readonly old: Attr; readonly marks: Marks }
  /** Writes into `old`, and sets `oldMarks`. A new file, as below level 7, has `newMarks`. */
  | {
      readonly type: 'write';
      readonly old: Attr | undefined;
      readonly content: WholeContent;
      readonly oldMarks: Marks | undefined;
      readonly newMarks: Marks;
    }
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

/** Small files as values, without handles. Every method throws FileChanged, and FsError. */
export interface WholeFiles {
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
  /** Makes all changes in one commit. Returns those of type `write` that have made a new file. */
  transact(
    ctx: OpContext,
    expected: readonly Expectation[],
    changes: readonly FileChange[],
  ): Promise<ReadonlySet<FileChange>>;
}
