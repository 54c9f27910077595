import { WATCH_TRIES_MAX, WATCHED_KEYS_MAX } from './limits.ts';
import { type Reply, ReplyError } from './resp/reply.ts';
import { type CommandQueue, replyOf, type Work } from './store/command-queue.ts';
import type { NameCounts, OwnChanges } from './store/own-changes.ts';
import { idOfKey, type KeyState, type View } from './store/view.ts';

/** A key as WATCH has seen it. */
interface Watched {
  readonly key: Uint8Array;
  readonly seen: Pick<KeyState, 'id' | 'database' | 'directory' | 'file'>;
  readonly existed: boolean;
  /** The counts of OwnChanges at that moment. */
  readonly writes: number;
  readonly names: NameCounts;
}

/** A directory that is made after WATCH begins like this. */
const NEW_DIRECTORY = { version: 1, size: 0 };

/** The keys that a connection watches for one transaction. */
export class Watches {
  readonly #queue: CommandQueue;
  readonly #own: OwnChanges;
  readonly #watched: Watched[] = [];
  /** Views in which other clients had changed the directory of an absent key, by its version. */
  readonly #disturbed = new Set<number>();
  #failed: boolean;

  constructor(queue: CommandQueue, own: OwnChanges, hasFailed = false) {
    this.#failed = hasFailed;
    this.#queue = queue;
    this.#own = own;
  }

  get keys(): Work['keys'] {
    return this.#watched.map(({ key, seen }) => ({ database: seen.database, key }));
  }

  /** `areUnchanged` must then run in the queue, while no commit of this gateway is under way. */
  get hasAbsent(): boolean {
    return this.#watched.some(({ existed }) => !existed);
  }

  /** A WATCH has failed, so `areUnchanged` does not cover all keys that the client has named. */
  get failed(): boolean {
    return this.#failed;
  }

  async add(database: number, keys: readonly Uint8Array[]): Promise<Reply> {
    const reply = await this.#add(database, keys).catch(replyOf);
    if (reply !== 'OK') this.#failed = true;
    return reply;
  }

  async #add(database: number, keys: readonly Uint8Array[]): Promise<Reply> {
    if (this.#watched.length + keys.length > WATCHED_KEYS_MAX) {
      throw new ReplyError(`ERR a connection can watch at most ${WATCHED_KEYS_MAX} keys`);
    }
    const own = this.#own;
    const ids = keys.map((key) => idOfKey(database, key));
    for (const id of ids) own.follow(id);
    let watched: Watched[] = [];
    const work: Work = {
      keys: keys.map((key) => ({ database, key })),
      bytes: 0,
      run: async (view) => {
        watched = [];
        for (const key of keys) {
          // This is the state before the batch, whose other commands are concurrent with WATCH.
          const { id, directory, file, found } = await view.state(database, key);
          const seen = { id, database, directory, file };
          const existed = found !== undefined;
          watched.push({ key, seen, existed, writes: own.writes(id), names: own.names(database) });
        }
        return 'OK';
      },
    };
    let [reply = null] = await this.#queue.read([work]);
    if (reply === 'OK' && watched.some(({ existed }) => !existed)) reply = await this.#queue.submit(work);
    if (reply === 'OK') this.#watched.push(...watched);
    else for (const id of ids) own.unfollow(id);
    return reply;
  }

  end(): void {
    for (const { seen } of this.#watched.splice(0)) this.#own.unfollow(seen.id);
    this.#disturbed.clear();
    this.#failed = false;
  }

  async areUnchanged(view: View): Promise<boolean> {
    for (const watched of this.#watched) {
      const now = await view.state(watched.seen.database, watched.key);
      const { file } = watched.seen;
      const sameFile = now.file?.ino === file?.ino && now.file?.version === file?.version;
      if (watched.existed) {
        // A command that shares the commit may have changed the key. One that expires changes, too.
        if (!sameFile || now.changed || now.found === undefined) return false;
      } else if (now.written || this.#own.writes(now.id) !== watched.writes) {
        return false;
      } else if (now.file === undefined ? !this.#stayedAbsent(view, watched, now) : !sameFile) {
        return false;
      }
    }
    return true;
  }

  /**
   * Whether other gateways and mounts cannot have made and removed the key. Each name that comes
   * or goes increments the version of the directory. If its size has changed by as much, names
   * have only come, or only gone. Otherwise the key may have been among them.
   */
  #stayedAbsent(view: View, { seen, names }: Watched, { directory, database }: KeyState): boolean {
    if (seen.directory !== undefined && seen.directory.ino !== directory?.ino) return false;
    view.pin(database);
    if (directory === undefined) return true;
    const before = seen.directory ?? NEW_DIRECTORY;
    const own = this.#own.names(database);
    const [added, removed] = [own.added - names.added, own.removed - names.removed];
    const changes = directory.version - before.version - added - removed;
    const growth = directory.size - before.size - added + removed;
    // Each such change fails the commit once more, and other commands wait with it.
    if (changes > 0 && this.#disturbed.add(directory.version).size > WATCH_TRIES_MAX) return false;
    // The file of an expired key may have got a new value, and then gone.
    return changes === (seen.file === undefined ? Math.abs(growth) : growth);
  }
}
