import { type RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';

/**
 * The permit to write an entry on the event loop, which saves a lone commit two changes of thread.
 * If the disk stalls then, the follower answers nothing. So the leader gives the permit to one
 * follower at a time, and only while the others keep up its quorum.
 */
export class BlockPermit {
  readonly #isSpare: (id: string) => boolean;
  /** At the leader: the last permit, until its entry is acknowledged. */
  #given: { readonly to: string; readonly term: number; readonly index: number } | undefined;
  /** At a follower: the entry that the last append has permitted. 0: none. */
  #permittedIndex = 0;

  /** `isSpare`: whether the leader has a live quorum without this follower. */
  constructor(isSpare: (id: string) => boolean) {
    this.#isSpare = isSpare;
  }

  /** Whether `message`, which is sent now, carries the permit. */
  gives({ type, to, term, index, commit, entries }: RaftMessage): boolean {
    // With more commits under way, the follower has other work during its write.
    if (type !== RaftMessageType.APPEND || entries.length !== 1 || index !== commit) return false;
    if (this.#given?.term === term && this.#given.to !== to) return false;
    if (!this.#isSpare(to)) return false;
    this.#given = { to, term, index: index + 1 };
    return true;
  }

  onReceive({ type, from, term, index, reject, mayBlock }: RaftMessage): void {
    if (type === RaftMessageType.APPEND) this.#permittedIndex = mayBlock === true ? index + 1 : 0;
    const given = this.#given;
    if (type !== RaftMessageType.APPEND_RESPONSE || reject || given === undefined) return;
    if (from === given.to && term === given.term && index >= given.index) this.#given = undefined;
  }

  /** Whether the write that ends with the entry at `index` may block. */
  permits(index: number): boolean {
    return index === this.#permittedIndex;
  }
}
