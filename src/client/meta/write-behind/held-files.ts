import { count } from '../../../base/counts.ts';
import { DELEGATIONS_PER_SESSION_MAX } from '../../../base/limits.ts';
import { LruMap } from '../../../base/lru-map.ts';
import type { Delegation, EntryEdit } from '../../../gen/ringfs/v1/namespace.ts';
import type { Place } from '../replay/steps.ts';

/**
 * With so many files, a client gives back the half that it has not used for longest. The cluster
 * rewrites the list of a session's delegations with each grant, so the list must stay short.
 */
export const FILES_HELD_MAX = DELEGATIONS_PER_SESSION_MAX / 16;

interface HeldFile {
  readonly epoch: number;
  /** The file was used since the last call of `idle`. */
  isUsed: boolean;
  /** The name that this client has last given it. */
  place: Place | undefined;
}

/** The files that are delegated to this client by themselves, and not with their directory. */
export class HeldFiles {
  readonly #files = new LruMap<number, HeldFile>();
  /** For each inode, the number of unanswered batches that give it back. */
  readonly #returning = new Map<number, number>();

  get size(): number {
    return this.#files.size;
  }

  /** The least recently used file is first. */
  get inos(): number[] {
    return [...this.#files.keys()];
  }

  has(ino: number): boolean {
    return this.#files.has(ino);
  }

  /**
   * Returns the grants that must not be used. A batch under way gives their file back, and may end
   * the new delegation.
   */
  granted(delegations: readonly Delegation[]): number[] {
    const unusable: number[] = [];
    for (const { ino, epoch } of delegations) {
      if (this.#returning.has(ino)) unusable.push(ino);
      else this.#files.set(ino, { epoch, isUsed: true, place: undefined });
    }
    return unusable;
  }

  /** Counts as a use. */
  delegationOf(ino: number): Delegation | undefined {
    const file = this.#files.get(ino);
    if (file === undefined) return undefined;
    file.isUsed = true;
    return { ino, epoch: file.epoch };
  }

  /** The files that were not used since the last call. */
  idle(): number[] {
    return this.inos.filter((ino) => {
      const file = this.#files.peek(ino)!;
      const isIdle = !file.isUsed;
      file.isUsed = false;
      return isIdle;
    });
  }

  /** The files to give back because there are too many. */
  surplus(): number[] {
    return this.size < FILES_HELD_MAX ? [] : this.inos.slice(0, this.size - FILES_HELD_MAX / 2);
  }

  /** Follows a change of this client. Other clients can make the cache drop the directory. */
  named(entries: readonly EntryEdit[]): void {
    for (const { parent, name, after } of entries) {
      const file = after && this.#files.peek(after.ino);
      if (file !== undefined) file.place = { parent, name: new Uint8Array(name) };
    }
  }

  /** Adds the known names of those files for which `isWanted` holds. */
  notePlaces(isWanted: (ino: number) => boolean, places: Map<number, Place>): void {
    for (const ino of this.#files.keys()) {
      const place = this.#files.peek(ino)?.place;
      if (place !== undefined && isWanted(ino)) places.set(ino, place);
    }
  }

  end(inos: readonly number[]): void {
    for (const ino of inos) this.#files.delete(ino);
  }

  /** Whether a batch under way gives this file or directory back. */
  isReturning(ino: number): boolean {
    return this.#returning.has(ino);
  }

  /** No grant of these inodes is used until `giveBack` has resolved. */
  async returning(inos: readonly number[], giveBack: () => Promise<void>): Promise<void> {
    for (const ino of inos) count(this.#returning, ino, 1);
    await giveBack();
    for (const ino of inos) count(this.#returning, ino, -1);
  }
}
