import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { ifGone } from './system-errors.ts';

const INTERVAL_MS_MIN = 2_000;
/** A large folder is listed less often: the pause is so many times the time of a look. */
const INTERVAL_FACTOR = 200;
const INTERVAL_MS_MAX = 10_000;

/**
 * The files that a store has in a folder. A deleted file still takes synced writes through its
 * descriptor, and they are gone at the next start. Only a look at the folder shows that.
 */
export class ExpectedFiles {
  readonly #directory: string;
  readonly #onLost: ((reason: string) => void) | undefined;
  readonly #names = new Set<string>();
  #dueMs = 0;

  constructor(directory: string, onLost: ((reason: string) => void) | undefined) {
    this.#directory = directory;
    this.#onLost = onLost;
  }

  /** Call it once the file exists. */
  add(name: string): void {
    this.#names.add(name);
  }

  /** Call it before the file is removed. */
  forget(name: string): void {
    this.#names.delete(name);
  }

  /** Begins a look if one is due. Call it about once a second. Errors are left to the store. */
  check(): void {
    if (this.#onLost === undefined || performance.now() < this.#dueMs) return;
    this.#dueMs = Number.POSITIVE_INFINITY;
    const startMs = performance.now();
    void this.#look()
      .catch(() => undefined)
      .then(() => {
        const pauseMs = INTERVAL_FACTOR * (performance.now() - startMs);
        this.#dueMs = performance.now() + Math.min(Math.max(INTERVAL_MS_MIN, pauseMs), INTERVAL_MS_MAX);
      });
  }

  async #look(): Promise<void> {
    const before = [...this.#names];
    const found = new Set(await readdir(this.#directory).catch(ifGone<string[]>([])));
    const lost = before.find((name) => !found.has(name) && this.#names.has(name));
    if (lost !== undefined) this.#onLost?.(`${join(this.#directory, lost)} has been deleted`);
  }
}
