import { TERM_LEAD_MAX } from '../../../base/limits.ts';
import type { RaftMessage } from '../../../gen/ringfs/v1/raft.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RAFT_STRANGER_TICKS_MAX } from '../limits.ts';

/**
 * Detects members whose term differs too much from that of this replica. The core of the replica
 * with the lower term drops the messages of the other one. So neither follows the other, and an
 * operator has to decide which of them is wrong.
 */
export class TermDistance {
  readonly #logger: Logger;
  readonly #isMember: (id: string) => boolean;
  #apart: { readonly id: string; readonly theirs: number; readonly own: number } | undefined;
  #ticks = 0;

  constructor(logger: Logger, isMember: (id: string) => boolean) {
    this.#logger = logger;
    this.#isMember = isMember;
  }

  onReceive({ from, term }: RaftMessage, own: number): void {
    if (Math.abs(term - own) <= TERM_LEAD_MAX || !this.#isMember(from)) return;
    this.#ticks = 0;
    if (this.#apart !== undefined) return;
    this.#apart = { id: from, theirs: term, own };
    this.#logger.error(this.#apart, 'the term of a member is too far from that of this server');
  }

  /** Clears the alarm once no such message has arrived for a while. */
  tick(): void {
    if (this.#apart !== undefined && this.#ticks++ > RAFT_STRANGER_TICKS_MAX) this.#apart = undefined;
  }

  alarm(): string | undefined {
    if (this.#apart === undefined) return undefined;
    const { id, theirs, own } = this.#apart;
    return (
      `its term is ${own} and that of ${id} is ${theirs}, so that neither follows the other: of the two, remove the one that ` +
      'the other members do not follow (ringfs cluster remove), move its data away and add it again'
    );
  }
}
