import { assert } from '../../base/assert.ts';
import { Calls } from './calls.ts';
import { RecordStore, type StoreComponents } from './record-store.ts';
import { TABLES, Tables } from './table.ts';
import type { WriteBuffers } from './write-buffers.ts';

/**
 * The state of a mount that outlives its worker. The other files of this folder save and restore
 * its kinds of records. Nothing reaches the kernel or the cluster before its record is committed.
 * See docs/internals/intent-log.md.
 */
export class IntentLog {
  /** An earlier worker has written the log. */
  readonly isInherited: boolean;
  readonly calls: Calls;
  readonly buffers: WriteBuffers;
  readonly [TABLES]: Tables;
  readonly #store: RecordStore;

  private constructor(store: RecordStore, isInherited: boolean) {
    this.#store = store;
    this.buffers = store.buffers;
    this.isInherited = isInherited;
    this[TABLES] = new Tables(store);
    this.calls = new Calls(this[TABLES]);
  }

  /** Throws TakeoverError. */
  static create(components: StoreComponents): IntentLog {
    return new IntentLog(RecordStore.create(components), false);
  }

  /** The last worker must have ended. Throws TakeoverError. */
  static open(components: StoreComponents): IntentLog {
    return new IntentLog(RecordStore.open(components), true);
  }

  /**
   * Grows with each record. Numbers that are recorded before their use stay unique if they begin
   * here.
   */
  get nextId(): number {
    return this.#store.nextId;
  }

  /** A successor sees all changes of `work` or none. So `work` must neither reply nor send. */
  atomically<T>(work: () => T): T {
    this.#store.begin();
    try {
      return work();
    } finally {
      this.#store.end();
    }
  }

  /** To be called before a message that relies on records. */
  assertCommitted(): void {
    assert(!this.#store.inTransaction, 'nothing is sent before its record is committed');
  }

  /** Lets the log grow until it holds so many written bytes. */
  fit(writtenBytes: number): void {
    this.#store.fit(writtenBytes);
  }

  /** If not, a writer should wait until earlier data is stored. */
  hasRoom(bytes: number, isStream?: boolean): boolean {
    return this.#store.hasRoom(bytes, isStream);
  }

  /** Stops the timers. The records stay. */
  close(): void {
    this.#store.close();
  }
}

/** For the parts that work with and without a log. */
export const atomically = <T>(log: IntentLog | undefined, work: () => T): T =>
  log === undefined ? work() : log.atomically(work);
