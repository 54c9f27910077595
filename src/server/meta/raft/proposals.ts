import { assert } from '../../../base/assert.ts';
import type { RaftEntry } from '../../../gen/ringfs/v1/raft.ts';
import { type Applied, ProposalLostError } from '../replica/replica.ts';

interface Pending {
  readonly term: number;
  readonly resolve: (applied: Applied) => void;
  readonly reject: (error: Error) => void;
}

export type AppliedListener = (batch: readonly Applied[]) => void;

/** Pending proposals of this leader, by log index. */
export class Proposals {
  readonly #listeners: readonly AppliedListener[];
  readonly #pending = new Map<number, Pending>();

  constructor(listeners: readonly AppliedListener[]) {
    this.#listeners = listeners;
  }

  get size(): number {
    return this.#pending.size;
  }

  /**
   * Resolves when the entry proposed at `index` in `term` has been applied. Rejects with
   * ProposalLostError.
   */
  wait(index: number, term: number): Promise<Applied> {
    return new Promise((resolve, reject) => {
      // The entry of an earlier proposal at the same index has been overwritten.
      this.#reject(index);
      this.#pending.set(index, { term, resolve, reject });
    });
  }

  /**
   * Reports `outcomes` to the listeners, then settles the proposals at the indexes of `entries`,
   * which were applied. `outcomes` has one element for each entry that carried a command.
   */
  settle(entries: readonly RaftEntry[], outcomes: readonly Applied[]): void {
    if (outcomes.length > 0) for (const listener of this.#listeners) listener(outcomes);
    if (this.#pending.size === 0) return;
    for (const applied of outcomes) {
      const pending = this.#pending.get(applied.index);
      if (pending === undefined || pending.term !== applied.term) continue;
      this.#pending.delete(applied.index);
      pending.resolve(applied);
    }
    // At the other indexes, an entry of another term was committed instead of the proposed one.
    for (const entry of entries) this.#reject(entry.index);
  }

  /**
   * Rejects all proposals after a loss of leadership. The next leader may still commit the entries.
   */
  rejectAll(): void {
    for (const index of [...this.#pending.keys()]) this.#reject(index);
    assert(this.#pending.size === 0, 'no proposal is left waiting');
  }

  #reject(index: number): void {
    const pending = this.#pending.get(index);
    if (pending === undefined) return;
    this.#pending.delete(index);
    pending.reject(new ProposalLostError(`leadership was lost while entry ${index} was in flight`));
  }
}
