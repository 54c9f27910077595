import { settlesWithin } from '../../../base/async.ts';
import { Backoff } from '../../../base/backoff.ts';
import { FsError } from '../../../base/errno.ts';
import type { Random } from '../../../base/random.ts';
import type { CommitResult, Op, Time } from '../../../gen/ringfs/v1/namespace.ts';
import type { CommitOutcome } from '../../../ports/meta-service.ts';
import type { Deadline } from '../../deadline.ts';
import { CLIENT_BACKOFF, COMMITS_WAITING_MAX } from '../../limits.ts';
import type { CommitEnding, CommitRecorder } from '../../state/commits.ts';
import type { NumberedBatch } from '../../state/kinds.ts';
import type { CacheToken } from '../cache/meta-cache.ts';
import type { LeaderLink } from '../connection/leader-connection.ts';
import { type CommitBody, Entry, type QueuedBatch, SessionEnded } from './commit-entry.ts';
import { type CommitComponents, CommitSender, type CommitSenderHooks } from './commit-sender.ts';
import { CommitWindow, type WindowPosition } from './commit-window.ts';

export interface CommitQueueHooks extends CommitSenderHooks {
  /** The cluster's time, for the time stamp of a commit. */
  now(): Time;
  /**
   * Called when a commit is queued, but not for batches. The returned function is called just
   * before `onSend`, or when the commit is dropped.
   */
  onQueue(body: CommitBody): () => void;
  /**
   * Called synchronously with every answer, in the order of arrival, before the caller's promise is
   * resolved. `token` is defined only if the commit was sent once: then the answer is not older
   * than the messages before it. `abandoned`: the caller has given up.
   */
  onAnswer(body: CommitBody, result: CommitResult, token: CacheToken | undefined, abandoned: boolean): void;
  /** Whether the leader has confirmed the session lately. If not, `proceed` must follow. */
  isConfirmed(): boolean;
  /** Whether a batch is stranded. When that ends, `proceed` must follow. */
  hasStranded(): boolean;
  /** The error of an ordinary commit that must not be sent. */
  refusal(body: CommitBody): FsError | undefined;
  /** The state machine does not know the session of `link`. */
  onSessionUnknown(link: LeaderLink): void;
  /** The entry has got its number, and is sent next. */
  onNumbered(entry: Entry, window: WindowPosition): void;
}

type CommitQueueComponents = CommitComponents & { readonly random: Random };

/**
 * Decides when each commit enters the window of the session, and gives its caller the outcome.
 *
 * If the session is lost while the outcome of a commit is unknown, the commit fails with EIO. Under
 * another session it could take effect a second time.
 *
 * A caller may give up on a commit whose outcome is unknown. Then no new commit is sent until the
 * outcome is known. So everything that the caller commits afterwards takes effect after it. An
 * example is a retry with the precondition that the inode is unchanged.
 *
 * A commit can wait at the leader for seconds, if the holder of a delegation has stalled. It is
 * withdrawn before it holds up others: an empty commit competes for its number. If that one wins,
 * the commit gets a new number, unless its caller has given up. A commit is also withdrawn if a
 * repeated send is refused.
 *
 * A batch is stranded if its delegations or its session have ended, or if it was withdrawn.
 * Ordinary commits then wait until it is replayed, because they may rely on its changes. After a
 * lost connection they also wait for the answers to earlier batches, which may be stranded too.
 */
export class CommitQueue {
  readonly #c: CommitQueueComponents;
  readonly #hooks: CommitQueueHooks;
  readonly #waiting: Entry[] = [];
  readonly #window: CommitWindow;
  readonly #sender: CommitSender;
  /** Commits in flight whose callers have given up. */
  readonly #abandoned = new Set<Entry>();
  #queued = 0;
  #closed = false;
  #idle: (() => void)[] = [];
  /** Commits that failed with an unknown outcome. */
  unknownOutcomes = 0;

