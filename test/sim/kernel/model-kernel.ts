import type { Validities, Validity } from '../../../mount/devfuse/protocol/attributes.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Timers } from '../../../src/ports/clock.ts';

export interface AttrReply {
  readonly ino: number;
  readonly version: number;
  readonly validities: Validities;
}

/** The requests of the kernel. Each directory has at most one name that changes. */
export interface ModelMount {
  getattr(thread: number, ino: number): Promise<AttrReply>;
  /** The number is 0 if the name is absent. */
  lookup(thread: number, directory: number, name: string): AttrReply;
  /** READDIRPLUS of a long directory. Returns its entry `x`. */
  list(thread: number, directory: number): AttrReply;
  rename(thread: number, from: number, to: number): Promise<boolean>;
}

interface Inode {
  version: number;
  untilMs: number;
  /** `attr_version` in Linux. */
  stamp: number;
}

interface Dentry {
  readonly ino: number;
  untilMs: number;
}

/**
 * The caches of names and attributes in Linux (fs/fuse/dir.c), with `default_permissions`. A thread
 * applies a reply when it runs again, which may be late.
 */
export class ModelKernel {
  /** Names that were used without a request. */
  hits = 0;
  readonly #timers: Timers;
  readonly #random: Random;
  readonly #mount: ModelMount;
  readonly #inodes = new Map<number, Inode>([[1, { version: 0, untilMs: 0, stamp: 0 }]]);
  readonly #dentries = new Map<string, Dentry>();
  /** Threads that wait for a processor, with a number for each such wait. */
  readonly #runnable = new Map<number, number>();
  #stamp = 0;
  /** Stands for the locks of all directories. */
  #lock: Promise<unknown> = Promise.resolve();

  constructor(timers: Timers, random: Random, mount: ModelMount) {
    this.#timers = timers;
    this.#random = random;
    this.#mount = mount;
  }

  progress(thread: number): number | undefined {
    return this.#runnable.get(thread);
  }

  dropAttributes(ino: number): boolean {
    const inode = this.#inodes.get(ino);
    if (inode !== undefined) Object.assign(inode, { untilMs: 0, stamp: ++this.#stamp });
    return inode !== undefined;
  }

  /** stat(2) of `/directory/x`. Returns the inode and its version, or `none`. */
  async stat(thread: number, directory: number): Promise<string> {
    await this.#step(thread, 1, String(directory));
    const { ino } = await this.#step(thread, directory, 'x');
    return ino === 0 ? 'none' : `${ino}@${await this.#attributes(thread, ino)}`;
  }

  /** getdents(2) of `/directory`. It holds the lock of the directory. */
  async list(thread: number, directory: number): Promise<void> {
    await this.#step(thread, 1, String(directory));
    await this.#locked(async () => {
      const { ino, validities } = await this.#ask(thread, async () => this.#mount.list(thread, directory));
      if (ino !== 0) this.#dentries.set(`${directory}/x`, { ino, untilMs: this.#until(validities.entry) });
    });
  }

  /** rename(2) of `/from/x` to `/to/x`. The dentry keeps its validity. */
  async rename(thread: number, from: number, to: number): Promise<void> {
    await this.stat(thread, to);
    await this.stat(thread, from);
    await this.#locked(async () => {
      const dentry = this.#dentries.get(`${from}/x`);
      if (dentry === undefined || dentry.ino === 0) return;
      const isDone = await this.#mount.rename(thread, from, to);
      await this.#wake(thread);
      this.#dentries.delete(`${from}/x`);
      if (isDone) this.#dentries.set(`${to}/x`, dentry);
    });
  }

  async #step(thread: number, directory: number, name: string): Promise<Dentry> {
    await this.#attributes(thread, directory);
    const key = `${directory}/${name}`;
    const cached = this.#dentries.get(key);
    if (cached !== undefined && cached.untilMs > this.#timers.nowMs()) {
      this.hits++;
      return cached;
    }
    if (cached !== undefined && cached.ino !== 0) {
      const reply = await this.#ask(thread, async () => this.#mount.lookup(thread, directory, name));
      if (reply.ino === cached.ino) {
        return Object.assign(cached, { untilMs: this.#until(reply.validities.entry) });
      }
    }
    if (this.#dentries.get(key) === cached) this.#dentries.delete(key);
    return await this.#locked(async () => {
      const reply = await this.#ask(thread, async () => this.#mount.lookup(thread, directory, name));
      const dentry = { ino: reply.ino, untilMs: this.#until(reply.validities.entry) };
      this.#dentries.set(key, dentry);
      return dentry;
    });
  }

  async #attributes(thread: number, ino: number): Promise<number> {
    const inode = this.#inodes.get(ino)!;
    if (inode.untilMs > this.#timers.nowMs()) return inode.version;
    return (await this.#ask(thread, () => this.#mount.getattr(thread, ino))).version;
  }

  /** A notice or a later reply that has overtaken the request keeps its attributes out. */
  async #ask(thread: number, request: () => Promise<AttrReply>): Promise<AttrReply> {
    const sent = this.#stamp;
    const reply = await request();
    await this.#wake(thread);
    if (reply.ino !== 0 && (this.#inodes.get(reply.ino)?.stamp ?? 0) <= sent) {
      const untilMs = this.#until(reply.validities.attr);
      this.#inodes.set(reply.ino, { version: reply.version, untilMs, stamp: ++this.#stamp });
    }
    return reply;
  }

  async #wake(thread: number): Promise<void> {
    this.#runnable.set(thread, this.#random.next());
    await this.#timers.sleep(this.#random.below(12) === 0 ? this.#random.below(120) : 0);
    this.#runnable.delete(thread);
  }

  /** The kernel rounds up to its ticks. */
  #until({ sec, nsec }: Validity): number {
    const ms = sec * 1000 + nsec / 1e6;
    return ms === 0 ? 0 : this.#timers.nowMs() + ms + this.#random.below(20);
  }

  #locked<T>(work: () => Promise<T>): Promise<T> {
    const result = this.#lock.then(work);
    this.#lock = result;
    return result;
  }
}
