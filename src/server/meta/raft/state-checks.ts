import type { ServerId } from '../../../base/ids.ts';
import { hashText } from '../../../core/namespace/row-hash.ts';
import type { StateCheckStatus } from '../../../gen/ringfs/v1/admin.ts';
import { Command, type StateVerdict } from '../../../gen/ringfs/v1/namespace.ts';
import { type RaftMessage, RaftMessageType, type RaftStateHash } from '../../../gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { STATE_CHECKS_KEPT } from '../limits.ts';
import { StateDivergedError } from './errors.ts';
import type { Leadership } from './leadership.ts';
import type { StateCheckLimits } from './state-check-limits.ts';
import type { StateStore } from './state-store.ts';

export interface StateChecksComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly leadership: Leadership;
  readonly state: Pick<StateStore, 'applied'>;
  /** Rejects if the command may not have been committed. It is then proposed again later. */
  readonly propose: (command: Uint8Array) => Promise<unknown>;
}

/** The hashes of the servers at one CheckState command. The hash of this replica is one of them. */
interface Comparison {
  readonly index: number;
  readonly hashes: Map<string, number>;
  /** The time at which the first difference was seen. */
  differentSinceMs: number | undefined;
  judged: boolean;
}

/** The hash of another server at an index, and the hash of this replica at the same index. */
interface HashReport {
  readonly index: number;
  readonly own: number;
  readonly other: number;
}

export const CHECK_STATE = Command.encode({ body: { $case: 'checkState', value: {} } }).finish();

/**
 * Compares the states of the replicas while they serve.
 *
 * At intervals, the leader commits a CheckState command, which changes nothing. Each replica
 * records the hash of its rows at this entry. The followers report their hash to the leader with
 * their heartbeat responses.
 *
 * If the hashes differ and a majority of the voters has the same one, the leader commits this hash
 * as the verdict. Each replica that had another hash then stops. This may be the leader itself.
 * Without such a majority it is unknown which replicas are wrong, so the leader only raises an
 * alarm.
 */
export class StateChecks {
  readonly #c: StateChecksComponents;
  readonly #options: Pick<StateCheckLimits, 'intervalMs' | 'waitMs'>;
  readonly #self: ServerId;
  /** Comparisons for which this replica has a hash, oldest first. */
  #comparisons: Comparison[] = [];
  /** The last report of each server for which this replica has a hash. Only used at the leader. */
  readonly #reports = new Map<string, HashReport>();
  #nextCheckMs: number;
  #term: number | undefined;
  #proposing = false;

  constructor(
    components: StateChecksComponents,
    self: ServerId,
    options: Pick<StateCheckLimits, 'intervalMs' | 'waitMs'>,
  ) {
    this.#c = components;
    this.#self = self;
    this.#options = options;
    this.#nextCheckMs = components.timers.nowMs() + options.intervalMs;
  }

