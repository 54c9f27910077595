import { assert, unreachable } from '../../../../base/assert.ts';
import { type Deferred, deferred } from '../../../../base/async.ts';
import { count } from '../../../../base/counts.ts';
import { RecentInodes } from '../../../../base/recent-inodes.ts';
import { SetMap } from '../../../../base/set-map.ts';
import {
  DELEGATION,
  type DelegationEffect,
  type DelegationEvent,
  type DelegationState,
  hasRow,
  isRecalled,
  type Transition,
} from '../../../../core/coherence/protocol.ts';
import { step } from '../../../../core/coherence/table.ts';
import type { TimerHandle, Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { DELEGATION_CHECK_MS, DELEGATION_MEMORY_MAX, LEASE_MARGIN_MS, LEASE_TTL_MS } from '../../limits.ts';
import { proposeCommand } from '../../replica/propose.ts';
import { isTransient, type Replica } from '../../replica/replica.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import type { CoherencePolicy } from './policy/policy.ts';

export interface DelegationComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly sessions: Pick<SessionTable, 'get' | 'isOverdue' | 'patienceMs'>;
  readonly policy: Pick<CoherencePolicy, 'observe'>;
  readonly onTransition: (transition: Transition) => void;
}

/** One delegation, from its proposal to its end. Only DelegationTable changes it. */
export interface DelegationRecord {
  readonly session: number;
  readonly ino: number;
  state: DelegationState;
  /** False for the grants of former leaders, because the row does not say. */
  isFile: boolean;
  readonly announced: Deferred<void>;
  readonly ended: Deferred<void>;
  /** Time since the recall, without the time in which this process did not run. */
  waitedMs: number;
  timer?: TimerHandle;
}

/**
 * Runs the DELEGATION table for all inodes. The rows are in the state machine, so a new leader
 * inherits the grants of former leaders. `core/namespace/delegations.ts` says what a row includes.
 */
export class DelegationTable {
  /** The delegations that have ended. Rows that were read before may lack their last batch. */
  readonly ends = new RecentInodes(DELEGATION_MEMORY_MAX);
  readonly #c: DelegationComponents;
  /** The records that are not Free, by inode. */
  readonly #records = new Map<number, DelegationRecord>();
  /** Number of rows of each session. */
  readonly #rowCounts = new Map<number, number>();
  readonly #loaded: Deferred<void> = deferred();
  #phase: 'loading' | 'serving' | 'closed' = 'loading';

  constructor(components: DelegationComponents) {
    this.#c = components;
  }

  /** Whether the table has all delegations, and the term has not ended. */
  get isServing(): boolean {
    return this.#phase === 'serving';
  }

  /** Resolves when the grants of former leaders are known. Undefined: there is no need to wait. */
  ready(): Promise<void> | undefined {
    return this.#phase === 'loading' ? this.#loaded.promise : undefined;
  }

  get isEmpty(): boolean {
    return this.#rowCounts.size === 0;
  }