  constructor(components: CommitQueueComponents, hooks: CommitQueueHooks) {
    this.#c = components;
    this.#hooks = hooks;
    this.#window = new CommitWindow(components.numbers, () => hooks.now());
    this.#sender = new CommitSender({ ...components, window: this.#window }, hooks, {
      answered: (entry, result) => this.#answered(entry, result),
      failed: (entry, error) => this.#fail(entry, error),
      inDoubt: (entry) => this.#withdraw([entry]),
      dropped: (entry) => this.#settle(entry, {}),
      sessionUnknown: (entry, link) => {
        this.sessionLost(entry.session);
        hooks.onSessionUnknown(link);
      },
    });
  }

  get resends(): number {
    return this.#sender.resends;
  }

  /** Size of the commits in flight. */
  get bytesInFlight(): number {
    return this.#window.entries().reduce((bytes, { command }) => bytes + (command?.length ?? 0), 0);
  }

  /** The operations of the commits that wait or are in flight, without those of batches. */
  get undecided(): Op[] {
    return [...this.#window.entries(), ...this.#waiting].flatMap(({ body }) => body.ops);
  }

  get closed(): boolean {
    return this.#closed;
  }

  get pending(): number {
    return this.#waiting.length + this.#window.size + Number(this.#hooks.hasStranded());
  }

  /**
   * Resolves with any CommitResult but `session_unknown` and `out_of_order`. Throws EINTR,
   * ETIMEDOUT, EIO, E2BIG, and EAGAIN if too many commits wait. After EINTR and ETIMEDOUT the
   * outcome may be unknown. Then the commit is still sent again until it is known. `onDoubt`
   * gets that outcome, if a commit that fails here may have reached the log.
   */
  async submit(
    body: CommitBody,
    deadline: Deadline,
    onDoubt?: (outcome: Promise<CommitOutcome>) => void,
  ): Promise<CommitResult> {
    deadline.check();
    // Batches and replays have limits of their own. Their changes were answered, and must not fail.
    if (this.#waiting.length >= COMMITS_WAITING_MAX) throw new FsError('EAGAIN', 'too many commits wait');
    const entry = this.#enqueue(body);
    entry.onRelease = this.#hooks.onQueue(body);
    this.#pump();
    try {
      return await deadline.race(entry.answer);
    } catch (error) {
      if (!entry.settled) this.#abandon(entry);
      if (entry.maybeLogged > 0) onDoubt?.(entry.outcome);
      throw error;
    }
  }

  /** Sends a step of a replay until it is answered. Throws as `submit` does, and SessionEnded. */
  async submitReplayed(body: CommitBody): Promise<CommitResult> {
    const { answer } = this.#enqueue(body);
    this.#pump();
    return await answer;
  }

  /** The session is confirmed, a batch is stored, or the stranded batches are reintegrated. */
  proceed(): void {
    this.#pump();
    this.#notifyIdle();
  }

  /**
   * Keeps a place for the batch, and sends it until it has its outcome. `numbers` are those that an
   * earlier worker has given it.
   */
  submitBatch(batch: QueuedBatch, numbers?: NumberedBatch): void {
    const entry = this.#newEntry({ ops: [], preconditions: [], sameSession: true, batch, recorder: batch });
    if (numbers !== undefined) this.#window.inherit(entry, numbers);
    else if (this.#closed) this.#fail(entry, closedError());
    else this.#waiting.push(entry);
  }

  /**
   * Goes on with the numbers of an earlier worker. Its commits and batches follow, and then
   * `resumed`.
   */
  resume(position: WindowPosition): void {
    this.#window.resume(position);
  }

  resumed(): void {
    this.#window.encodeInherited();
    this.disconnected();
  }

  /** Never rejects. No new commit is sent until the outcome is known. */
  withdrawInherited(sequence: number, recorder: CommitRecorder): Promise<CommitOutcome> {
    const entry = this.#newEntry({ ops: [], preconditions: [], recorder });
    entry.withdrawn = true;
    this.#window.inherit(entry, { sequence, after: 0 });
    this.#abandon(entry);
    return entry.outcome;
  }

  #enqueue(body: CommitBody): Entry {
    if (this.#closed) throw closedError();
    const entry = this.#newEntry(body);
    this.#waiting.push(entry);
    return entry;
  }

  #newEntry(body: CommitBody): Entry {
    return new Entry(body, new Backoff(CLIENT_BACKOFF, this.#c.random), ++this.#queued);
  }

  /**
   * A leader has accepted the session. Sends the commits without an answer again, and then those
   * that wait.
   */
  connected(link: LeaderLink): void {
    if (link.session !== this.#window.session) this.#changeSession(link.session);
    this.#sender.connected(link);
    this.#pump();
  }

  disconnected(): void {
    this.#sender.disconnected([...this.#window.entries(), ...this.#waiting]);
  }

  /** Commits that were planned before a recovery of the cluster must not be sent after it. */
  epochEnded(): void {
    this.#rejectWaiting((entry) => entry.isOrdinary || isSessionBound(entry));
  }

  /** The cluster does not know `session` any more. Nothing is sent until there is a new one. */
  sessionLost(session: number): void {
    if (session === this.#window.session) this.#changeSession(0);
  }

  /** Resolves when every commit is answered, or after `waitMs`. */
  async drain(waitMs: number): Promise<void> {
    if (this.pending === 0) return;
    await settlesWithin(new Promise<void>((resolve) => this.#idle.push(resolve)), waitMs, this.#c.timers);
  }

  close(): void {
    this.#closed = true;
    this.#sender.disconnected();
    for (const entry of [...this.#window.entries(), ...this.#waiting.splice(0)]) {
      this.#fail(entry, closedError());
    }
  }

  /**
   * Commits that a server may have logged under the old session can have taken effect, so they
   * fail. The others have not, and are sent again under the new session.
   */
  #changeSession(session: number): void {
    const before = this.#window.session;
    const open = this.#window.restart(session);
    this.#sender.disconnected();
    this.#abandoned.clear();
    const unsent = open.filter((e) => e.maybeLogged === 0);
    for (const entry of unsent) {
      entry.reset();
      if (entry.abandoned) entry.settle({});
    }
    this.#waiting.unshift(...unsent.filter((e) => !e.abandoned));
    if (before !== 0) this.#rejectWaiting(isSessionBound);
    const inDoubt = open.filter((e) => e.maybeLogged > 0);
    for (const entry of inDoubt) this.#fail(entry, new SessionEnded(true));
    // A replay finds out what became of the others.
    const unknown = inDoubt.filter((e) => e.isOrdinary);
    if (unknown.length === 0) return;
    this.unknownOutcomes += unknown.length;
    this.#c.logger.error(
      { session: before, commits: unknown.length, firstOps: unknown[0]?.body.ops.map((o) => o.body?.$case) },
      'session lost with commits in flight: whether they took effect is unknown',
    );
  }

  /** Rejects the waiting commits that rely on a session or an epoch that has ended. */
  #rejectWaiting(isBound: (entry: Entry) => boolean): void {
    const bound = this.#waiting.filter(isBound);
    if (bound.length === 0) return;
    const left = this.#waiting.filter((entry) => !isBound(entry));
    this.#waiting.splice(0, this.#waiting.length, ...left);
    for (const entry of bound) this.#fail(entry, new SessionEnded(false));
  }

  #pump(): void {
    if (this.#sender.isConnected && this.#waiting.length > 0) {
      this.#withdraw([...this.#abandoned, ...this.#window.overtaken()]);
    }
    if (this.#abandoned.size > 0) return;
    while (this.#sender.isConnected && this.#waiting.length > 0 && this.#hooks.isConfirmed()) {
      const holdsBack = this.#hooks.hasStranded() || this.#sender.hasSuspects;
      const at = holdsBack ? this.#waiting.findIndex((entry) => !entry.isOrdinary) : 0;
      const entry = this.#waiting[at];
      const isStoring = entry?.isBatch === true && entry.body.batch?.storedBody === undefined;
      if (entry === undefined || isStoring || this.#window.full) return;
      if (at === 0) this.#waiting.shift();
      else this.#waiting.splice(at, 1);
      const refusal = entry.isOrdinary ? this.#hooks.refusal(entry.body) : undefined;
      const error = refusal ?? this.#window.add(entry);
      if (error !== undefined) {
        this.#fail(entry, error);
        continue;
      }
      this.#hooks.onNumbered(entry, this.#window.position);
      this.#sender.send(entry);
    }
  }

  /** Sends an empty commit under the number of each ordinary one. */
  #withdraw(entries: readonly Entry[]): void {
    for (const entry of entries) {
      if (!entry.isOrdinary || entry.withdrawn) continue;
      this.#window.withdraw(entry);
      this.#sender.send(entry);
    }
  }

  /** The empty commit has used up the number of `entry`. */
  #queueAgain(entry: Entry): void {
    if (entry.abandoned) {
      this.#settle(entry, {});
      return;
    }
    this.#window.remove(entry);
    this.#sender.removed(entry);
    entry.reset();
    const later = this.#waiting.findIndex(({ position }) => position > entry.position);
    this.#waiting.splice(later < 0 ? this.#waiting.length : later, 0, entry);
    this.#pump();
  }

  #answered(entry: Entry, result: CommitResult): void {
    const { body } = result;
    if (entry.withdrawn && body?.$case === 'ok' && body.value.results.length === 0) {
      this.#queueAgain(entry);
      return;
    }
    if (entry.isOrdinary && !entry.inherited) {
      this.#hooks.onAnswer(entry.body, result, entry.token, entry.abandoned);
    }
    // The commits in flight must wait for the replay, unless they were applied already.
    if (body?.$case === 'batch' && body.value.lost) this.#withdraw(this.#window.entries());
    this.#settle(entry, { result });
  }

  /**
   * The caller has given up. The commit is dropped if it cannot have taken effect. Otherwise it is
   * still sent again until its outcome is known.
   */
  #abandon(entry: Entry): void {
    entry.abandoned = true;
    if (entry.sequence !== 0) {
      if (entry.maybeLogged === 0) this.#settle(entry, {});
      else this.#abandoned.add(entry);
      return;
    }
    const at = this.#waiting.indexOf(entry);
    if (at >= 0) this.#waiting.splice(at, 1);
    entry.settle({});
    this.#notifyIdle();
  }

  #fail(entry: Entry, error: FsError): void {
    this.#settle(entry, { error, maybeApplied: entry.maybeLogged > 0 });
  }

  #settle(entry: Entry, ending: CommitEnding): void {
    entry.body.recorder?.ended(ending);
    entry.settle(ending);
    this.#abandoned.delete(entry);
    this.#window.remove(entry);
    this.#sender.removed(entry);
    if (!this.#closed) this.#pump();
    this.#notifyIdle();
  }

  #notifyIdle(): void {
    if (this.pending > 0) return;
    for (const resolve of this.#idle.splice(0)) resolve();
  }
}

const isSessionBound = (entry: Entry): boolean => entry.body.sameSession === true;

const closedError = (): FsError => new FsError('EIO', 'the client is closed');
