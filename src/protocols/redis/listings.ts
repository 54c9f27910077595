import { concatBytes, EMPTY_BYTES, toHex } from '../../base/bytes.ts';
import { unless } from '../../base/errno.ts';
import { msOfInstant } from '../../base/instant.ts';
import { isRegular, S_IFREG } from '../../base/posix.ts';
import type { Random } from '../../base/random.ts';
import { requireAccess } from '../../client/files/person/tree-rights.ts';
import { withAttributes } from '../../client/vfs/listing.ts';
import { R_OK, X_OK } from '../../core/access/permission.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { FileChanged } from '../../ports/whole-files.ts';
import { Census, type Keyspace } from './census.ts';
import { Cursors } from './cursors.ts';
import type { Matcher } from './glob.ts';
import { keyOfName } from './key-name.ts';
import {
  COMMIT_TRIES_MAX,
  INFO_KEYS_MAX,
  KEYS_PER_COMMIT_MAX,
  KEYS_REPLY_MAX,
  LIST_ENTRIES,
} from './limits.ts';
import { ReplyError } from './resp/reply.ts';
import type { CommandQueue } from './store/command-queue.ts';
import { DIRECTORY_MODE, FLUSHED_PREFIX } from './store/databases.ts';
import { deadlineOf, isPast } from './store/expiry.ts';
import type { ViewComponents } from './store/view.ts';

export interface ListedKey {
  readonly key: Uint8Array;
  readonly file: Attr;
  readonly expired: boolean;
}

interface Page {
  readonly keys: readonly ListedKey[];
  /** The position after this page. Undefined at the end. */
  readonly next: Uint8Array | undefined;
}

/** Commands about all keys of a database. They read its directory page by page. */
export class Listings {
  readonly #c: ViewComponents;
  readonly #random: Random;
  readonly #cursors: Cursors;
  /** The last complete count of each database. The sweep makes it. */
  readonly counted = new Map<number, Census>();

  readonly #queue: CommandQueue | undefined;

  /** With `queue`, a flush removes the keys one by one, as far as the client may. */
  constructor(components: ViewComponents, random: Random, queue?: CommandQueue) {
    this.#queue = queue;
    this.#c = components;
    this.#random = random;
    this.#cursors = new Cursors(random);
  }

  /** Up to `count` names after `after`, in byte order. Files that are no keys are left out. */
  async page(database: number, after: Uint8Array, count: number): Promise<Page> {
    const { databases } = this.#c;
    const { meta } = this.#c.tree;
    const directory = await databases.find(database);
    if (directory === undefined) return { keys: [], next: undefined };
    const { entries, end } = await meta.readdir(directory.ino, after, count, true);
    const regular = entries.filter(({ type }) => type === S_IFREG);
    const files = await withAttributes(meta, directory.ino, regular);
    const nowMs = msOfInstant(meta.now());
    const keys: ListedKey[] = [];
    for (const { name, attr: file } of files) {
      const key = keyOfName(name);
      if (key === undefined || !isRegular(file)) continue;
      keys.push({ key, file, expired: isPast(deadlineOf(file), nowMs) });
    }
    return { keys, next: end ? undefined : entries.at(-1)?.name };
  }

  /** All pages of a database, each with up to `count` names. */
  async *pages(database: number, count = LIST_ENTRIES): AsyncGenerator<Page, void> {
    for (let after: Uint8Array | undefined = EMPTY_BYTES; after !== undefined; ) {
      const page = await this.page(database, after, count);
      yield page;
      after = page.next;
    }
  }

