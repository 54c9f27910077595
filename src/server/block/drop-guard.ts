import { assert } from '../../base/assert.ts';
import type { BlockId } from '../../base/ids.ts';

interface Drop {
  /** An operation has relied on the copy since the drop began. */
  givenUp: boolean;
  /** Set once the delete has started. Never rejects. */
  deletion: Promise<void> | undefined;
}

/**
 * Orders drops of excess replicas and the operations that rely on a copy, such as a put, or an
 * answer that the copy is here. A drop begins, asks the owners, and deletes.
 *
 * - An operation that started before the drop began ends before `begin` resolves. So the drop asks
 *   the owners for everything that the operation stored or reported.
 * - An operation that starts while the drop asks makes it give up.
 * - An operation that comes during the delete waits for its end, and finds no copy.
 */
export class DropGuard {
  readonly #drops = new Map<BlockId, Drop>();
  readonly #uses = new Set<Promise<unknown>>();

  /** True from the beginning of a drop to its end. */
  has(id: BlockId): boolean {
    return this.#drops.has(id);
  }

  /** The copies whose drop has begun and not ended. */
  ids(): Iterable<BlockId> {
    return this.#drops.keys();
  }

  /** Runs an operation that relies on these copies. */
  async use<T>(ids: readonly BlockId[], action: () => Promise<T>): Promise<T> {
    while (this.#drops.size > 0) {
      const deletions = ids.flatMap((id) => this.#drops.get(id)?.deletion ?? []);
      if (deletions.length === 0) break;
      await Promise.all(deletions);
    }
    if (this.#drops.size > 0) {
      for (const id of ids) {
        const drop = this.#drops.get(id);
        if (drop !== undefined) drop.givenUp = true;
      }
    }
    const running = action();
    this.#uses.add(running);
    try {
      return await running;
    } finally {
      this.#uses.delete(running);
    }
  }

  /** Begins a drop of each copy. Resolves when all operations that started before have ended. */
  async begin(ids: readonly BlockId[]): Promise<void> {
    for (const id of ids) {
      assert(!this.#drops.has(id), 'a copy has one drop at a time');
      this.#drops.set(id, { givenUp: false, deletion: undefined });
    }
    await Promise.allSettled([...this.#uses]);
  }

  /**
   * Ends a drop. Calls `remove`, which deletes the copy, unless the drop was given up. The call is
   * synchronous, so what the caller has just checked still holds. Resolves with whether the copy
   * was deleted.
   */
  async finish(id: BlockId, remove: () => Promise<boolean>): Promise<boolean> {
    const drop = this.#drops.get(id);
    assert(drop !== undefined && drop.deletion === undefined, 'a drop begins before it ends');
    if (drop.givenUp) return false;
    const removal = remove();
    const ended = (): void => {
      this.#drops.delete(id);
    };
    drop.deletion = removal.then(ended, ended);
    return await removal;
  }

  /** Gives up the drops of these copies whose delete has not started. */
  end(ids: readonly BlockId[]): void {
    for (const id of ids) if (this.#drops.get(id)?.deletion === undefined) this.#drops.delete(id);
  }
}
