import { FsError } from '../../../../base/errno.ts';
import {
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
import type { TimerHandle, Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import {
  SESSION_HELLO_MS,
  SESSION_SWEEP_INTERVAL_MS,
  SESSIONS_EXPIRED_PER_COMMAND_MAX,
  SESSIONS_MAX,
  SESSIONS_PER_CLIENT_MAX,
} from '../../limits.ts';
import type { DeferredHandOvers } from '../../paths/deferred.ts';
import { proposeCommand } from '../../propose.ts';
import { isTransient, ProposalLostError, type Replica } from '../../replica.ts';
import type { LeaseHolder } from '../coherence/leases/lease-holder.ts';
import type { LeaseTable } from '../coherence/leases/leases.ts';
import { type NamedSession, SilentClients, sessionFields } from './silent-clients.ts';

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
  /** It answers no growth ahead without credit. */
  takesCredit?: boolean;
  /** It answers FinishReleases. Undefined until it has said hello to this leader. */
  finishesReleases?: boolean;
  /** The subdirectories that its mount points show. */
  mounted?: readonly number[];
  handOvers?: DeferredHandOvers;
  /** Of the last ping. */
  counts?: ClientCounts;
  hasLost?: true;
  /** The expiry was proposed. The session gets no more leases. */
  expiring: boolean;
  expired: boolean;
}

/** The Redis gateway of RingFS 0.1.0 skips a file without attributes. Later clients take credit. */
export const fetchesMissingAttrs = ({ worksAhead, takesCredit }: Session): boolean =>
  worksAhead || takesCredit === true;

/** The name of a client with a key of its own. */
const clientOf = (principal: Principal | undefined): string | undefined =>
  principal?.role === 'client' ? principal.name : undefined;

export interface SessionTableHooks {
  /** The session has lost its stream, or has a new one. Open queries on the old stream fail. */
  readonly onDetached: (session: Session) => void;
  readonly onAttached: (session: Session) => void;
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
 * All sessions, for one term: their streams, and the time since their clients were last heard. A
 * session expires after SESSION_TTL_MS of silence.
 *
 * The former leader may have reported how long a session was silent. The new leader continues from
 * there, and starts at 0 for all other sessions. In any case a session has SESSION_HELLO_MS left,
 * so a failover alone expires none.
 */
export class SessionTable {
  readonly silent: SilentClients;
  readonly #c: SessionTableComponents;
  readonly #hooks: SessionTableHooks;
  readonly #sessions = new Map<number, Session>();
  /** For each `load` in progress: the sessions that have ended since it began. */
  readonly #endedDuringLoads = new Set<Set<number>>();
  #timer: TimerHandle | undefined;
  #lastSweepMs: number;
  #expiries = 0;
  #loaded = false;
  /** Silence of a session in milliseconds, at the beginning of this term. */
  readonly #silentBefore: ReadonlyMap<number, number>;
  readonly #startMs: number;
  #sweepsUntilReload = 0;
  #closed = false;

  constructor(components: SessionTableComponents, hooks: SessionTableHooks) {
    this.#c = components;
    this.#hooks = hooks;
    this.silent = new SilentClients(components.replica.state, components.logger);
    this.#startMs = components.timers.nowMs();
    this.#lastSweepMs = this.#startMs;
    const reported = components.replica.knownSilentSessions();
    this.#silentBefore = new Map(reported.map(({ session, silentMs }) => [session, silentMs]));
    this.#scheduleSweep();
  }

  /** The number of sessions that take delegations. */
  get workingAhead(): number {
    let count = 0;
    for (const { worksAhead } of this.#sessions.values()) if (worksAhead) count++;
    return count;
  }

  get size(): number {
    return this.#sessions.size;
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

  values(): Iterable<Session> {
    return this.#sessions.values();
  }

  /** Throws FsError ENFILE if `principal` may open no further session. */
  checkRoom(principal: Principal | undefined): void {
    if (this.size >= SESSIONS_MAX) throw new FsError('ENFILE', `${SESSIONS_MAX} sessions are open`);
    const client = clientOf(principal);
    if (client === undefined || this.size < SESSIONS_PER_CLIENT_MAX) return;
    let own = 0;
    for (const session of this.#sessions.values()) if (session.client === client) own++;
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
      takesCredit = false,
      finishesReleases = false,
    }: Pick<
      Hello,
      | 'client'
      | 'lends'
      | 'lendsFiles'
      | 'worksAhead'
      | 'takesFiles'
      | 'takesTurns'
      | 'takesCredit'
      | 'finishesReleases'
    >,
  ): Session {
    const session = this.#ensure(id);
    session.name = client;
    session.remote = link.remote;
    session.root = link.root;
    session.isReadOnly = link.isReadOnly === true;
    session.worksAhead = worksAhead;
    session.restingPings = 0;
    session.lends = lends;
    session.lendsFiles = lends && lendsFiles;
    session.takesCredit = takesCredit;
    session.finishesReleases = finishesReleases;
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

  close(): void {
    this.#closed = true;
    this.#timer?.cancel();
    const links = [...this.#sessions.values()].map((session) => session.link);
    for (const session of this.#sessions.values()) session.link = undefined;
    this.#sessions.clear();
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
      lastContactMs: this.#firstContactMs(id),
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

  #firstContactMs(id: number): number {
    const silentMs = this.#silentBefore.get(id);
    if (silentMs === undefined) return this.#c.timers.nowMs();
    return this.#startMs - Math.min(silentMs, SESSION_TTL_MS - SESSION_HELLO_MS);
  }

  #scheduleSweep(): void {
    this.#timer = this.#c.timers.after(SESSION_SWEEP_INTERVAL_MS, () => {
      this.#sweep().then(
        () => this.#sweepDone(),
        (error: unknown) => {
          if (!isTransient(error)) this.#c.logger.error({ err: error }, 'session sweep failed');
          this.#sweepDone();
        },
      );
    });
  }

  #sweepDone(): void {
    if (!this.#closed) this.#scheduleSweep();
  }

  async #sweep(): Promise<void> {
    const now = this.#c.timers.nowMs();
    this.#forgiveOwnPause(now);
    this.#c.leases.prune();
    // If a stream ends during its first hello, the session has a row but is missing here.
    if (this.#sweepsUntilReload-- <= 0) {
      this.#sweepsUntilReload = SESSION_TTL_MS / SESSION_SWEEP_INTERVAL_MS;
      await this.load();
      if (this.#closed) return;
    }
    const reported = this.#silentFor(SESSION_SILENCE_REPORT_MS, now, SESSIONS_SILENT_REPORTED_MAX);
    this.#c.replica.shareSilentSessions(
      reported.map(({ id, lastContactMs }) => ({ session: id, silentMs: Math.floor(now - lastContactMs) })),
    );
    const silent = this.#silentFor(SESSION_TTL_MS, now, SESSIONS_EXPIRED_PER_COMMAND_MAX);
    if (silent.length > 0) await this.#expire(silent);
    if (!this.#closed) await this.silent.check(this.values(), now);
  }

  #silentFor(leastMs: number, now: number, most: number): readonly Session[] {
    const silent: Session[] = [];
    for (const session of this.#sessions.values()) {
      if (now - session.lastContactMs < leastMs) continue;
      silent.push(session);
      if (silent.length === most) break;
    }
    return silent;
  }

  /**
   * Does not count time in which this process did not run. Requests of that time may still wait in
   * the sockets.
   */
  #forgiveOwnPause(now: number): void {
    const late = now - this.#lastSweepMs - SESSION_SWEEP_INTERVAL_MS;
    this.#lastSweepMs = now;
    if (late < SESSION_SWEEP_INTERVAL_MS) return;
    for (const session of this.#sessions.values()) session.lastContactMs += late;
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
