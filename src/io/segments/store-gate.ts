import type { BlockId } from '../../base/ids.ts';
import { BlockStoreError } from '../../ports/block-store.ts';
import { storeError } from './store-error.ts';

/** Admits the reads and changes of a store until it closes. They throw only BlockStoreError. */
export class StoreGate {
  readonly #closing: AbortSignal;
  /** The present change of each block. Changes of one block take turns. Never rejects. */
  readonly #busy = new Map<BlockId, Promise<void>>();
  #reads = 0;
  #onReadsDone: (() => void) | undefined;

  constructor(closing: AbortSignal) {
    this.#closing = closing;
  }

  async changesDone(): Promise<void> {
    while (this.#busy.size > 0) await Promise.all(this.#busy.values());
  }

  /** For one caller at a time. */
  async readsDone(): Promise<void> {
    if (this.#reads === 0) return;
    await new Promise<void>((resolve) => {
      this.#onReadsDone = resolve;
    });
  }

  /** Runs a change of a block, after its earlier ones. */
  async exclusive<T>(id: BlockId, change: () => Promise<T>): Promise<T> {
    for (let busy = this.#busy.get(id); busy !== undefined; busy = this.#busy.get(id)) await busy;
    this.#assertOpen();
    const result = change();
    const done = result.then(
      () => {},
      () => {},
    );
    this.#busy.set(id, done);
    try {
      return await result;
    } catch (error) {
      throw storeError(error);
    } finally {
      this.#busy.delete(id);
    }
  }

  async reading<T>(read: () => Promise<T>): Promise<T> {
    this.#assertOpen();
    this.#reads++;
    try {
      return await read();
    } catch (error) {
      throw storeError(error);
    } finally {
      this.#reads--;
      if (this.#reads === 0) this.#onReadsDone?.();
    }
  }

  #assertOpen(): void {
    if (this.#closing.aborted) throw new BlockStoreError('closed', 'block store is closed');
  }
}
