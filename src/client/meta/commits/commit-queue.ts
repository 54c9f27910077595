import { assert } from '../../../base/assert.ts';
import { Backoff } from '../../../base/backoff.ts';
import { ERRNO, errnoName, FsError } from '../../../base/errno.ts';
import { COMMAND_BYTES_MAX, SESSION_WINDOW_MAX } from '../../../base/limits.ts';
import type { Random } from '../../../base/random.ts';
import type { NotLeader } from '../../../gen/ringfs/v1/meta.ts';
import {
  Command,
  type CommitResult,
  type Op,
  type Precondition,
  type Time,
} from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RpcError } from '../../../ports/rpc.ts';
import type { Deadline } from '../../deadline.ts';
import {
  CLIENT_BACKOFF_MS_MAX,
  CLIENT_BACKOFF_MS_MIN,
  CLIENT_CALL_SILENCE_MS,
  COMMITS_WAITING_MAX,
  SLOW_LINK_BYTES_PER_SECOND,
} from '../../limits.ts';
import type { CacheToken } from '../cache/meta-cache.ts';
import type { LeaderLink } from '../connection/leader-connection.ts';
import type { MetaPush } from '../connection/leader-search.ts';
import type { Renumbering } from '../connection/renumbering.ts';
import { type BatchBody, type CommitBody, Entry, SessionEnded } from './commit-entry.ts';

export interface CommitQueueHooks {
  /** The cluster's time, for the time stamp of a commit. */
  now(): Time;
  /** The state of the cache when a commit is sent. */
  cacheToken(): CacheToken;
  /** Called with the log index of every answer of the state machine. */
  sawIndex(index: number): void;
  /**
   * Called when a commit is queued, but not for batches. The returned function is called just
   * before `onSend`, or when the commit is dropped.
   */
  onQueue(body: CommitBody): () => void;
  /**
   * Called before a commit is sent for the first time, but not for batches. The returned function
   * is called when the commit is not in flight any more, after `onAnswer`.
   */
  onSend(body: CommitBody): () => void;
  /**
   * Called synchronously with every answer, in the order of arrival, before the caller's promise is
   * resolved. `token` is defined only if the commit was sent once: then the answer is not older
   * than the messages before it. `abandoned`: the caller has given up.
   */
  onAnswer(body: CommitBody, result: CommitResult, token: CacheToken | undefined, abandoned: boolean): void;
  /** Whether the leader has confirmed the session lately. If not, `confirmed` must follow. */
  isConfirmed(): boolean;
  /** The error of an ordinary commit that must not be sent. */
  refusal(body: CommitBody): FsError | undefined;
  onNotLeader(link: LeaderLink, hint: NotLeader): void;
  onBroken(link: LeaderLink, reason: string): void;
  /** The state machine does not know the session of `link`. */
  onSessionUnknown(link: LeaderLink): void;
}

export interface CommitQueueComponents {
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  readonly numbers: Renumbering;
}

const NO_COMMIT: CommitBody = { ops: [], preconditions: [] };

/**
 * Sends commits in order, with sequence numbers of the session. At most SESSION_WINDOW_MAX numbers
 * are in use, from the oldest commit without an answer on. A commit is sent again with the same
 * number until its outcome is known.
 *
 * If the session is lost while the outcome of a commit is unknown, the commit fails with EIO. Under
 * another session it could take effect a second time.
 *
 * A caller may give up on a commit whose outcome is unknown. Then no new commit is sent until the
 * outcome is known. So everything that the caller commits afterwards takes effect after it. An
 * example is a retry with the precondition that the inode is unchanged.
 *
 * A batch is stranded if its delegations or its session have ended. Ordinary commits then wait
 * until it is replayed, because they may rely on its changes. After a lost connection they also
 * wait for the answers to earlier batches, which may turn out to be stranded.
 */
export class CommitQueue {
  readonly #c: CommitQueueComponents;
  readonly #hooks: CommitQueueHooks;
  readonly #waiting: Entry[] = [];
  /** By sequence number, in ascending order. */
  readonly #inFlight = new Map<number, Entry>();
  /** Commits in flight whose callers have given up. */
  readonly #abandoned = new Set<Entry>();
  #link: LeaderLink | undefined;
  #session = 0;
  #nextSequence = 1;
  #queued = 0;
  #sends = 0;
  /** Sequence number of the last batch. Everything that is sent later is applied after it. */
  #lastBatch = 0;
  /** Stranded batches for which `replayed` was not called yet. */
  #stranded = 0;
  /** Batches that were unanswered when a connection ended. Their delegations may have ended too. */
  readonly #suspects = new Set<Entry>();
  #closed = false;
  #idle: (() => void)[] = [];
  /** Commits that failed with an unknown outcome. */
  unknownOutcomes = 0;
  resends = 0;

