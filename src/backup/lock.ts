import { z } from 'zod';
import { toHex } from '../base/bytes.ts';
import { msOfInstant } from '../base/instant.ts';
import type { Random } from '../base/random.ts';
import type { TimerHandle, Timers } from '../ports/clock.ts';
import type { ObjectStore } from '../ports/object-store.ts';
import { BackupError } from './backup-error.ts';
import { LOCK_AGE_MS_MAX, LOCK_RENEWAL_MS } from './limits.ts';
import { decoded } from './named-objects.ts';

const LOCKS = 'locks/';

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
 */
export class Lock {
  readonly #c: LockComponents;
  readonly #work: Note['work'];
  readonly #name: string;
  #renewedMs: number;
  #timer: TimerHandle | undefined;
  #renewing: Promise<void> = Promise.resolve();
  #isReleased = false;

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
      await lock.#refuseOthers();
      lock.#renewLater();
      return await run(lock);
    } finally {
      await lock.#release();
    }
  }

  /** Throws BackupError if others may have ignored the lock. The wall clock counts sleep too. */
  check(): void {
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
    this.check();
    await store.put(this.#name, new TextEncoder().encode(`${JSON.stringify(note)}\n`));
    this.check();
    this.#renewedMs = note.timeMs;
  }

  #renewLater(): void {
    if (this.#isReleased) return;
    this.#timer = this.#c.timers.after(LOCK_RENEWAL_MS, () => {
      this.#renewing = this.#renew()
        .catch(() => undefined)
        .then(() => this.#renewLater());
    });
  }

  async #refuseOthers(): Promise<void> {
    const { store, self } = this.#c;
    for await (const name of store.list(LOCKS)) {
      const bytes = name === this.#name ? undefined : await store.get(name);
      if (bytes === undefined) continue;
      const note = decoded((text) => schema.parse(JSON.parse(new TextDecoder().decode(text))), bytes);
      if (
        note === undefined ||
        this.#nowMs() - note.timeMs > LOCK_AGE_MS_MAX ||
        self.hasEnded(note.process)
      ) {
        await store.delete([name]);
      } else if (note.work === 'prune' || this.#work === 'prune') {
        throw new BackupError(
          `${note.holder} is ${note.work === 'prune' ? 'pruning' : 'making a backup'} there`,
          `try again later; the lock of a killed run ends after ${LOCK_AGE_MS_MAX / 60_000} minutes`,
        );
      }
    }
  }

  /** Never rejects. A lock that stays expires. */
  async #release(): Promise<void> {
    this.#isReleased = true;
    this.#timer?.cancel();
    await this.#renewing;
    await this.#c.store.delete([this.#name]).catch(() => undefined);
  }
}
