import { toBinary } from '../../../base/bytes.ts';
import { blockKey, inodeKey } from '../keys.ts';
import { BLOCK } from '../rows.ts';
import { readForms } from '../tiers/read.ts';
import type { Row, RowSource } from '../types.ts';
import { blockIdOfHoldKey, copyKey, diedOfCopyKey } from './keys.ts';
import { type Lifetime, lifetimeOf } from './lifetime.ts';
import type { Scope, Scopes } from './scopes.ts';

/** Dropping the moments before the log index `died` frees `bytes`. */
export interface Cut {
  readonly died: number;
  readonly bytes: number;
}

/**
 * Counts the blocks that leave the block nodes if history is dropped. A block does not count if a
 * file or a snapshot has it, or if it is in a bucket.
 */
export class Freeable {
  readonly #source: RowSource;
  readonly #scopes: Scopes;
  /** By the `died` of the last version that has each block. */
  readonly #bytes = new Map<number, number>();
  /** Blocks of which only some holds were seen. */
  readonly #shared = new Map<string, { readonly holds: number; readonly died: number }>();
  #sorted: (readonly [died: number, bytes: number])[] | undefined;

  constructor(source: RowSource, scopes: Scopes) {
    this.#source = source;
    this.#scopes = scopes;
  }

  /** Takes each row of the table of holds once. */
  async add(page: readonly Row[], snapshots: readonly Scope[]): Promise<void> {
    const ids = page.map(([key]) => blockIdOfHoldKey(key));
    const blocks = (await this.#source.getMany(ids.map(blockKey))).map((row) => row && BLOCK.decode(row));
    const forms = await readForms(this.#source, ids);
    for (const [at, [key, value]] of page.entries()) {
      const block = blocks[at];
      if (block === undefined || block.refs !== block.holds || forms[at]?.dataFragments === 0) continue;
      if (await this.#scopes.need(snapshots, key, value)) continue;
      const id = toBinary(ids[at]!);
      const seen = this.#shared.get(id) ?? { holds: 0, died: 0 };
      const died = Math.max(seen.died, await this.#endOf(lifetimeOf(key, value)));
      this.#shared.delete(id);
      if (seen.holds + 1 < block.holds) this.#shared.set(id, { holds: seen.holds + 1, died });
      else this.#bytes.set(died, (this.#bytes.get(died) ?? 0) + block.length);
    }
    this.#sorted = undefined;
  }

  /**
   * A hold goes with its last version. That of a deleted file dies later, when the file is reaped.
   */
  async #endOf({ ino, born, died }: Lifetime): Promise<number> {
    const range = { gte: copyKey(inodeKey(ino), born + 1), lt: copyKey(inodeKey(ino), died + 1) };
    for await (const [key] of this.#source.scan({ ...range, limit: 1, reverse: true })) {
      return diedOfCopyKey(key);
    }
    return died;
  }

  /** The earliest cut that frees `bytes`, or as much as possible. It keeps the moment `horizon`. */
  cutFor(bytes: number, horizon: number): Cut {
    this.#sorted ??= [...this.#bytes].sort(([a], [b]) => a - b);
    const cut = { died: 0, bytes: 0 };
    for (const [died, freed] of this.#sorted) {
      if (died > horizon || cut.bytes >= bytes) break;
      cut.died = died;
      cut.bytes += freed;
    }
    return cut;
  }
}
