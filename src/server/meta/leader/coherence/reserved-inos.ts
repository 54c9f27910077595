import { RESERVED_INO_RANGES_MAX } from '../../../../base/limits.ts';
import type { InoRange } from '../../../../gen/ringfs/v1/namespace.ts';

/**
 * The inode numbers that are reserved for each session. They show which session may have made an
 * inode by write-behind. So a session is forgotten only when it ends.
 */
export class ReservedInos {
  /** The ranges of each session, in ascending order. */
  readonly #ranges = new Map<number, readonly InoRange[]>();
  /** The lowest number that the next new inode of each session can have. */
  readonly #next = new Map<number, number>();

  add(session: number, range: InoRange): void {
    const others = this.#rangesOf(session).filter(({ end }) => end !== range.end);
    const ranges = [...others, range].sort((a, b) => a.next - b.next);
    this.#ranges.set(session, ranges.slice(-RESERVED_INO_RANGES_MAX));
  }

  /** A batch of the session has made this inode. */
  used(session: number, ino: number): void {
    this.#next.set(session, ino + 1);
  }

  forget(session: number): void {
    this.#ranges.delete(session);
    this.#next.delete(session);
  }

  /** Undefined: no batch of the session has made an inode in this term. */
  nextAfterUse(session: number): number | undefined {
    return this.#next.get(session);
  }

  first(session: number): InoRange | undefined {
    return this.#rangesOf(session)[0];
  }

  last(session: number): InoRange | undefined {
    return this.#rangesOf(session).at(-1);
  }

  includes(session: number, ino: number): boolean {
    return this.#rangesOf(session).some(({ next, end }) => next <= ino && ino < end);
  }

  /** As `includes`. But numbers before the first range may have been reserved too. */
  mayHaveIncluded(session: number, ino: number): boolean {
    return ino < (this.first(session)?.end ?? 0) || this.includes(session, ino);
  }

  #rangesOf(session: number): readonly InoRange[] {
    return this.#ranges.get(session) ?? [];
  }
}
