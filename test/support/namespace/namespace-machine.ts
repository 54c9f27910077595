import { applyCommand, decodeCommand, prefetchKeys } from '../../../src/core/namespace/apply.ts';
import { RowView } from '../../../src/core/namespace/row-view.ts';
import { type ApplyOutcome, RowNotLoaded } from '../../../src/core/namespace/types.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import { MemoryKvStore } from './memory-kv-store.ts';

export interface NamespaceMachineOptions {
  /** Default 16 MiB. */
  readonly cacheBytesMax?: number;
  /**
   * False: no row is loaded before a command or while it runs. So every first access misses, and
   * the command is applied again. Default true.
   */
  readonly prefetch?: boolean;
}

/**
 * The namespace state machine over a MemoryKvStore, driven as by a replica but synchronously.
 * Commands are encoded and decoded, and rows pass through the view.
 */
export class NamespaceMachine {
  readonly store: MemoryKvStore;
  readonly view: RowView;
  readonly #prefetch: boolean;
  #index = 0;
  /** Number of commands applied again because a row was not loaded. */
  retries = 0;
  /** Number of rows that were read while a command ran. */
  blockingReads = 0;

  constructor(options: NamespaceMachineOptions = {}, store: MemoryKvStore = new MemoryKvStore()) {
    this.store = store;
    this.#prefetch = options.prefetch ?? true;
    const getSync = (key: Uint8Array): Uint8Array | undefined => {
      this.blockingReads++;
      return this.#stored(key);
    };
    this.view = new RowView({
      cacheBytesMax: options.cacheBytesMax ?? 16 * 1024 * 1024,
      store: this.#prefetch ? { getSync } : undefined,
    });
  }

  /** The index of the last command applied. */
  get index(): number {
    return this.#index;
  }

  /** Leaves a gap in the log, as the load of a dump does. */
  skipIndexes(count: number): void {
    this.#index += count;
  }

  apply(command: Command): ApplyOutcome {
    return this.applyBatch([Command.encode(command).finish()])[0]!;
  }

  /** Applies encoded commands under the next indexes. Stores their writes as one batch. */
  applyBatch(batch: readonly Uint8Array[]): ApplyOutcome[] {
    const outcomes = batch.map((bytes) => {
      this.#index++;
      // Transports and RocksDB deliver Buffers, whose slice() shares memory. Test with the same
      // type.
      const command = decodeCommand(Buffer.from(bytes));
      if (this.#prefetch) this.#load(prefetchKeys(command));
      return this.#applyLoaded(command);
    });
    this.store.writeSync(this.view.takeWrites());
    return outcomes;
  }

  #applyLoaded(command: Command): ApplyOutcome {
    for (;;) {
      try {
        return applyCommand(this.view, this.#index, command);
      } catch (error) {
        if (!(error instanceof RowNotLoaded)) throw error;
        this.retries++;
        this.#load(error.keys);
      }
    }
  }

  #load(keys: readonly Uint8Array[]): void {
    for (const key of this.view.missing(keys)) this.view.load(key, this.#stored(key));
  }

  #stored(key: Uint8Array): Uint8Array | undefined {
    const value = this.store.getSync(key);
    return value === undefined ? undefined : Buffer.from(value);
  }
}