  /** The next cursor and the keys. Throws ReplyError for a cursor that is not known any more. */
  async scan(
    database: number,
    cursor: string,
    count: number,
    connection: number,
  ): Promise<readonly [string, readonly Uint8Array[]]> {
    const after = cursor === '0' ? EMPTY_BYTES : this.#cursors.use(database, cursor);
    if (after === undefined) {
      throw new ReplyError('ERR invalid cursor: this gateway does not know it any more; begin again with 0');
    }
    const { keys, next } = await this.page(database, after, count);
    return [next === undefined ? '0' : this.#cursors.open(database, next, connection), living(keys)];
  }

  /** Exact for a small database. A large one is taken to be like its last count. */
  async keyspace(database: number): Promise<Keyspace> {
    const size = (await this.size(database).catch(unless('EACCES', 'EPERM'))) ?? 0;
    const nowMs = msOfInstant(this.#c.tree.meta.now());
    const last = this.counted.get(database);
    if (size > INFO_KEYS_MAX && last !== undefined && last.keys > INFO_KEYS_MAX) {
      return last.keyspace(nowMs, size);
    }
    const census = new Census();
    let listed = 0;
    for await (const { keys } of size === 0 ? [] : this.pages(database)) {
      census.add(keys);
      listed += LIST_ENTRIES;
      if (listed >= INFO_KEYS_MAX) break;
    }
    return census.keyspace(nowMs, size);
  }

  async keys(database: number, matches: Matcher): Promise<readonly Uint8Array[]> {
    const found: Uint8Array[] = [];
    for await (const { keys } of this.pages(database)) {
      found.push(...living(keys).filter(matches));
      if (found.length > KEYS_REPLY_MAX) {
        throw new ReplyError(`ERR more than ${KEYS_REPLY_MAX} keys; use SCAN`);
      }
    }
    return found;
  }

  /** Any key. Not all keys are equally likely. */
  async randomKey(database: number): Promise<Uint8Array | undefined> {
    for (const after of [this.#random.bytes(1), EMPTY_BYTES]) {
      const keys = living((await this.page(database, after, LIST_ENTRIES)).keys);
      if (keys.length > 0) return keys[this.#random.below(keys.length)];
    }
    const [first] = await this.keys(database, () => true);
    return first;
  }

  /** Like DBSIZE of Redis, this counts expired keys until they are removed. */
  async size(database: number): Promise<number> {
    const directory = await this.#c.databases.find(database);
    if (directory !== undefined) await requireAccess(this.#c.tree, directory.ino, R_OK | X_OK);
    return directory?.size ?? 0;
  }

  /**
   * Replaces the directory by an empty one, in one commit. Commits to the old directory fail from
   * then on, because they name it as a precondition. Its files are deleted later.
   */
  async flush(database: number): Promise<void> {
    if (this.#queue !== undefined) return await this.#removeKeys(database, this.#queue);
    const { databases, tree } = this.#c;
    for (let tries = 0; tries < COMMIT_TRIES_MAX; tries++) {
      const directory = await databases.find(database);
      if (directory === undefined || directory.size === 0) return;
      const { entry, ino } = directory;
      const newName = concatBytes([FLUSHED_PREFIX, new TextEncoder().encode(toHex(this.#random.bytes(16)))]);
      try {
        await tree.files.transact(
          databases.ctx,
          [{ ...entry, ino }],
          [
            { type: 'rename', entry, newName },
            { type: 'mkdir', entry, mode: DIRECTORY_MODE },
          ],
        );
        return;
      } catch (thrown) {
        if (!(thrown instanceof FileChanged)) throw thrown;
      }
    }
    throw new ReplyError('TRYAGAIN other clients keep flushing this database');
  }

  async #removeKeys(database: number, queue: CommandQueue): Promise<void> {
    for await (const page of this.pages(database, KEYS_PER_COMMIT_MAX)) {
      const keys = living(page.keys).map((key) => ({ database, key }));
      const reply = await queue.submit({
        keys,
        bytes: 0,
        run: async (view) => {
          for (const { key } of keys) view.change(await view.state(database, key), undefined);
          return 'OK';
        },
      });
      if (reply instanceof ReplyError) throw reply;
    }
  }
}

const living = (keys: readonly ListedKey[]): Uint8Array[] =>
  keys.filter(({ expired }) => !expired).map(({ key }) => key);
