import { FsError } from '../../../../base/errno.ts';
import {
  MOUNT_PATIENCE_MS,
  SESSION_SILENCE_REPORT_MS,
  SESSION_TTL_MS,
  SESSIONS_SILENT_REPORTED_MAX,
} from '../../../../base/limits.ts';
import { addSaturating } from '../../../../base/saturate.ts';
import type { Principal } from '../../../../core/rules/access.ts';
import type {
  ClientCounts,
  FinishReleases,
  Granted,
  Hello,
  LockGranted,
  Look,
  OpenInodesQuery,
  Recall,
  RecallDelegations,
  Reclaimed,
} from '../../../../gen/ringfs/v1/meta.ts';
import type { NoteReads } from '../../../../gen/ringfs/v1/namespace.ts';
import type { RecallCredit } from '../../../../gen/ringfs/v1/usage.ts';
import { Chore } from '../../../../ports/chore.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import {
  ABSENCE_MS_MAX,
  SESSION_SWEEP_INTERVAL_MS,
  SESSIONS_CROWDED_MIN,
  SESSIONS_EXPIRED_PER_COMMAND_MAX,
  SESSIONS_MAX,
  SESSIONS_PER_CLIENT_MAX,
} from '../../limits.ts';
import { proposeCommand } from '../../replica/propose.ts';
import { ProposalLostError, type Replica } from '../../replica/replica.ts';
import type { LeaseHolder } from '../coherence/leases/lease-holder.ts';
import type { LeaseTable } from '../coherence/leases/leases.ts';
import type { CheckOrder } from './check-order.ts';
import type { DeferredHandOvers } from './deferred-hand-overs.ts';
import { readHoldings } from './holdings.ts';
import { SilenceClock } from './silence-clock.ts';
import { type NamedSession, SilentClients, sessionFields } from './silent-clients.ts';
import type { WrittenInodes } from './written-inodes.ts';

/** Four pings are missing by then. */
const QUIET_MS = 1_000;

/** The stream of a connected session. */
export interface SessionLink {
  readonly remote: string;
  /** The peer that its certificate names. Undefined without keys. */
  readonly principal: Principal | undefined;
  /** The directory to which the client is restricted, if it has a path. */
  readonly root?: number | undefined;
  readonly isReadOnly?: boolean;
  recall(recall: Recall): void;
  query(query: OpenInodesQuery): void;
  lockGranted(granted: LockGranted): void;
  finishReleases(question: FinishReleases): void;
  granted(granted: Granted): void;
  recallDelegations(recall: RecallDelegations): void;
  look(look: Look): void;
  reclaimed(reclaimed: Reclaimed): void;
  recallCredit(recall: RecallCredit): void;
  readsNoted(note: NoteReads): void;
  close(): void;
}

/** A session of the state machine, with what this leader knows of its client. */
export interface Session extends NamedSession {
  /** Name of the client, if it has a key of its own and has said hello to this leader. */
  client: string | undefined;
  /** Undefined while the client is not connected. */
  link: SessionLink | undefined;
  /** Of its last link. The restriction outlasts the stream, and also the key. */
  root?: number | undefined;
  /** The key of its last link allows no changes. */
  isReadOnly?: boolean;
  holder: LeaseHolder | undefined;
  /** The client accepts delegations. */
  worksAhead: boolean;
  /** It accepts delegations of single files too. */
  takesFiles?: boolean;
  /** It shares directories in turns. */
  takesTurns?: boolean;
  /** It answers looks. */
  lends?: boolean;
  /** It can hold a directory whose files stay lent. */
  lendsFiles?: boolean;
  /** The highest level that it has told in its last hello. */
  levelMax?: number | undefined;
  /** It has said hello to this leader. */
  wasAttached?: true;
  /** The subdirectories that its mount points show. */
  mounted?: readonly number[];
  handOvers?: DeferredHandOvers;
  /** Only with a squashed key. */
  checkOrder?: CheckOrder;
  written?: WrittenInodes;
  /** Of the last ping. */
  counts?: ClientCounts;
  hasLost?: true;
  /** Set while the session is that of an absent mount. */
  absence?: { readonly hasLocks: boolean } | undefined;
  /** The expiry was proposed. The session gets no more leases. */
  expiring: boolean;
  expired: boolean;
}

/** The name of a client with a key of its own. */
const clientOf = (principal: Principal | undefined): string | undefined =>
  principal?.role === 'client' ? principal.name : undefined;

export interface SessionTableHooks {
  /** The session has lost its stream, or has a new one. Open queries on the old stream fail. */
  readonly onDetached: (session: Session) => void;
  readonly onAttached: (session: Session) => void;
  /** The mount has been silent for SESSION_TTL_MS. No background work waits for it any more. */
  readonly onAbsent: (session: Session) => void;
  readonly onExpired: (session: Session) => void;
}

