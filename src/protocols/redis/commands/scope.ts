import type { Counters } from '../info.ts';
import type { Reply } from '../resp/reply.ts';
import type { ScriptCache } from '../scripts/script-cache.ts';
import type { Value, View } from '../store/view.ts';

/** The keys of one database, for one command. */
export class Scope {
  readonly #view: View;
  readonly database: number;
  readonly scripts: ScriptCache;
  /** Present if `get` counts hits and misses. */
  readonly #counters: Counters | undefined;

  constructor(view: View, database: number, scripts: ScriptCache, counters?: Counters) {
    this.#view = view;
    this.database = database;
    this.scripts = scripts;
    this.#counters = counters;
  }

  /** The cluster's time in milliseconds. It stays the same during a command. */
  get nowMs(): number {
    return this.#view.nowMs;
  }

  in(database: number): Scope {
    return new Scope(this.#view, database, this.scripts, this.#counters);
  }

  /** Runs a command of a script. A ReplyError is returned, and undoes the command's changes. */
  async attempt(command: () => Promise<Reply>): Promise<Reply> {
    return await this.#view.attempt(command);
  }

  /** See View. */
  hold(bytes: number): void {
    this.#view.hold(bytes);
  }

  async get(key: Uint8Array): Promise<Value | undefined> {
    const { value } = await this.#view.state(this.database, key);
    if (this.#counters !== undefined) this.#counters[value === undefined ? 'misses' : 'hits']++;
    return value;
  }

  async read(key: Uint8Array): Promise<Uint8Array | undefined> {
    const value = await this.get(key);
    return value && (await this.#view.read(value));
  }

  async bytesOf(value: Value): Promise<Uint8Array> {
    return await this.#view.read(value);
  }

  async set(key: Uint8Array, bytes: Uint8Array, deadlineMs?: number): Promise<void> {
    await this.put(key, { content: { size: bytes.length, bytes }, deadlineMs });
  }

  /** Undefined removes the key. */
  async put(key: Uint8Array, value: Value | undefined): Promise<void> {
    this.#view.change(await this.#view.state(this.database, key), value);
  }
}
