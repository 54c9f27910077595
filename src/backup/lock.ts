import * as z from 'zod';
import { assert } from '../base/assert.ts';
import { toHex } from '../base/bytes.ts';
import { msOfInstant } from '../base/instant.ts';
import type { Random } from '../base/random.ts';
import type { TimerHandle, Timers } from '../ports/clock.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError, PlaceBusy } from './backup-error.ts';
import { LOCK_AGE_MS_MAX, LOCK_RENEWAL_MS } from './limits.ts';
import { decoded } from './named-objects.ts';

const LOCKS = 'locks/';
/** Has the name of the lock of the last prune, or of the run that has broken that lock. */
const FENCE = 'fence';
const LOCK_NAME = /^locks\/[0-9a-f]{32}$/;
const DELETES_PER_CHECK = 64;

const schema = z.object({
  work: z.enum(['create', 'prune']),
  /** For people. */
  holder: z.string(),
  /** Tells a process of the same machine whether the holder lives. */
  process: z.string(),
  timeMs: z.number(),
});

type Note = z.infer<typeof schema>;

export interface LockComponents {
  readonly store: ObjectStore;
  readonly timers: Timers;
  readonly random: Random;
  readonly self: Pick<Note, 'holder' | 'process'> & { readonly hasEnded: (process: string) => boolean };
}

/**
 * Keeps a prune and all other writers apart. Each writes its lock first, and then looks for others.
 * So of two that begin together, at least one sees the other.
 *
 * A wrong clock breaks a living lock, and a listing may hide one. So a prune also moves the fence
 * before it reads anything. A holder that finds its lock gone or the fence moved gives up.
 */
export class Lock {
  readonly #c: LockComponents;
  readonly #work: Note['work'];
  readonly #name: string;
  #renewedMs: number;
  #timer: TimerHandle | undefined;
  #renewing: Promise<void> = Promise.resolve();
  #isReleased = false;
  #isLost = false;
  #fence = '';

  private constructor(components: LockComponents, work: Note['work']) {
    this.#c = components;
    this.#work = work;
    this.#name = `${LOCKS}${toHex(components.random.bytes(16))}`;
    this.#renewedMs = this.#nowMs();
  }

  /** Throws BackupError, ObjectStoreError. */
  static async holding<T>(
    components: LockComponents,
    work: Note['work'],
    run: (lock: Lock) => Promise<T>,
  ): Promise<T> {
    const lock = new Lock(components, work);
    try {
      await lock.#renew();
      await lock.#exclude();
      lock.#renewLater();
      return await run(lock);
    } finally {
      await lock.#release();
    }
  }

  /** Proves that no conflicting run has begun. Throws BackupError, ObjectStoreError. */
  async confirm(): Promise<void> {
    this.#check();
    const [own, fence] = await Promise.all([this.#c.store.get(this.#name), this.#readFence()]);
    this.#isLost ||= own === undefined || fence !== this.#fence;
    this.#check();
  }

  /** Deletes objects for as long as the lock holds. Throws BackupError, ObjectStoreError. */
  async delete(names: Iterable<string> | AsyncIterable<string>): Promise<void> {
    assert(this.#work === 'prune', 'only the holder of the exclusive lock deletes');
    const batch: string[] = [];
    const flush = async (): Promise<void> => {
      await this.confirm();
      await this.#c.store.delete(batch.splice(0));
    };
    for await (const name of names) if (batch.push(name) === DELETES_PER_CHECK) await flush();
    if (batch.length > 0) await flush();
  }

  async #readFence(): Promise<string> {
    return new TextDecoder().decode(await this.#c.store.get(FENCE));
  }

  /** The wall clock counts sleep too. */
  #check(): void {
    if (this.#isLost) {
      throw new BackupError(
        'the lock was lost: another run has taken it, or the disk is gone',
        'compare the clocks of the machines that use this place, and run the command again',
      );
    }
    // A put of a failed run may end after the run.
    if (this.#isReleased) throw new BackupError('the lock was given up');
    if (this.#nowMs() - this.#renewedMs < LOCK_AGE_MS_MAX / 2) return;
    throw new BackupError(
      'the lock has expired: this machine has slept, or the store was away',
      'run the command again',
    );
  }

  #nowMs(): number {
    return msOfInstant(this.#c.timers.wallTime());
  }

  async #renew(): Promise<void> {
    const { store, self } = this.#c;
    const note: Note = {
      work: this.#work,
      holder: self.holder,
      process: self.process,
      timeMs: this.#nowMs(),
    };
    this.#check();
    await store.put(this.#name, new TextEncoder().encode(`${JSON.stringify(note)}\n`));
    this.#check();
    this.#renewedMs = note.timeMs;
  }

  #renewLater(): void {
    if (this.#isReleased) return;
    this.#timer = this.#c.timers.after(LOCK_RENEWAL_MS, () => {
      this.#renewing = this.confirm()
        .then(() => this.#renew())
        .catch(() => undefined)
        .then(() => this.#renewLater());
    });
  }

  async #exclude(): Promise<void> {
    const { store } = this.#c;
    this.#fence = await this.#readFence();
    const others = new Set(LOCK_NAME.test(this.#fence) ? [this.#fence] : []);
    for await (const name of store.list(LOCKS)) others.add(name);
    const broken = await this.#breakStale(others);
    if (this.#work !== 'prune' && !broken.includes('prune')) return;
    await store.put(FENCE, new TextEncoder().encode(this.#name));
    this.#fence = this.#name;
  }

  /** Returns the work of the locks that it has deleted. Throws BackupError at one that holds. */
  async #breakStale(names: Iterable<string>): Promise<Note['work'][]> {
    const { store, self } = this.#c;
    const broken: Note['work'][] = [];
    for (const name of names) {
      const bytes = name === this.#name ? undefined : await store.get(name);
      if (bytes === undefined) continue;
      const note = decoded((text) => schema.parse(JSON.parse(new TextDecoder().decode(text))), bytes);
      if (
        note === undefined ||
        this.#nowMs() - note.timeMs > LOCK_AGE_MS_MAX ||
        self.hasEnded(note.process)
      ) {
        await store.delete([name]);
        broken.push(note?.work ?? 'prune');
      } else if (note.work === 'prune' || this.#work === 'prune') {
        throw new PlaceBusy(
          `${note.holder} is ${note.work === 'prune' ? 'pruning' : 'making a backup'} there`,
          `try again later; the lock of a killed run ends after ${LOCK_AGE_MS_MAX / 60_000} minutes, or when you delete ${name}`,
        );
      }
    }
    return broken;
  }

  /** Never rejects. A lock that stays expires. */
  async #release(): Promise<void> {
    this.#isReleased = true;
    this.#timer?.cancel();
    await this.#renewing;
    await this.#c.store.delete([this.#name]).catch(() => undefined);
  }
}
