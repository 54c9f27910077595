import { getOrInsert } from '../../../base/get-or-insert.ts';

/** Names that were added to the directory of a database, and removed from it. */
export interface NameCounts {
  readonly added: number;
  readonly removed: number;
}

interface Followed {
  watchers: number;
  writes: number;
}

/**
 * What the commits of this gateway have done. An absent key has no version, so WATCH needs these
 * counts to tell whether it existed in between.
 */
export class OwnChanges {
  readonly #names = new Map<number, NameCounts>();
  /** Keys that connections watch, by `KeyState.id`. */
  readonly #followed = new Map<string, Followed>();

  follow(id: string): void {
    getOrInsert(this.#followed, id, () => ({ watchers: 0, writes: 0 })).watchers++;
  }

  unfollow(id: string): void {
    const followed = this.#followed.get(id);
    if (followed !== undefined && --followed.watchers === 0) this.#followed.delete(id);
  }

  /** How many batches have given a followed key a value. */
  writes(id: string): number {
    return this.#followed.get(id)?.writes ?? 0;
  }

  names(database: number): NameCounts {
    return this.#names.get(database) ?? { added: 0, removed: 0 };
  }

  /** A batch with this key has taken effect. */
  committed(
    { id, database, written }: { readonly id: string; readonly database: number; readonly written: boolean },
    { added, removed }: NameCounts,
  ): void {
    const followed = written ? this.#followed.get(id) : undefined;
    if (followed !== undefined) followed.writes++;
    if (added + removed === 0) return;
    const before = this.names(database);
    this.#names.set(database, { added: before.added + added, removed: before.removed + removed });
  }
}
