import { addHash, NO_ROWS_HASH, rowHash } from '../../../src/core/namespace/row-hash.ts';
import { type RaftMessage, RaftMessageType, RaftSnapshotMeta } from '../../../src/gen/ringfs/v1/raft.ts';
import { APPLIED_KEY, NAMESPACE_RANGE } from '../../../src/server/meta/raft/private-rows.ts';
import type { MemoryMetaStorage } from '../../support/raft/memory-meta-storage.ts';
import { Violation, type World } from '../harness/world.ts';

/** Whether the rows on a disk have the hash of their applied mark. */
export function hasRightRows({ stateRows }: MemoryMetaStorage): boolean {
  const mark = stateRows?.getSync(APPLIED_KEY);
  if (stateRows === undefined || mark === undefined) return true;
  const rows = stateRows.scanSync(NAMESPACE_RANGE);
  const hash = rows.reduce((sum, [key, value]) => addHash(sum, rowHash(key, value)), NO_ROWS_HASH);
  return hash === RaftSnapshotMeta.decode(mark).stateHash;
}

/**
 * Raft's promises, as far as its messages show them. They must hold across all stores of a server.
 */
export class RepairChecks {
  readonly #world: World;
  readonly #leaders = new Map<number, string>();
  /** The candidates of each voter, by "term voter". */
  readonly #votes = new Map<string, Set<string>>();
  readonly #committedTerms = new Map<number, number>();
  #acknowledged = { index: 0, term: 0 };

  constructor(world: World) {
    this.#world = world;
  }

  /** `isReplaced`: the sender runs from a store that its successor has shut out. */
  onSend(message: RaftMessage, isReplaced: boolean): void {
    const { type, from, to, term, reject, rejectHint, rejectHintTerm } = message;
    if (type === RaftMessageType.HEARTBEAT) {
      if (isReplaced) this.#fail('old-disk', `${from} leads term ${term} from a replaced disk`);
      this.#leads(from, term);
      this.committed(rejectHint, rejectHintTerm);
    }
    // Nobody counts the vote of a replaced store, as the other checks show.
    if (isReplaced) return;
    if (type === RaftMessageType.VOTE) this.#voted(from, term, from);
    if (type === RaftMessageType.VOTE_RESPONSE && !reject) this.#voted(from, term, to);
  }

  committed(index: number, term: number): void {
    const known = this.#committedTerms.get(index) ?? term;
    if (known !== term) {
      this.#fail('lost-commit', `entry ${index} was committed in the terms ${known} and ${term}`);
    }
    this.#committedTerms.set(index, term);
  }

  acknowledged(index: number, term: number): void {
    this.committed(index, term);
    if (index > this.#acknowledged.index) this.#acknowledged = { index, term };
  }

  beginsToServe(id: string, term: number, applied: number): void {
    const last = this.#acknowledged;
    if (term > last.term && applied <= last.index) {
      this.#fail('lost-commit', `${id} leads without entry ${last.index}`);
    }
  }

  #leads(id: string, term: number): void {
    const known = this.#leaders.get(term) ?? id;
    if (known !== id) this.#fail('two-leaders', `${known} and ${id} lead term ${term}`);
    this.#leaders.set(term, id);
  }

  /** A forgotten vote for a loser does no harm, because that candidate can win no more. */
  #voted(voter: string, term: number, candidate: string): void {
    const earlier = this.#votes.get(`${term} ${voter}`) ?? new Set();
    const leader = this.#leaders.get(term);
    if (leader !== undefined && leader !== candidate && earlier.has(leader) && !earlier.has(candidate)) {
      this.#fail('votes-twice', `${voter} has elected ${leader} in term ${term}, and votes for ${candidate}`);
    }
    this.#votes.set(`${term} ${voter}`, earlier.add(candidate));
  }

  #fail(check: string, message: string): void {
    this.#world.fail(new Violation(check, message));
  }
}