export interface SessionTableComponents {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly leases: LeaseTable;
  readonly logger: Logger;
  /** Ids of all sessions of the state machine. */
  readonly listSessions: () => Promise<readonly number[]>;
}

/**
 * All sessions, for one term: their streams, and the time since their clients were last heard.
 * docs/internals/sessions.md has the rules.
 *
 * After SESSION_TTL_MS of silence a session expires, unless it is that of a mount. A mount is then
 * absent: it keeps its session, and only clients that need its locks or delegations wait for it.
 * After `patienceMs` it is overdue, and loses them to the first client that asks.
 */
export class SessionTable {
  readonly silent: SilentClients;
  readonly patienceMs: number;
  readonly #c: SessionTableComponents;
  readonly #hooks: SessionTableHooks;
  readonly #sessions = new Map<number, Session>();
  /** The sessions that were silent at the last sweep. All others are far from any limit. */
  #quiet: readonly Session[] = [];
  #absent = 0;
  /** For each `load` in progress: the sessions that have ended since it began. */
  readonly #endedDuringLoads = new Set<Set<number>>();
  readonly #sweeps: Chore;
  readonly #clock: SilenceClock;
  #expiries = 0;
  #loaded = false;
  #sweepsUntilReload = 0;
  #closed = false;

  constructor(components: SessionTableComponents, hooks: SessionTableHooks, patienceMs = MOUNT_PATIENCE_MS) {
    this.patienceMs = patienceMs;
    this.#c = components;
    this.#hooks = hooks;
    this.silent = new SilentClients(components.replica.state, components.logger, patienceMs);
    this.#clock = new SilenceClock(components.timers, components.replica.knownSilentSessions());
    this.#sweeps = new Chore(components, {
      intervalMs: SESSION_SWEEP_INTERVAL_MS,
      failure: 'session sweep failed',
      run: () => this.#sweep(),
    });
    this.#sweeps.start();
  }

  /** The number of sessions that take delegations. */
  get workingAhead(): number {
    let count = 0;
    for (const { worksAhead } of this.values()) if (worksAhead) count++;
    return count;
  }

  /** Without absent mounts. */
  get size(): number {
    return this.#sessions.size - this.#absent;
  }

  /** False: the state machine may have sessions that are missing here. */
  get loaded(): boolean {
    return this.#loaded;
  }

  get expiries(): number {
    return this.#expiries;
  }

  get(id: number): Session | undefined {
    return this.#sessions.get(id);
  }

  /** Without absent mounts. */
  *values(): Iterable<Session> {
    for (const session of this.#sessions.values()) if (session.absence === undefined) yield session;
  }

  /** Whether other clients have waited long enough for this session. */
  isOverdue(id: number): boolean {
    const session = this.#sessions.get(id);
    return session !== undefined && this.#hasBeenSilent(session, this.patienceMs);
  }

  /** Whether a lock request may have to evict a mount. */
  get hasAbsent(): boolean {
    return this.#absent > 0;
  }

  /** Whether another client gets the locks of this session by asking. */
  isEvictable(id: number): boolean {
    return this.#sessions.get(id)?.absence !== undefined && this.isOverdue(id);
  }

  /** Throws FsError ENFILE if `principal` may open no further session. */
  checkRoom(principal: Principal | undefined): void {
    if (this.#sessions.size >= SESSIONS_MAX) throw new FsError('ENFILE', `${SESSIONS_MAX} sessions are open`);
    const client = clientOf(principal);
    if (client === undefined || this.size < SESSIONS_PER_CLIENT_MAX) return;
    let own = 0;
    for (const session of this.values()) if (session.client === client) own++;
    if (own < SESSIONS_PER_CLIENT_MAX) return;
    throw new FsError('ENFILE', `client ${client} has ${own} sessions`);
  }

  /**
   * Adds all sessions of the state machine that are missing here: sessions of former leaders, and
   * sessions whose stream ended during their first hello.
   */
  async load(): Promise<readonly number[]> {
    const ended = new Set<number>();
    this.#endedDuringLoads.add(ended);
    try {
      const ids = (await this.#c.listSessions()).filter((id) => !ended.has(id));
      if (!this.#closed) for (const id of ids) this.#ensure(id);
      this.#loaded = true;
      return ids;
    } finally {
      this.#endedDuringLoads.delete(ended);
    }
  }

  /** Keeps the counts of a ping. Logs the first loss and conflict of a client, for operators. */
  counted(session: Session, counts: ClientCounts | undefined): void {
    if (counts === undefined) return;
    const { changesLost, bytesLost, conflicts = 0 } = counts;
    if (conflicts > 0 && (session.counts?.conflicts ?? 0) === 0) {
      const fields = { ...sessionFields(session), conflicts };
      this.#c.logger.warn(fields, 'a client has met conflicts; its own log has the paths');
    }
    session.counts = counts;
    if (session.hasLost || changesLost + bytesLost === 0) return;
    session.hasLost = true;
    const fields = { ...sessionFields(session), changesLost, bytesLost };
    this.#c.logger.warn(fields, 'a client has lost changes; its own log has the inodes and the cause');
  }

  /** Sums of all sessions. */
  counts(): ClientCounts {
    const sums = { changesLost: 0, bytesLost: 0, blockReads: 0, memoryHits: 0, diskHits: 0, conflicts: 0 };
    for (const { counts } of this.values()) {
      for (const name of Object.keys(sums) as (keyof typeof sums)[]) {
        sums[name] = addSaturating(sums[name], counts?.[name] ?? 0);
      }
    }
    return sums;
  }

  /** Connects a session to the stream of its hello. An older stream of the session is closed. */
  attach(
    id: number,
    link: SessionLink,
    {
      client,
      worksAhead = false,
      takesFiles = false,
      takesTurns = false,
      lends = false,
      lendsFiles = false,
      levelMax,
    }: Pick<
      Hello,
      'client' | 'levelMax' | 'lends' | 'lendsFiles' | 'worksAhead' | 'takesFiles' | 'takesTurns'
    >,
  ): Session {
    const session = this.#ensure(id);
    this.#setAbsence(session, undefined);
    session.name = client;
    session.remote = link.remote;
    session.root = link.root;
    session.isReadOnly = link.isReadOnly === true;
    session.worksAhead = worksAhead;
    session.restingPings = 0;
    session.lends = lends;
    session.lendsFiles = lends && lendsFiles;
    session.levelMax = levelMax;
    session.wasAttached = true;
    session.takesFiles = takesFiles;
    session.takesTurns = takesTurns;
    session.client = clientOf(link.principal);
    const former = session.link;
    // The hello may be a late one, from a stream that the client has given up. The client then uses
    // its leases until it notices the end of the former stream.
    if (session.holder !== undefined) this.#c.leases.detach(session.holder);
    session.link = link;
    session.holder = this.#c.leases.open(id, link);
    session.lastContactMs = this.#c.timers.nowMs();
    if (former !== undefined && former !== link) {
      this.#hooks.onDetached(session);
      former.close();
    }
    this.#hooks.onAttached(session);
    return session;
  }

  /** A stream has ended. It has no effect if the session has a newer one. */
  detach(session: Session, link: SessionLink): void {
    if (session.link !== link) return;
    session.link = undefined;
    if (session.holder !== undefined) this.#c.leases.detach(session.holder);
    this.#hooks.onDetached(session);
  }

  touch(session: Session): void {
    session.lastContactMs = this.#c.timers.nowMs();
  }

  /**
   * Ends a session at the request of its client, which has dropped its cache. The stream stays open
   * for the answer. Throws what propose throws.
   */
  async end(session: Session): Promise<void> {
    await this.#expire([session], { keepLink: true });
  }

  /** Ends sessions whose clients go on with new ones. Throws what propose throws. */
  async expel(ids: readonly number[]): Promise<void> {
    for (const id of ids) await this.#expire([this.#ensure(id)]);
  }

  /** Ends sessions whose lease time is over. Throws what propose throws. */
  async evict(ids: readonly number[], reason: string): Promise<void> {
    const sessions = ids.slice(0, SESSIONS_EXPIRED_PER_COMMAND_MAX).map((id) => this.#ensure(id));
    for (const session of sessions) {
      if (!session.expiring) {
        this.#c.logger.warn({ ...sessionFields(session), reason }, 'evicting a silent client');
      }
    }
    if (sessions.length > 0) await this.#expire(sessions);
  }

  close(): void {
    this.#closed = true;
    void this.#sweeps.stop();
    const links = [...this.#sessions.values()].map((session) => session.link);
    for (const session of this.#sessions.values()) session.link = undefined;
    this.#sessions.clear();
    this.#absent = 0;
    for (const link of links) link?.close();
  }

  #ensure(id: number): Session {
    const known = this.#sessions.get(id);
    if (known !== undefined) return known;
    const session: Session = {
      id,
      name: undefined,
      remote: undefined,
      client: undefined,
      lastContactMs: this.#clock.firstContactMs(id),
      restingPings: 0,
      link: undefined,
      holder: undefined,
      worksAhead: false,
      expiring: false,
      expired: false,
    };
    this.#sessions.set(id, session);
    return session;
  }

  async #sweep(): Promise<void> {
    const now = this.#c.timers.nowMs();
    this.#clock.sweep(this.#sessions.values());
    this.#c.leases.prune();
    // If a stream ends during its first hello, the session has a row but is missing here.
    if (this.#sweepsUntilReload-- <= 0) {
      this.#sweepsUntilReload = SESSION_TTL_MS / SESSION_SWEEP_INTERVAL_MS;
      await this.load();
      if (this.#closed) return;
    }
    this.#quiet = [...this.#sessions.values()].filter(({ lastContactMs }) => now - lastContactMs >= QUIET_MS);
    this.#c.replica.shareSilentSessions(
      this.#quiet
        .map(({ id, lastContactMs }) => ({ session: id, silentMs: Math.floor(now - lastContactMs) }))
        .filter(({ silentMs }) => silentMs >= SESSION_SILENCE_REPORT_MS)
        .slice(0, SESSIONS_SILENT_REPORTED_MAX),
    );
    const ended = await this.#endedBySilence();
    if (ended.length > 0 && !this.#closed) await this.#expire(ended);
    if (!this.#closed) await this.silent.check(this.#quiet, now);
  }

  /** Finds the mounts that have become absent. Returns the sessions that must expire. */
  async #endedBySilence(): Promise<Session[]> {
    const isDue = (session: Session): boolean => this.#hasBeenSilent(session, SESSION_TTL_MS);
    const due = this.#quiet
      .filter((session) => session.absence === undefined && isDue(session))
      .slice(0, SESSIONS_EXPIRED_PER_COMMAND_MAX);
    const holdings = await Promise.all(due.map(({ id }) => readHoldings(this.#c.replica.state, id)));
    if (this.#closed) return [];
    const ended: Session[] = [];
    for (const [at, session] of due.entries()) {
      if (!isDue(session)) continue;
      const held = holdings[at];
      if (held?.isMount !== true || session.expiring) ended.push(session);
      else this.#becomeAbsent(session, held.hasLocks);
    }
    return [...new Set([...ended, ...this.#givenUp()])].slice(0, SESSIONS_EXPIRED_PER_COMMAND_MAX);
  }

  /** Without its stream, the mount needs a hello, which ends the absence. */
  #becomeAbsent(session: Session, hasLocks: boolean): void {
    session.link?.close();
    this.#setAbsence(session, { hasLocks });
    this.#hooks.onAbsent(session);
  }

  #setAbsence(session: Session, absence: Session['absence']): void {
    this.#absent += Number(absence !== undefined) - Number(session.absence !== undefined);
    session.absence = absence;
  }

  /** The absent mounts that keep their sessions no longer. */
  #givenUp(): Session[] {
    const overdue = this.#quiet.filter(({ id }) => this.isEvictable(id));
    const excess = this.#sessions.size - SESSIONS_CROWDED_MIN;
    if (excess > 0) overdue.sort((a, b) => a.lastContactMs - b.lastContactMs);
    const isOver = (session: Session): boolean =>
      session.expiring ||
      (session.absence?.hasLocks === false && this.#hasBeenSilent(session, ABSENCE_MS_MAX));
    return overdue.filter((session, at) => at < excess || isOver(session));
  }

  #hasBeenSilent(session: Session, leastMs: number): boolean {
    return !session.expired && this.#clock.hasBeenSilent(session, leastMs);
  }

  async #expire(silent: readonly Session[], options = { keepLink: false }): Promise<void> {
    for (const session of silent) session.expiring = true;
    const ids = silent.map((session) => session.id);
    try {
      await proposeCommand(this.#c.replica, { $case: 'expireSessions', value: { sessions: ids } });
    } catch (error) {
      // A lost proposal may still be applied, so its sessions get no more leases in this term.
      if (!(error instanceof ProposalLostError)) for (const session of silent) session.expiring = false;
      throw error;
    }
    if (this.#closed) return;
    this.#expiries += ids.length;
    this.#c.logger.info({ sessions: ids }, 'sessions expired');
    for (const session of silent) if (!session.expired) this.#remove(session, options);
  }

  #remove(session: Session, { keepLink }: { readonly keepLink: boolean }): void {
    this.#setAbsence(session, undefined);
    this.#sessions.delete(session.id);
    for (const ended of this.#endedDuringLoads) ended.add(session.id);
    session.expired = true;
    this.silent.forget(session);
    // Either its lease time is long over, or its client has dropped the cache and said goodbye.
    if (session.holder !== undefined) this.#c.leases.end(session.holder);
    const link = session.link;
    session.link = undefined;
    this.#hooks.onExpired(session);
    if (!keepLink) link?.close();
  }
}
