import { assert } from '../../../../../base/assert.ts';
import { deferred } from '../../../../../base/async.ts';
import { LruMap } from '../../../../../base/lru-map.ts';
import { SetMap } from '../../../../../base/set-map.ts';
import { ROOMY_SHARES } from '../../../../../core/memory/shares.ts';
import { recallOf } from '../../../../../core/namespace/change-set.ts';
import type { ChangedInode } from '../../../../../core/namespace/types.ts';
import type { RecalledInode } from '../../../../../gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle, Timers } from '../../../../../ports/clock.ts';
import {
  LEASE_EVICTION_BATCH,
  LEASE_MARGIN_MS,
  LEASE_TTL_MS,
  LEASES_PER_SESSION_MAX,
  leasesFor,
} from '../../../limits.ts';
import type { LeaseHolder, LeaseStream } from './lease-holder.ts';
import { LeasedFiles } from './leased-files.ts';
import { type LeasedReply, ReadsInProgress, ReadTicket } from './reads-in-progress.ts';
import { type AwaitedRecall, RecallWaits } from './recall-waits.ts';

/** Inodes that one command of a session changed. */
export interface SessionChange {
  readonly session: number;
  readonly inodes: readonly ChangedInode[];
}

/** What a session has last done to get a lease. */
type LeaseCause = 'read' | 'change';

interface Holder extends LeaseHolder {
  validUntilMs: number;
  /** Undefined: the stream is gone. */
  stream: LeaseStream | undefined;
  ended: boolean;
  /** The holder whose leases the client may still use. Undefined after the first `grant`. */
  former: Holder | undefined;
  /** Leased inodes. Those that were leased longest ago are evicted first. */
  readonly inos: LruMap<number, LeaseCause>;
  readonly pending: Map<number, PendingRecall>;
}

interface PendingRecall extends AwaitedRecall {
  readonly id: number;
  readonly holder: Holder;
  timer: TimerHandle | undefined;
}

export interface LeaseStats {
  leases: number;
  recallsSent: number;
  recallsPending: number;
  /** Recalls that the client did not confirm before its lease time was over. */
  recallsExpired: number;
  evicted: number;
}

/**
 * The read leases of all sessions, and their recalls. Only the leader has this table, in memory,
 * for one term. A recall ends a lease: the client drops all that it has of the inode, in any
 * version.
 *
 * Invariant: when a change is acknowledged, no other client uses the state before it.
 *
 * 1. A reply claims a lease only if the inode was registered before the rows were read, and has not
 *    changed since.
 * 2. Recalls and replies share one ordered stream. So a leased reply with the old state arrives
 *    before the recall.
 * 3. The change is acknowledged once the client has confirmed the recall, or its lease time is
 *    over.
 * 4. Only pings answered before the recall count for this lease time. The answer to a later ping
 *    arrives after the recall, when the client has dropped the inode already.
 *
 * docs/internals/coherence.md#leases has the whole proof.
 */
