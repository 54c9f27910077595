import { concatBytes } from '../../base/bytes.ts';
import { FsError, hasCode } from '../../base/errno.ts';
import { dateOf, type Instant, roundedUp } from '../../base/instant.ts';
import { CURSOR_LENGTH_MAX } from '../../core/namespace/journal/cursor.ts';
import { ChangesUpTo, ChangeType, type PathChange } from '../../gen/ringfs/v1/journal.ts';
import type { CallOptions } from './call-options.ts';
import { failedAt } from './failed-at.ts';
import { type FileType, fileTypeOf, textOf } from './file-info.ts';
import { resolve } from './resolve.ts';
import { clientRoot, type Tree } from './tree.ts';
import { type FilePath, rootedPath, treePath } from './tree-path.ts';

const TYPES = {
  [ChangeType.CREATE]: 'create',
  [ChangeType.REMOVE]: 'remove',
  [ChangeType.RENAME]: 'rename',
  [ChangeType.EXCHANGE]: 'exchange',
  [ChangeType.MODIFY]: 'modify',
  [ChangeType.ATTRIBUTES]: 'attributes',
} as const;

/** One change at or below a watched path. */
export interface FileChange {
  /**
   * `modify` and `attributes` stand for all such changes of a file in about a second. So do
   * `create` for both, and `modify` for `attributes`. A file that replaces a file is a `modify`,
   * unless it is renamed from a watched path.
   */
  readonly type: (typeof TYPES)[keyof typeof TYPES];
  /** At the time of the change, as bytes. Every method of Files takes it as it is. */
  readonly path: Uint8Array;
  /** The same as text. Invalid UTF-8 becomes U+FFFD. */
  readonly pathText: string;
  /** The other path of a `rename` or an `exchange`. */
  readonly from: Uint8Array | undefined;
  readonly fromText: string | undefined;
  readonly fileType: FileType;
  readonly ino: number;
  /** A directory was moved here from outside, or away. Its entries get no changes of their own. */
  readonly withEntries: boolean;
  readonly time: Date;
  /** For the option `at`: the first time that has this change. Undefined if none has it yet. */
  readonly at?: Date | undefined;
  /** `host:pid:mount point`. A client with a path is told only its own. */
  readonly client: string | undefined;
  /** The name of the client's key, if it has one of its own. */
  readonly key: string | undefined;
  /** The user of the calling process, as the client has told it. */
  readonly uid: number | undefined;
  /**
   * For `since`, to go on after this change. If one operation gives several changes, only the last
   * one has a new cursor.
   */
  readonly cursor: string;
}

export interface WatchChangesOptions extends CallOptions {
  /** The cursor of a change, of `onCursor`, or of `cursor`. Default: now. */
  readonly since?: string | undefined;
  /** If false, ends after the changes that were made before the call. Default: true. */
  readonly follow?: boolean;
  /**
   * Called at the start, and whenever all changes up to a newer cursor have been taken. Keep these
   * cursors too: that of the last change of a quiet directory expires.
   */
  readonly onCursor?: (cursor: string) => void | Promise<void>;
}

/** @internal */
export interface ChangesPage {
  readonly changes: readonly FileChange[];
  readonly cursor: string;
  readonly end: boolean;
}

/** @internal */
export interface PageOptions extends CallOptions {
  /** Empty: the page has only the cursor of now. */
  readonly since: string;
  readonly upTo: ChangesUpTo;
  readonly notBefore?: Instant | undefined;
}

/** A path as the caller has named it, and its names without symbolic links. */
interface Watched {
  readonly path: FilePath;
  readonly names: Uint8Array[];
}

/**
 * The changes of all clients, in order, from the journal of the cluster.
 *
 * The methods throw FsError: EOPNOTSUPP if the cluster keeps no history. ESTALE if a cursor has
 * expired, or is from before a restore of the metadata. EINVAL if it is unknown, or of another
 * cluster. No change is ever left out.
 */
export class Changes {
  readonly #tree: Omit<Tree, 'files'>;

  /** @internal */
  constructor(tree: Omit<Tree, 'files'>) {
    this.#tree = tree;
  }