  constructor(components: CommitQueueComponents, hooks: CommitQueueHooks) {
    this.#c = components;
    this.#hooks = hooks;
  }

  /** Size of the commits in flight. */
  get bytesInFlight(): number {
    let bytes = 0;
    for (const { command } of this.#inFlight.values()) bytes += command?.length ?? 0;
    return bytes;
  }

  get closed(): boolean {
    return this.#closed;
  }

  get pending(): number {
    return this.#waiting.length + this.#inFlight.size + this.#stranded;
  }

  /**
   * Resolves with any CommitResult but `session_unknown` and `out_of_order`. Throws EINTR,
   * ETIMEDOUT, EIO, E2BIG, and EAGAIN if too many commits wait. After EINTR and ETIMEDOUT the
   * outcome may be unknown. Then the commit is still sent again until it is known.
   */
  async submit(body: CommitBody, deadline: Deadline): Promise<CommitResult> {
    deadline.check();
    const { entry, answer } = this.#enqueue(body);
    entry.onRelease = this.#hooks.onQueue(body);
    this.#pump();
    try {
      return await deadline.race(answer);
    } catch (error) {
      if (!entry.settled) this.#abandon(entry);
      throw error;
    }
  }

  /** Sends a step of a replay until it is answered. Throws as `submit` does, and SessionEnded. */
  async submitReplayed(body: CommitBody): Promise<CommitResult> {
    const { answer } = this.#enqueue(body);
    this.#pump();
    return await answer;
  }

  /** To be called once for each batch that was answered as lost, or failed with SessionEnded. */
  replayed(): void {
    assert(this.#stranded > 0, 'a batch is replayed once');
    this.#stranded--;
    this.#pump();
    this.#notifyIdle();
  }

  /** The leader has answered a ping. */
  confirmed(): void {
    this.#pump();
  }

  /**
   * Sends the batch again until it is answered. Rejects if it will not be applied, or if that is
   * unknown. If blocks are missing, nothing of the batch was applied. Then `uploadAgain` is called,
   * and the batch is sent again in its old place. A promise of a batch keeps its place, and must
   * not reject.
   */
  async submitBatch(
    batch: BatchBody | Promise<BatchBody>,
    uploadAgain: () => Promise<BatchBody>,
  ): Promise<CommitResult> {
    const { entry, answer } = this.#enqueue({ ops: [], preconditions: [], sameSession: true, uploadAgain });
    const send = (known: BatchBody): void => {
      entry.body = { ...entry.body, batch: known };
      entry.ready = true;
      this.#pump();
    };
    entry.ready = false;
    if (batch instanceof Promise) void batch.then(send);
    else send(batch);
    return await answer;
  }

  #enqueue(body: CommitBody): { readonly entry: Entry; readonly answer: Promise<CommitResult> } {
    if (this.#closed) throw new FsError('EIO', 'the client is closed');
    if (this.#waiting.length >= COMMITS_WAITING_MAX) throw new FsError('EAGAIN', 'too many commits wait');
    const backoff = new Backoff(this.#c.random, {
      minMs: CLIENT_BACKOFF_MS_MIN,
      maxMs: CLIENT_BACKOFF_MS_MAX,
    });
    let entry!: Entry;
    const answer = new Promise<CommitResult>((resolve, reject) => {
      entry = new Entry(body, backoff, { resolve, reject });
    });
    entry.position = ++this.#queued;
    this.#waiting.push(entry);
    return { entry, answer };
  }

  /**
   * A leader has accepted the session. Sends the commits without an answer again, and then those
   * that wait.
   */
  connected(link: LeaderLink): void {
    if (link.session !== this.#session) this.#changeSession(link.session);
    this.#link = link;
    for (const entry of [...this.#inFlight.values()]) this.#send(entry);
    this.#pump();
  }

  disconnected(): void {
    this.#link = undefined;
    for (const entry of [...this.#inFlight.values(), ...this.#waiting]) {
      entry.retry?.cancel();
      if (entry.isBatch) this.#suspects.add(entry);
    }
  }

  /** Commits that were planned before a recovery of the cluster must not be sent after it. */
  epochEnded(): void {
    this.#rejectWaiting((entry) => entry.isOrdinary || isSessionBound(entry));
  }

  /** The cluster does not know `session` any more. Nothing is sent until there is a new one. */
  sessionLost(session: number): void {
    if (session === this.#session) this.#changeSession(0);
  }

  /** Resolves when every commit is answered, or after `waitMs`. */
  async drain(waitMs: number): Promise<void> {
    if (this.pending === 0) return;
    await new Promise<void>((resolve) => {
      const timer = this.#c.timers.after(waitMs, resolve);
      this.#idle.push(() => {
        timer.cancel();
        resolve();
      });
    });
  }

  close(): void {
    this.#closed = true;
    this.#link = undefined;
    const error = new FsError('EIO', 'the client is closed');
    for (const entry of [...this.#inFlight.values(), ...this.#waiting.splice(0)]) {
      entry.retry?.cancel();
      this.#settle(entry, () => entry.reject(error));
    }
  }

  /**
   * Commits that a server may have logged under the old session can have taken effect, so they
   * fail. The others have not, and are sent again under the new session.
   */
  #changeSession(session: number): void {
    const before = this.#session;
    this.#session = session;
    const open = [...this.#inFlight.values()];
    this.#link = undefined;
    this.#inFlight.clear();
    this.#abandoned.clear();
    this.#nextSequence = 1;
    this.#lastBatch = 0;
    const unsent = open.filter((e) => e.maybeLogged === 0);
    for (const entry of unsent) {
      entry.reset();
      entry.settled = entry.abandoned;
      if (entry.abandoned) entry.release();
    }
    this.#waiting.unshift(...unsent.filter((e) => !e.abandoned));
    if (before !== 0) this.#rejectWaiting(isSessionBound);
    const inDoubt = open.filter((e) => e.maybeLogged > 0);
    for (const entry of inDoubt) this.#endWithSession(entry, true);
    // A replay finds out what became of the others.
    const unknown = inDoubt.filter((e) => e.isOrdinary);
    if (unknown.length === 0) return;
    this.unknownOutcomes += unknown.length;
    this.#c.logger.error(
      { session: before, commits: unknown.length, firstOps: unknown[0]?.body.ops.map((o) => o.body?.$case) },
      'session lost with commits in flight: whether they took effect is unknown',
    );
  }

  #endWithSession(entry: Entry, maybeApplied: boolean): void {
    entry.retry?.cancel();
    if (entry.isBatch) this.#stranded++;
    this.#settle(entry, () => entry.reject(new SessionEnded(maybeApplied)));
  }

  /** Rejects the waiting commits that rely on a session or an epoch that has ended. */
  #rejectWaiting(isBound: (entry: Entry) => boolean): void {
    const bound = this.#waiting.filter(isBound);
    if (bound.length === 0) return;
    const left = this.#waiting.filter((entry) => !isBound(entry));
    this.#waiting.splice(0, this.#waiting.length, ...left);
    for (const entry of bound) this.#endWithSession(entry, false);
  }

  #pump(): void {
    if (this.#abandoned.size > 0) return;
    while (this.#link?.session === this.#session && this.#waiting.length > 0 && this.#hooks.isConfirmed()) {
      const holdsBack = this.#stranded > 0 || this.#suspects.size > 0;
      const at = holdsBack ? this.#waiting.findIndex((entry) => !entry.isOrdinary) : 0;
      if (this.#waiting[at]?.ready !== true) return;
      const lowest = this.#lowestUnanswered();
      if (this.#nextSequence - lowest >= SESSION_WINDOW_MAX) return;
      const entry = at === 0 ? this.#waiting.shift()! : this.#waiting.splice(at, 1)[0]!;
      const refusal = entry.isOrdinary ? this.#hooks.refusal(entry.body) : undefined;
      if (refusal !== undefined) {
        this.#settle(entry, () => entry.reject(refusal));
        continue;
      }
      assert(entry.sequence === 0 && !entry.settled, 'a waiting commit has no number and no outcome');
      entry.session = this.#session;
      entry.sequence = this.#nextSequence;
      entry.after = this.#lastBatch;
      const command = this.#encode(entry, entry.body.batch, lowest);
      if (command.length > COMMAND_BYTES_MAX) {
        this.#settle(entry, () => entry.reject(new FsError('E2BIG', `a commit of ${command.length} bytes`)));
        continue;
      }
      if (entry.body.batch !== undefined) this.#lastBatch = entry.sequence;
      this.#nextSequence++;
      entry.command = command;
      this.#inFlight.set(entry.sequence, entry);
      this.#send(entry);
    }
  }

  #lowestUnanswered(): number {
    for (const sequence of this.#inFlight.keys()) return sequence;
    return this.#nextSequence;
  }

  #encode(entry: Entry, batch: BatchBody | undefined, ackedBelow: number): Uint8Array {
    const { numbers } = this.#c;
    const { ops, preconditions, uploadedAt, replayedAt } = entry.withdrawn ? NO_COMMIT : entry.body;
    const { session, sequence, after } = entry;
    assert(after < sequence && ackedBelow <= sequence, 'a commit refers only to earlier ones');
    if (batch !== undefined) {
      const value = { session, sequence, ackedBelow, after, ...batch };
      return Command.encode({ body: { $case: 'batch', value: numbers.toCluster(value) } }).finish();
    }
    const value = {
      session,
      sequence,
      ackedBelow,
      after,
      time: replayedAt ?? this.#hooks.now(),
      preconditions: preconditions as Precondition[],
      ops: ops as Op[],
      uploadedAt,
    };
    return Command.encode({ body: { $case: 'commit', value: numbers.toCluster(value) } }).finish();
  }

  #send(entry: Entry): void {
    const link = this.#link;
    if (link === undefined || entry.settled || entry.command === undefined) return;
    assert(this.#inFlight.get(entry.sequence) === entry, 'a commit is sent under its own number');
    assert(entry.session === link.session, 'a commit is sent in its own session');
    entry.retry?.cancel();
    entry.retry = undefined;
    if (this.#isBehindSuspect(entry)) return;
    if (entry.isOrdinary && entry.sends === 0) {
      entry.release();
      entry.onRelease = this.#hooks.onSend(entry.body);
    }
    entry.sends++;
    entry.maybeLogged++;
    if (entry.sends > 1) this.resends++;
    entry.lastSend = ++this.#sends;
    entry.link = link;
    entry.token = entry.sends === 1 ? this.#hooks.cacheToken() : undefined;
    const answered = entry.body.replayedAt !== undefined || undefined;
    const body = { $case: 'commit' as const, value: { command: entry.command, answered } };
    // The call reports no progress for its last bytes, which may wait in the buffers of a slow
    // link. So a large commit gets more time.
    const silenceMs = CLIENT_CALL_SILENCE_MS + (entry.command.length * 1_000) / SLOW_LINK_BYTES_PER_SECOND;
    const { session, sequence } = entry;
    const hasSameNumber = (): boolean => entry.session === session && entry.sequence === sequence;
    link.connection.call(body, { silenceMs }).then(
      (reply) => hasSameNumber() && this.#onReply(entry, link, reply),
      (error: unknown) => hasSameNumber() && this.#onFailure(entry, link, error),
    );
  }

  #isBehindSuspect({ isOrdinary, withdrawn, sequence }: Entry): boolean {
    if (!isOrdinary || withdrawn) return false;
    for (const batch of this.#suspects) if (batch.sequence !== 0 && batch.sequence < sequence) return true;
    return false;
  }

  /** The ordinary commits in flight must wait for the replay, unless they were applied already. */
  #withdrawOrdinary(): void {
    for (const entry of [...this.#inFlight.values()]) {
      if (!entry.isOrdinary || entry.withdrawn) continue;
      entry.withdrawn = true;
      entry.command = this.#encode(entry, undefined, this.#lowestUnanswered());
      this.#send(entry);
    }
  }

  /** The empty commit has used up the number of `entry`. */
  #queueAgain(entry: Entry): void {
    if (entry.abandoned) {
      this.#drop(entry);
      return;
    }
    this.#inFlight.delete(entry.sequence);
    entry.reset();
    const later = this.#waiting.findIndex(({ position }) => position > entry.position);
    this.#waiting.splice(later < 0 ? this.#waiting.length : later, 0, entry);
    this.#pump();
  }

  #onReply(entry: Entry, link: LeaderLink, reply: MetaPush): void {
    if (entry.settled) return;
    switch (reply.$case) {
      case 'commit':
        this.#hooks.sawIndex(reply.value.index);
        if (reply.value.body?.$case === 'sessionUnknown') this.#onSessionUnknown(entry, link);
        else if (reply.value.body?.$case === 'outOfOrder') this.#refused(entry, link);
        else if (reply.value.body?.$case === 'missingBlocks' && entry.body.uploadAgain !== undefined) {
          void this.#uploadAgain(entry, entry.body.uploadAgain);
        } else {
          this.#answered(entry, this.#c.numbers.toLocal(reply.value));
        }
        return;
      case 'notLeader':
        this.#hooks.onNotLeader(link, reply.value);
        return;
      case 'error': {
        const { errno, message } = reply.value;
        if (errno === ERRNO.EAGAIN) this.#refused(entry, link);
        else this.#settle(entry, () => entry.reject(new FsError(errnoName(errno), message)));
        return;
      }
      default:
        this.#settle(entry, () => entry.reject(new FsError('EIO', `a commit answered with ${reply.$case}`)));
    }
  }

  /**
   * The server did not put the commit into its log. NotLeader does not prove that: the server may
   * have lost leadership after it appended the entry.
   */
  #refused(entry: Entry, link: LeaderLink): void {
    entry.maybeLogged--;
    if (entry.abandoned && entry.maybeLogged === 0) this.#drop(entry);
    else this.#retryLater(entry, link);
  }

  /** Later batches are refused until this one is applied, so the order of the changes stays. */
  async #uploadAgain(entry: Entry, upload: () => Promise<BatchBody>): Promise<void> {
    if (entry.command === undefined) return; // answer to an earlier send, and the upload is running
    entry.command = undefined;
    entry.retry?.cancel();
    const batch = await upload();
    if (entry.settled) return;
    entry.command = this.#encode(entry, batch, this.#lowestUnanswered());
    this.#send(entry);
  }

  #answered(entry: Entry, result: CommitResult): void {
    const { body } = result;
    if (entry.withdrawn && body?.$case === 'ok' && body.value.results.length === 0) {
      this.#queueAgain(entry);
      return;
    }
    if (entry.isOrdinary) this.#hooks.onAnswer(entry.body, result, entry.token, entry.abandoned);
    if (body?.$case === 'batch' && body.value.lost) {
      this.#stranded++;
      this.#withdrawOrdinary();
    }
    this.#settle(entry, () => entry.resolve(result));
  }