export class LeaseTable {
  readonly #timers: Timers;
  readonly #leasesPerSessionMax: number;
  readonly #leasesMax: number;
  readonly #holders = new Set<Holder>();
  readonly #bySession = new Map<number, Holder>();
  readonly #byIno = new Map<number, Holder[]>();
  readonly #waits = new RecallWaits();
  readonly #reads: ReadsInProgress;
  readonly #files = new LeasedFiles();
  #nextRecallId = 1;
  #changes = 0;
  #closed = false;
  readonly #stats: LeaseStats = {
    leases: 0,
    recallsSent: 0,
    recallsPending: 0,
    recallsExpired: 0,
    evicted: 0,
  };

  constructor(
    components: { readonly timers: Timers },
    options: { readonly leasesPerSessionMax?: number; readonly leasesMax?: number } = {},
  ) {
    this.#timers = components.timers;
    this.#reads = new ReadsInProgress(components.timers);
    this.#leasesPerSessionMax = options.leasesPerSessionMax ?? LEASES_PER_SESSION_MAX;
    this.#leasesMax = options.leasesMax ?? leasesFor(ROOMY_SHARES.leaseBytes);
  }

  /** Counts the announced changes. If it is the same, no inode has changed. */
  get changes(): number {
    return this.#changes;
  }

  stats(): Readonly<LeaseStats> {
    return { ...this.#stats };
  }

  /** Registers a new stream of a session. An older stream of the session gets no more leases. */
  open(session: number, stream: LeaseStream): LeaseHolder {
    const last = this.#bySession.get(session);
    const holder: Holder = {
      session,
      validUntilMs: Number.NEGATIVE_INFINITY,
      stream,
      ended: false,
      former: last?.former ?? last,
      inos: new LruMap(),
      pending: new Map(),
    };
    this.#holders.add(holder);
    this.#bySession.set(session, holder);
    return holder;
  }

  /**
   * The stream has ended. The client may not know this yet, so its leases count until its lease
   * time is over.
   */
  detach(holder: LeaseHolder): void {
    own(holder).stream = undefined;
  }

  /** Ends all leases, because the client has dropped its cache or its session has expired. */
  end(lease: LeaseHolder): void {
    const holder = own(lease);
    holder.ended = true;
    holder.stream = undefined;
    this.#holders.delete(holder);
    if (this.#bySession.get(holder.session) === holder) this.#bySession.delete(holder.session);
    for (const ino of holder.inos.keys()) this.#unlist(ino, holder);
    this.#stats.leases -= holder.inos.size;
    holder.inos.clear();
    for (const pending of [...holder.pending.values()]) this.#settle(pending);
  }

  /** Ends holders without a stream whose lease time is over. */
  prune(): void {
    const now = this.#timers.nowMs();
    for (const holder of [...this.#holders]) {
      if (holder.stream === undefined && holder.validUntilMs <= now) this.end(holder);
    }
  }

  /**
   * Extends the lease time. Call it just before a ping is answered with `leaseValid`. The leases of
   * the former stream end, because a client drops its cache before it pings on a new one.
   */
  grant(lease: LeaseHolder): void {
    const holder = own(lease);
    if (holder.former !== undefined) this.end(holder.former);
    holder.former = undefined;
    if (holder.stream !== undefined) {
      holder.validUntilMs = this.#timers.nowMs() + LEASE_TTL_MS + LEASE_MARGIN_MS;
    }
  }

  /**
   * Registers a read of `inos`. Call it before the rows are read. It leases nothing: a read may
   * wait for a downgrade, and the client would have to confirm recalls of inodes that it never had.
   */
  begin(lease: LeaseHolder | undefined, inos: Iterable<number>): ReadTicket {
    const ticket = new ReadTicket(lease);
    this.#reads.add(ticket, inos);
    return ticket;
  }

  /**
   * The rows were read. Adds the inodes that they name, and leases all inodes of the read. Returns
   * true if some of them are new. Their earlier changes did not invalidate the read.
   */
  extend(ticket: ReadTicket, inos: Iterable<number>): boolean {
    const added = this.#reads.add(ticket, inos);
    this.#lease(ticket);
    return added;
  }

  /** Leases all inodes of the read, unless the client can get no leases now. */
  #lease(ticket: ReadTicket): void {
    if (ticket.holder === undefined) return;
    const holder = own(ticket.holder);
    if (!this.#usable(holder)) return;
    for (const ino of ticket.inos) this.#list(ino, holder, 'read');
    this.#keepShare(holder);
    this.#keepBudget();
  }

  /**
   * Ends a read, and sets `reply.leased` if all its inodes are leased. A change before the reply is
   * on its stream clears the flag.
   */
  finish(ticket: ReadTicket, reply: LeasedReply | undefined): void {
    if (reply !== undefined) {
      reply.leased = !ticket.invalidated && this.#holdsAll(ticket);
      ticket.reply = reply;
    }
    this.#reads.end(ticket);
  }

  /**
   * Recalls the changed inodes from all other sessions, and leases them to the session that changed
   * them. That client caches the new attributes from the answer to its commit.
   *
   * Call it once the outcomes are certain, and before a commit of the batch is answered. The rows
   * may show the changes later.
   */
  change(batch: readonly SessionChange[]): void {
    const changed = changedInodes(batch);
    if (changed.size === 0) return;
    this.#changes++;
    const recalls = new SetMap<Holder, RecalledInode>();
    // In log order: if several sessions changed an inode, only the last one keeps its lease.
    for (const { session, inodes } of batch) {
      const committer = this.#bySession.get(session);
      for (const { attr } of inodes) {
        this.#take(changed.get(attr.ino)!, session, recalls);
        if (committer === undefined) continue;
        if (this.#usable(committer)) this.#list(attr.ino, committer, 'change');
        else if (this.#overfull(committer)) this.#dropClient(committer);
      }
      this.noteDirectories(inodes.map(({ attr }) => attr));
      if (committer !== undefined) this.#keepShare(committer);
    }
    for (const [holder, inodes] of recalls) this.#recall(holder, [...inodes]);
    if (!this.#waits.isEmpty) {
      for (const { inodes } of batch) this.#waits.join(inodes.map(({ attr }) => attr.ino));
    }
    this.#keepBudget();
  }

  /** Ends the leases of all other sessions for an inode, and notes the recalls that this needs. */
  #take(
    recalled: RecalledInode,
    exceptSession: number | undefined,
    recalls: SetMap<Holder, RecalledInode>,
  ): void {
    const { ino } = recalled;
    this.#reads.invalidate(ino);
    for (const holder of [...(this.#byIno.get(ino) ?? [])]) {
      if (holder.session === exceptSession) continue;
      this.#release(ino, holder);
      recalls.add(holder, recalled);
    }
    assert(!this.#isUsedByOthers(ino, exceptSession ?? 0), 'no other session keeps its lease');
  }

  /** Records the directories of leased files, for `sharedFiles`. */
  noteDirectories(attrs: Iterable<Attr>): void {
    for (const attr of attrs) if (this.#byIno.has(attr.ino)) this.#files.note(attr);
  }

  /** The directory whose delegation would include a leased file. */
  directoryOf(file: number): number | undefined {
    return this.#files.directoryOf(file);
  }

  /** Whether another session has a lease for this inode. */
  #isUsedByOthers(ino: number, session: number): boolean {
    return this.#byIno.get(ino)?.some((holder) => holder.session !== session) === true;
  }

  /** Whether another session has a lease, or a recall of the inode is not confirmed. */
  mayBeCachedByOthers(ino: number, session: number): boolean {
    return this.#isUsedByOthers(ino, session) || this.#waits.has(ino);
  }

  /** Whether another session has asked for its lease. A writer gets leases without asking. */
  isReadByOthers(ino: number, session: number): boolean {
    const isReader = (holder: Holder): boolean =>
      holder.session !== session && holder.inos.peek(ino) === 'read';
    return this.#byIno.get(ino)?.some(isReader) === true;
  }

  /** Up to `most` leased files of a directory that `session` does not have for itself. */
  sharedFiles(
    directory: number,
    session: number,
    isShared: (file: number) => boolean,
    most: number,
  ): number[] {
    return this.#files.shared(directory, session, isShared, most);
  }

  /** Makes clients drop inodes whose versions have not changed. */
  recallUnchanged(inos: readonly number[], exceptSession?: number): void {
    const recalls = new SetMap<Holder, RecalledInode>();
    for (const ino of inos) this.#take(unchanged(ino), exceptSession, recalls);
    for (const [holder, inodes] of recalls) this.#recall(holder, [...inodes]);
  }

  /**
   * The access time of an inode has moved, which ends no lease. Returns the sessions that have one.
   * Reads in progress may have the old time, and no later message would correct it.
   */
  accessed(ino: number): number[] {
    this.#changes++;
    this.#reads.invalidate(ino);
    return this.#byIno.get(ino)?.map(({ session }) => session) ?? [];
  }

  /**
   * Ends the leases of a deleted inode. No recall is necessary, because inode numbers are never
   * used twice.
   */
  forget(ino: number): void {
    for (const holder of [...(this.#byIno.get(ino) ?? [])]) this.#release(ino, holder);
  }

  /** The client has confirmed a recall. */
  acknowledge(lease: LeaseHolder, recallId: number): void {
    const holder = own(lease);
    const pending = holder.pending.get(recallId);
    if (pending !== undefined) this.#settle(pending);
    // An overfull holder gets no lease, so no read would start its next eviction.
    this.#keepShare(holder);
  }

  /**
   * Resolves when all recalls have ended that these inodes could reveal, except those of
   * `exceptSession`. Undefined: there are none.
   */
  settled(inos: Iterable<number>, exceptSession: number): Promise<unknown> | undefined {
    return this.#waits.wait(inos, exceptSession);
  }

  /** Like `settled`, for all inodes. */
  allSettled(exceptSession: number): Promise<unknown> | undefined {
    return this.#waits.wait('all', exceptSession);
  }

  /**
   * Ends all leases and all waits, because leadership is over. After a wait, callers must check
   * that this server still leads.
   */
  close(): void {
    this.#closed = true;
    for (const holder of [...this.#holders]) this.end(holder);
    this.#reads.close();
    assert(this.#byIno.size === 0 && this.#stats.leases === 0, 'each lease belongs to a holder');
    assert(this.#waits.isEmpty && this.#stats.recallsPending === 0, 'each recall belongs to a holder');
  }

  #usable(holder: Holder): boolean {
    return (
      !this.#closed &&
      !holder.ended &&
      holder.stream !== undefined &&
      holder.validUntilMs > this.#timers.nowMs() &&
      !this.#overfull(holder)
    );
  }

  /** A client that confirms no recalls gets no more leases. */
  #overfull(holder: Holder): boolean {
    return holder.inos.size >= this.#leasesPerSessionMax + LEASE_EVICTION_BATCH;
  }

  /**
   * Closes the stream of a client that has too many leases and has made a commit. It would cache
   * the answer without a lease, so no recall would reach it. When its stream ends, it drops its
   * cache.
   */
  #dropClient(holder: Holder): void {
    const stream = holder.stream;
    holder.stream = undefined;
    stream?.close();
  }

  #holdsAll(ticket: ReadTicket): boolean {
    if (ticket.holder === undefined) return false;
    const holder = own(ticket.holder);
    if (!this.#usable(holder)) return false;
    for (const ino of ticket.inos) if (!holder.inos.has(ino)) return false;
    return true;
  }

  #list(ino: number, holder: Holder, cause: LeaseCause): void {
    assert(holder.stream !== undefined && !holder.ended, 'a new lease can be recalled');
    const listed = holder.inos.has(ino);
    holder.inos.set(ino, cause);
    if (listed) return;
    this.#stats.leases++;
    const holders = this.#byIno.get(ino);
    if (holders === undefined) this.#byIno.set(ino, [holder]);
    else holders.push(holder);
  }

  #unlist(ino: number, holder: Holder): void {
    const holders = this.#byIno.get(ino);
    const at = holders?.indexOf(holder) ?? -1;
    assert(holders !== undefined && at >= 0, 'a lease is listed under its inode');
    if (holders.length === 1) {
      this.#byIno.delete(ino);
      this.#files.forget(ino);
    } else holders.splice(at, 1);
  }

  #release(ino: number, holder: Holder): void {
    if (!holder.inos.delete(ino)) return;
    this.#unlist(ino, holder);
    this.#stats.leases--;
  }

  #keepShare(holder: Holder): void {
    // One recall at a time, so that a slow client can follow.
    if (holder.inos.size <= this.#leasesPerSessionMax || holder.pending.size > 0) return;
    this.#evict(holder, Math.ceil(this.#leasesPerSessionMax / 2));
  }

  /** The largest holders give way, so a session that uses little keeps all of it. */
  #keepBudget(): void {
    while (this.#stats.leases > this.#leasesMax) {
      const largest = [...this.#holders].reduce((a, b) => (b.inos.size > a.inos.size ? b : a));
      this.#evict(largest, Math.ceil(largest.inos.size / 2));
    }
  }

  /** Recalls up to `wanted` of the oldest leases. */
  #evict(holder: Holder, wanted: number): void {
    const inodes: RecalledInode[] = [];
    const count = Math.min(LEASE_EVICTION_BATCH, wanted);
    for (const ino of holder.inos.keys()) {
      if (inodes.length >= count) break;
      inodes.push(unchanged(ino));
      this.#release(ino, holder);
      this.#reads.invalidate(ino, holder);
    }
    this.#stats.evicted += inodes.length;
    this.#recall(holder, inodes);
  }

  #recall(holder: Holder, inodes: RecalledInode[]): void {
    assert(!holder.ended, 'a holder that has ended has no leases');
    const waitMs = holder.validUntilMs - this.#timers.nowMs();
    const id = this.#nextRecallId++;
    if (waitMs > 0) {
      const inos = inodes.map((inode) => inode.ino);
      const pending: PendingRecall = { id, holder, done: deferred(), timer: undefined };
      pending.timer = this.#timers.after(waitMs, () => {
        this.#stats.recallsExpired++;
        this.#settle(pending);
      });
      holder.pending.set(id, pending);
      this.#stats.recallsPending++;
      this.#waits.add(pending, inos);
    }
    // Sent even if the lease time is over, because the next ping may extend it.
    if (holder.stream !== undefined) {
      this.#stats.recallsSent++;
      holder.stream.recall({ recallId: id, inodes });
    }
  }

  #settle(pending: PendingRecall): void {
    if (!pending.holder.pending.delete(pending.id)) return;
    pending.timer?.cancel();
    this.#stats.recallsPending--;
    this.#waits.end(pending);
  }
}

/** Version 0 tells the client that the inode has not changed. */
const unchanged = (ino: number): RecalledInode => ({ ino, version: 0, dataChanged: false, removed: false });

function own(holder: LeaseHolder): Holder {
  assert('pending' in holder, 'a lease holder is made by the table');
  return holder as Holder;
}

/** One entry per changed inode, with its last version and the flags of all its changes. */
function changedInodes(batch: readonly SessionChange[]): Map<number, RecalledInode> {
  const changed = new Map<number, RecalledInode>();
  for (const { inodes } of batch) {
    for (const inode of inodes) {
      const recall = recallOf(inode);
      const earlier = changed.get(recall.ino);
      assert(recall.version > (earlier?.version ?? inode.previousVersion), 'each change raises the version');
      recall.dataChanged ||= earlier?.dataChanged === true;
      recall.removed ||= earlier?.removed === true;
      changed.set(recall.ino, recall);
    }
  }
  return changed;
}