  /** The cursor of now. Take it before you read a tree, and watch from it afterwards. */
  cursor({ signal }: CallOptions = {}): Promise<string> {
    return this.#cursor(ChangesUpTo.UNSPECIFIED, signal);
  }

  async #cursor(upTo: ChangesUpTo, signal: AbortSignal | undefined): Promise<string> {
    return (await this.#page({ path: '/', names: [] }, { since: '', upTo, signal })).cursor;
  }

  /**
   * The changes at and below a path, which need not exist. Symbolic links on the way are followed
   * once, at the start. While it follows, it waits for a cluster without a leader for any time.
   */
  async *watch(path: FilePath, options: WatchChangesOptions = {}): AsyncGenerator<FileChange, void> {
    const { since, follow = true, onCursor, signal } = options;
    if (since === '') throw new FsError('EINVAL', 'the cursor is empty');
    const watched = await this.#resolve(path, signal);
    // A watch that ends has the mounts send their changes. One that goes on gets them anyway.
    const now = follow
      ? (since ?? (await this.cursor({ signal })))
      : await this.#cursor(ChangesUpTo.NOW, signal);
    let told = since === undefined ? now : undefined;
    if (told !== undefined) await onCursor?.(told);
    // The first page does not wait, so a bad cursor is refused before `onCursor` tells it.
    let upTo: ChangesUpTo = ChangesUpTo.UNSPECIFIED;
    for (let cursor = since ?? now; ; ) {
      const page = await this.#page(watched, { since: cursor, upTo, signal }).catch((thrown: unknown) => {
        if (!follow || !hasCode('ETIMEDOUT')(thrown)) throw thrown;
      });
      if (page === undefined) continue;
      for (const change of page.changes) {
        signal?.throwIfAborted();
        yield change;
      }
      cursor = page.cursor;
      if (cursor !== told) await onCursor?.(cursor);
      told = cursor;
      if (follow) upTo = ChangesUpTo.NEXT;
      else if (page.end) return;
    }
  }

  /** @internal */
  async page(path: FilePath, options: PageOptions): Promise<ChangesPage> {
    return await this.#page(await this.#resolve(path, options.signal), options);
  }

  async #resolve(path: FilePath, signal: AbortSignal | undefined): Promise<Watched> {
    const names: Uint8Array[] = [];
    try {
      await resolve(this.#tree, treePath(path), { followLast: true, names }, signal);
    } catch (thrown) {
      if (!hasCode('ENOENT', 'ENOTDIR')(thrown)) failedAt(path, signal)(thrown);
    }
    return { path, names };
  }

  async #page(
    { path, names }: Watched,
    { since, upTo, notBefore, signal }: PageOptions,
  ): Promise<ChangesPage> {
    const { meta, root = clientRoot(meta) } = this.#tree;
    if (meta.readChanges === undefined) throw new FsError('EOPNOTSUPP', 'a snapshot does not change');
    if (Buffer.byteLength(since) > CURSOR_LENGTH_MAX) throw new FsError('EINVAL', 'this is no cursor');
    const request = { ino: root, names, cursor: since, upTo, notBefore };
    const { changes, cursor, end } = await meta.readChanges(request, signal).catch(failedAt(path, signal));
    const top = rootedPath(path);
    return { changes: changes.map((change) => fileChange(top, change)), cursor, end };
  }
}

const ROOT_PATH = Uint8Array.of(0x2f);

function fileChange(top: Uint8Array, change: PathChange): FileChange {
  const { author, ino, withEntries, cursor } = change;
  const type = TYPES[change.type as keyof typeof TYPES];
  const whole = (path: Uint8Array): Uint8Array =>
    concatBytes(top.length + path.length === 0 ? [ROOT_PATH] : [top, path]);
  const path = whole(change.path);
  const from = type === 'rename' || type === 'exchange' ? whole(change.from) : undefined;
  return {
    type,
    path,
    pathText: textOf(path),
    from,
    fromText: from && textOf(from),
    fileType: fileTypeOf(change.fileType),
    ino,
    withEntries,
    time: author?.time === undefined ? new Date(0) : dateOf(author.time),
    at: change.momentTime && dateOf(roundedUp(change.momentTime)),
    client: author?.client || undefined,
    key: author?.keyName || undefined,
    uid: author?.uid,
    cursor,
  };
}