  #onFailure(entry: Entry, link: LeaderLink, error: unknown): void {
    if (entry.settled || entry.link !== link) return;
    if (!(error instanceof RpcError) || error.code === 'protocol') {
      this.#c.logger.error({ err: error, sequence: entry.sequence }, 'a commit could not be sent');
      this.#settle(entry, () =>
        entry.reject(new FsError('EIO', 'the commit could not be sent', { cause: error })),
      );
    } else if (link !== this.#link) {
      // `connected` sends it again.
    } else if (error.code === 'unavailable') {
      this.#hooks.onBroken(link, error.message);
    } else {
      this.#retryLater(entry, link);
    }
  }

  #retryLater(entry: Entry, link: LeaderLink): void {
    if (link !== this.#link || entry.link !== link) return;
    entry.retry?.cancel();
    entry.retry = this.#c.timers.after(entry.backoff.nextMs(), () => {
      entry.retry = undefined;
      if (this.#link === link) this.#send(entry);
    });
  }

  /**
   * This send was not applied. If it was the only one, the commit may be sent again under a new
   * session. The same holds for commits that were sent later on this stream, for the first time.
   * They come later in the log, and an expired session never comes back.
   */
  #onSessionUnknown(entry: Entry, link: LeaderLink): void {
    entry.maybeLogged--;
    for (const e of this.#inFlight.values()) {
      if (e.link === link && e.lastSend >= entry.lastSend && e.sends === 1) e.maybeLogged = 0;
    }
    if (entry.session === this.#session) this.#changeSession(0);
    this.#hooks.onSessionUnknown(link);
  }

  /**
   * The caller has given up. The commit is dropped if it cannot have taken effect. Otherwise it is
   * still sent again until its outcome is known.
   */
  #abandon(entry: Entry): void {
    entry.abandoned = true;
    if (entry.sequence !== 0) {
      if (entry.maybeLogged === 0) this.#drop(entry);
      else this.#abandoned.add(entry);
      return;
    }
    const at = this.#waiting.indexOf(entry);
    if (at >= 0) this.#waiting.splice(at, 1);
    entry.settled = true;
    entry.release();
    this.#notifyIdle();
  }

  #drop(entry: Entry): void {
    entry.retry?.cancel();
    this.#settle(entry, () => undefined);
  }

  #settle(entry: Entry, notify: () => void): void {
    assert(!entry.settled, 'a commit has one outcome');
    entry.settled = true;
    entry.release();
    this.#abandoned.delete(entry);
    if (entry.sequence !== 0 && this.#inFlight.get(entry.sequence) === entry) {
      this.#inFlight.delete(entry.sequence);
    }
    notify();
    if (this.#suspects.delete(entry)) {
      for (const held of [...this.#inFlight.values()]) if (held.link !== this.#link) this.#send(held);
    }
    if (!this.#closed) this.#pump();
    this.#notifyIdle();
  }

  #notifyIdle(): void {
    if (this.pending > 0) return;
    for (const resolve of this.#idle.splice(0)) resolve();
  }
}

const isSessionBound = (entry: Entry): boolean => entry.body.sameSession === true;