  get #latest(): Comparison | undefined {
    return this.#comparisons.at(-1);
  }

  /** Undefined unless a recent CheckState command has this index. */
  hashAt(index: number): number | undefined {
    return this.#comparisons.find((c) => c.index === index)?.hashes.get(this.#self);
  }

  // At every replica ------------------------------------------------------------------------------

  /** Called when a CheckState command was applied. */
  onStateHash(index: number, hash: number): void {
    const hashes = new Map([[this.#self as string, hash]]);
    this.#comparisons.push({ index, hashes, differentSinceMs: undefined, judged: false });
    if (this.#comparisons.length > STATE_CHECKS_KEPT) this.#comparisons.shift();
  }

  /** Throws StateDivergedError if this replica had another hash than the majority. */
  onVerdict({ index, hash }: StateVerdict): void {
    const own = this.hashAt(index);
    if (own === undefined || own === hash) return;
    throw new StateDivergedError(
      `its rows differ from those of the other replicas: at log index ${index} their hash was ${hashText(own)}, ` +
        `and ${hashText(hash)} at a majority`,
    );
  }

  /** Adds the latest hash of this replica to the heartbeat responses among `messages`. */
  outgoing(messages: readonly RaftMessage[]): readonly RaftMessage[] {
    const latest = this.#latest;
    const hash = latest?.hashes.get(this.#self);
    if (latest === undefined || hash === undefined) return messages;
    const stateHash: RaftStateHash = { index: latest.index, hash };
    return messages.map((m) =>
      m.type === RaftMessageType.HEARTBEAT_RESPONSE && !m.reject ? { ...m, stateHash } : m,
    );
  }

  // At the leader ---------------------------------------------------------------------------------

  onReceive({ from, stateHash }: RaftMessage): void {
    if (stateHash === undefined) return;
    const { index, hash: other } = stateHash;
    const comparison = this.#comparisons.find((c) => c.index === index);
    const own = comparison?.hashes.get(this.#self);
    if (comparison === undefined || own === undefined) return;
    comparison.hashes.set(from, other);
    this.#reports.set(from, { index, own, other });
  }

  tick(): void {
    const { leadership, timers } = this.#c;
    const { term } = leadership;
    if (term !== this.#term) this.#onTerm(term);
    if (term === undefined || this.#proposing) return;
    for (const comparison of this.#comparisons) this.#judge(comparison);
    const nowMs = timers.nowMs();
    if (nowMs < this.#nextCheckMs) return;
    this.#nextCheckMs = nowMs + this.#options.intervalMs;
    // No check is needed if nothing was committed since the last one.
    if (leadership.standing.commit > (this.#latest?.index ?? 0)) this.#propose(CHECK_STATE);
  }

  /**
   * Drops the hashes of the other servers. They report again with their next heartbeat responses.
   */
  #onTerm(term: number | undefined): void {
    this.#term = term;
    this.#reports.clear();
    for (const comparison of this.#comparisons) {
      for (const id of [...comparison.hashes.keys()]) if (id !== this.#self) comparison.hashes.delete(id);
      comparison.differentSinceMs = undefined;
      comparison.judged = false;
    }
  }

  #judge(comparison: Comparison): void {
    const { timers, logger } = this.#c;
    const { index, hashes } = comparison;
    const members = this.#members();
    const known = members.filter((id) => hashes.has(id));
    if (comparison.judged || new Set(known.map((id) => hashes.get(id))).size < 2) return;
    comparison.differentSinceMs ??= timers.nowMs();
    const waited = timers.nowMs() - comparison.differentSinceMs >= this.#options.waitMs;
    if (known.length < members.length && !waited) return;
    comparison.judged = true;
    const byServer = Object.fromEntries(known.map((id) => [id, hashText(hashes.get(id)!)]));
    const agreed = this.#majority(hashes);
    if (agreed === undefined) {
      logger.error(
        { index, hashes: byServer },
        'the rows of the replicas differ, and no majority has the same rows: before any repair, stop each server and dump its metadata (ringfs meta dump --data)',
      );
      return;
    }
    const diverged = known.filter((id) => hashes.get(id) !== agreed);
    logger.error(
      { index, hashes: byServer, diverged },
      'the rows of a replica differ from those of the majority, so it stops, and fetches them from the others',
    );
    const body = { $case: 'stateVerdict' as const, value: { index, hash: agreed } };
    this.#propose(Command.encode({ body }).finish(), () => {
      comparison.judged = false;
    });
  }

  #members(): string[] {
    const { voters, learners } = this.#c.state.applied.confState;
    return [...voters, ...learners];
  }

  #majority(hashes: ReadonlyMap<string, number>): number | undefined {
    const { voters } = this.#c.state.applied.confState;
    const counts = new Map<number, number>();
    for (const id of voters) {
      const hash = hashes.get(id);
      if (hash !== undefined) counts.set(hash, (counts.get(hash) ?? 0) + 1);
    }
    for (const [hash, count] of counts) if (count > voters.length / 2) return hash;
    return undefined;
  }

  #propose(command: Uint8Array, onFailure?: () => void): void {
    this.#proposing = true;
    this.#c
      .propose(command)
      .catch((error: unknown) => {
        this.#c.logger.debug(
          { err: error },
          'could not commit a comparison of the states; it is tried again later',
        );
        onFailure?.();
      })
      .finally(() => {
        this.#proposing = false;
      });
  }

  // Status ----------------------------------------------------------------------------------------

  status(): StateCheckStatus | undefined {
    const latest = this.#latest;
    if (latest === undefined) return undefined;
    const own = latest.hashes.get(this.#self)!;
    const agreed: string[] = [];
    for (const [id, hash] of latest.hashes) if (hash === own) agreed.push(id);
    const leads = this.#c.leadership.term !== undefined;
    return {
      index: latest.index,
      hash: hashText(own),
      agreed: leads ? agreed.sort() : [],
      diverged: this.#different().map(([id]) => id),
    };
  }

  /**
   * An alarm for operators. Undefined if there is no difference, or if this replica does not lead.
   */
  alarm(): string | undefined {
    const different = this.#different();
    if (different.length === 0) return undefined;
    const each = different.map(
      ([id, { index, own, other }]) =>
        `${id} (hash ${hashText(other)} at log index ${index}, here ${hashText(own)})`,
    );
    return `the rows of this replica differ from those of ${each.join(', ')}: see the logs of both`;
  }

  /** Members whose last report differs from the hash of this replica. Empty if it does not lead. */
  #different(): [string, HashReport][] {
    if (this.#c.leadership.term === undefined) return [];
    const members = new Set(this.#members());
    return [...this.#reports].filter(([id, { own, other }]) => members.has(id) && own !== other);
  }
}