  get recallsPending(): number {
    return [...this.#records.values()].filter(({ state }) => isRecalled(state)).length;
  }

  isFree(ino: number): boolean {
    return !this.#records.has(ino);
  }

  holderOf(ino: number): number | undefined {
    return this.#withRow(ino)?.session;
  }

  countOf(session: number): number {
    return this.#rowCounts.get(session) ?? 0;
  }

  /** All delegated inodes. */
  *inos(): Iterable<number> {
    for (const { ino, state } of this.#records.values()) if (hasRow(state)) yield ino;
  }

  /** The delegated inodes of each session. */
  bySession(): SetMap<number, number> {
    const held = new SetMap<number, number>();
    for (const { session, ino, state } of this.#records.values()) if (hasRow(state)) held.add(session, ino);
    return held;
  }

  /** The elements of `inos` that are delegated to another session. */
  heldByOthers(session: number, inos: readonly number[]): number[] {
    return inos.filter((ino) => (this.holderOf(ino) ?? session) !== session);
  }

  /** Whether another session holds a delegation, or any has ended since `ends.count` was `mark`. */
  mayAffect(session: number, mark: number): boolean {
    return this.ends.count !== mark || this.#rowCounts.size > (this.#rowCounts.has(session) ? 1 : 0);
  }

  /** Resolves when each pending grant of `inos` to the session was sent, or never will be. */
  async announced(session: number, inos: readonly number[]): Promise<void> {
    const records = inos.flatMap((ino) => this.#records.get(ino) ?? []);
    const pending = records.filter(({ state }) => state === 'Proposed' || state === 'Granting');
    await Promise.all(pending.flatMap((each) => (each.session === session ? each.announced.promise : [])));
  }

  /** Adds a grant of a former leader. */
  inherit(session: number, ino: number): void {
    assert(this.#phase !== 'serving', 'all delegations are inherited before the first read');
    this.#fire(this.#recordOf(session, ino), 'inherit');
  }

  /** All grants of former leaders are inherited. */
  loaded(): void {
    if (this.#phase === 'loading') this.#phase = 'serving';
    this.#loaded.resolve();
  }

  /** Reserves a Free inode for a grant. The caller must `withdraw` the record in the end. */
  propose(session: number, ino: number): DelegationRecord {
    assert(this.isServing, 'a grant is proposed only while all delegations are known');
    const record = this.#recordOf(session, ino);
    this.#fire(record, 'propose');
    return record;
  }

  withdraw(record: DelegationRecord): void {
    this.#fire(record, 'withdraw');
  }

  /** A log entry has delegated the inode. The caller must report `leasesRecalled`. */
  granted(session: number, ino: number, isFile: boolean): DelegationRecord {
    const rival = this.#records.get(ino);
    // The state machine will pass over the proposal for another session.
    if (rival !== undefined && rival.session !== session) this.withdraw(rival);
    const record = this.#recordOf(session, ino);
    record.isFile = isFile;
    this.#fire(record, 'grant');
    return record;
  }

  /** Returns whether the caller must send the grant to its holder. */
  leasesRecalled(record: DelegationRecord): boolean {
    return this.#fire(record, 'leasesRecalled').includes('sendGrant');
  }

  /**
   * Resolves when the present delegations of `inos` have ended. The rows have all accepted changes
   * of their holders then. With `holdMs`, as in RecallDelegations, the recall is a hand-over.
   */
  async recall(inos: readonly number[], holdMs?: number): Promise<void> {
    await Promise.all(this.#beginRecall(inos, holdMs).map(({ ended }) => ended.promise));
  }

  /** Begins to recall all delegations. */
  recallAll(): void {
    this.#beginRecall([...this.inos()]);
  }

  /** A log entry has ended the delegation. Returns its holder, unless it was not inherited yet. */
  ended(ino: number): number | undefined {
    const record = this.#withRow(ino);
    if (record === undefined) this.ends.add(ino);
    else this.#fire(record, 'end');
    return record?.session;
  }

  /** Ends all waits, also later ones. So after a wait, callers must check that the term goes on. */
  close(): void {
    this.#phase = 'closed';
    this.#loaded.resolve();
    for (const { timer, announced, ended } of this.#records.values()) {
      timer?.cancel();
      announced.resolve();
      ended.resolve();
    }
  }

  #withRow(ino: number): DelegationRecord | undefined {
    const record = this.#records.get(ino);
    return record !== undefined && hasRow(record.state) ? record : undefined;
  }

  #recordOf(session: number, ino: number): DelegationRecord {
    const known = this.#records.get(ino);
    assert(known === undefined || known.session === session, 'an inode is delegated to one session');
    return (
      known ?? {
        session,
        ino,
        state: 'Free',
        isFile: false,
        waitedMs: 0,
        announced: deferred(),
        ended: deferred(),
      }
    );
  }

  #beginRecall(inos: readonly number[], holdMs?: number): DelegationRecord[] {
    const records = inos.flatMap((ino) => this.#withRow(ino) ?? []);
    const messages = new SetMap<number, number>();
    for (const record of records) {
      const effects = this.#fire(record, holdMs === undefined ? 'recall' : 'handOver');
      if (effects.includes('sendRecall')) messages.add(record.session, record.ino);
    }
    for (const [session, [...recalled]] of messages) {
      this.#c.sessions.get(session)?.link?.recallDelegations({ inos: recalled, holdMs });
    }
    return records;
  }

  /** The only place where a state changes. Returns the effects. */
  #fire(record: DelegationRecord, event: DelegationEvent): readonly DelegationEffect[] {
    if (this.#phase === 'closed') return [];
    const { session, ino, isFile, state: from } = record;
    const [to, ...effects] = step(DELEGATION, from, event);
    if (to !== from) {
      record.state = to;
      if (to === 'Free') this.#records.delete(ino);
      else this.#records.set(ino, record);
      if (hasRow(to) !== hasRow(from)) count(this.#rowCounts, session, hasRow(to) ? 1 : -1);
      this.#c.onTransition({ session, ino, isFile, from, to });
    }
    for (const effect of effects) this.#perform(effect, record);
    return effects;
  }

  #perform(effect: DelegationEffect, record: DelegationRecord): void {
    switch (effect) {
      case 'sendGrant':
      case 'sendRecall':
        // The caller of `#fire` puts the inodes of one session into one message.
        break;
      case 'wakeGrantee':
        record.announced.resolve();
        break;
      case 'watchHolder':
        this.#watchHolder(record);
        break;
      case 'reportContention':
        this.#c.policy.observe({ kind: 'recalled', ino: record.ino, isFile: record.isFile });
        break;
      case 'revoke':
        this.#revoke(record);
        break;
      case 'release':
        this.ends.add(record.ino);
        record.timer?.cancel();
        record.ended.resolve();
        break;
      default:
        unreachable(effect);
    }
  }

  /** A holder that is back just in time gets the same time again, to store its changes. */
  #watchHolder(record: DelegationRecord): void {
    const { timers, logger, sessions } = this.#c;
    record.timer = timers.after(DELEGATION_CHECK_MS, () => {
      const { session, ino } = record;
      const silent = sessions.isOverdue(session);
      record.waitedMs += DELEGATION_CHECK_MS;
      if (silent || record.waitedMs >= 2 * sessions.patienceMs) {
        const fields = { session, client: sessions.get(session)?.name, directory: ino, silent };
        logger.warn(fields, 'revoking the delegations of a session');
        this.#fire(record, 'timeout');
      } else this.#watchHolder(record);
    });
  }

  /** A client gets no lease time without its stream, and does not use its cache without that. */
  #revoke(record: DelegationRecord): void {
    const { timers, logger, sessions, replica } = this.#c;
    const { session } = record;
    sessions.get(session)?.link?.close();
    record.timer = timers.after(LEASE_TTL_MS + LEASE_MARGIN_MS, () => {
      assert(record.state === 'Revoking', 'the end of a delegation cancels its revocation');
      proposeCommand(replica, { $case: 'revokeDelegations', value: { session } }).catch((error: unknown) => {
        if (!isTransient(error)) logger.error({ err: error }, 'delegations were not revoked');
        this.#fire(record, 'revokeFailed');
      });
    });
  }
}
