import { assert } from '../../../base/assert.ts';
import { ERRNO, errnoName, FsError } from '../../../base/errno.ts';
import { attemptMs } from '../../../base/patience.ts';
import type { NotLeader } from '../../../gen/ringfs/v1/meta.ts';
import type { CommitResult } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import { RpcError } from '../../../ports/rpc.ts';
import { CLIENT_CALL_SILENCE_MS, SLOW_LINK_BYTES_PER_SECOND } from '../../limits.ts';
import type { CacheToken } from '../cache/meta-cache.ts';
import type { LeaderLink } from '../connection/leader-connection.ts';
import type { MetaPush } from '../connection/leader-search.ts';
import type { Renumbering } from '../connection/renumbering.ts';
import type { CommitBody, Entry, QueuedBatch } from './commit-entry.ts';
import type { CommitWindow } from './commit-window.ts';

export interface CommitSenderHooks {
  /** The state of the cache when a commit is sent. */
  cacheToken(): CacheToken;
  /** As in CommitRequest. Each call starts a new count. */
  takeLocksAhead(): number | undefined;
  /** Called with the log index of every answer of the state machine. */
  sawIndex(index: number): void;
  /**
   * Called before a commit is sent for the first time, but not for batches. The returned function
   * is called when the commit is not in flight any more, after `onAnswer`.
   */
  onSend(body: CommitBody): () => void;
  onNotLeader(link: LeaderLink, hint: NotLeader): void;
  onBroken(link: LeaderLink, reason: string): void;
}

/** The ways in which the sending of an entry ends. */
interface Outcomes {
  answered(entry: Entry, result: CommitResult): void;
  failed(entry: Entry, error: FsError): void;
  /** One send was refused, but an earlier one may take effect. */
  inDoubt(entry: Entry): void;
  /** The caller has given up, and no send has taken effect. */
  dropped(entry: Entry): void;
  sessionUnknown(entry: Entry, link: LeaderLink): void;
}

export interface CommitComponents {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly numbers: Renumbering;
}

type CommitSenderComponents = CommitComponents & { readonly window: CommitWindow };

/**
 * Sends the commits of the window to the leader. Each is sent again with the same number until its
 * outcome is known.
 */
export class CommitSender {
  readonly #c: CommitSenderComponents;
  readonly #hooks: CommitSenderHooks;
  readonly #outcomes: Outcomes;
  /** Batches that were unanswered when a connection ended. Their delegations may have ended too. */
  readonly #suspects = new Set<Entry>();
  #link: LeaderLink | undefined;
  #sends = 0;
  resends = 0;

  constructor(components: CommitSenderComponents, hooks: CommitSenderHooks, outcomes: Outcomes) {
    this.#c = components;
    this.#hooks = hooks;
    this.#outcomes = outcomes;
  }

  get isConnected(): boolean {
    return this.#link?.session === this.#c.window.session;
  }

  get hasSuspects(): boolean {
    return this.#suspects.size > 0;
  }

  connected(link: LeaderLink): void {
    this.#link = link;
    for (const entry of this.#c.window.entries()) this.send(entry);
  }

  /** Nothing is sent until `connected`. The batches among `unanswered` become suspects. */
  disconnected(unanswered: readonly Entry[] = []): void {
    this.#link = undefined;
    for (const entry of unanswered) {
      entry.retry?.cancel();
      if (entry.isBatch) this.#suspects.add(entry);
    }
  }

  /** `entry` has left the window. Sends the commits that have waited for that. */
  removed(entry: Entry): void {
    if (!this.hasSuspects) return;
    this.#suspects.delete(entry);
    for (const held of this.#c.window.entries()) if (held.link !== this.#link) this.send(held);
  }

  /** Does nothing while the entry must wait. */
  send(entry: Entry): void {
    const link = this.#link;
    if (link === undefined || entry.settled || entry.command === undefined) return;
    assert(this.#c.window.has(entry), 'a commit is sent under its own number');
    assert(entry.session === link.session, 'a commit is sent in its own session');
    entry.retry?.cancel();
    entry.retry = undefined;
    if (this.#isBehindSuspect(entry) || this.#couldBeOvertaken(entry)) return;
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
    const { credited } = entry.body;
    const value = { command: entry.command, answered, credited, locksAhead: this.#hooks.takeLocksAhead() };
    const body = { $case: 'commit' as const, value };
    // The call reports no progress for its last bytes, which may wait in the buffers of a slow
    // link. So a large commit gets more time.
    const transferMs = (entry.command.length * 1_000) / SLOW_LINK_BYTES_PER_SECOND;
    const silenceMs = attemptMs(CLIENT_CALL_SILENCE_MS, entry.sends - 1) + transferMs;
    const { session, sequence, withdrawn } = entry;
    const hasSameNumber = (): boolean => entry.session === session && entry.sequence === sequence;
    link.connection.call(body, { silenceMs }).then(
      (reply) => hasSameNumber() && this.#onReply(entry, link, reply, withdrawn),
      (error: unknown) => hasSameNumber() && this.#onFailure(entry, link, error),
    );
  }

  #isBehindSuspect({ isOrdinary, withdrawn, sequence }: Entry): boolean {
    if (!isOrdinary || withdrawn) return false;
    for (const batch of this.#suspects) if (batch.sequence !== 0 && batch.sequence < sequence) return true;
    return false;
  }

  /** A later commit may still wait at the leader. It would be applied before the replay. */
  #couldBeOvertaken(entry: Entry): boolean {
    return entry.isBatch && entry.withdrawn && this.#c.window.commitsAfter(entry).length > 0;
  }

  #onReply(entry: Entry, link: LeaderLink, reply: MetaPush, wasWithdrawal: boolean): void {
    if (entry.settled) return;
    switch (reply.$case) {
      case 'commit':
        this.#hooks.sawIndex(reply.value.index);
        if (reply.value.body?.$case === 'sessionUnknown') this.#onSessionUnknown(entry, link);
        else if (reply.value.body?.$case === 'outOfOrder') this.#refused(entry, link);
        else if (reply.value.body?.$case === 'missingBlocks' && entry.body.batch !== undefined) {
          void this.#uploadAgain(entry, entry.body.batch);
        } else {
          this.#outcomes.answered(entry, this.#c.numbers.toLocal(reply.value));
        }
        return;
      case 'notLeader':
        this.#hooks.onNotLeader(link, reply.value);
        return;
      case 'error': {
        const { errno, message } = reply.value;
        if (errno === ERRNO.EAGAIN) this.#refused(entry, link);
        else this.#onError(entry, link, new FsError(errnoName(errno), message), wasWithdrawal);
        return;
      }
      default:
        this.#giveUp(entry, link, new FsError('EIO', `a commit answered with ${reply.$case}`));
    }
  }

  /**
   * An error tells only about one send. The leader checks space and rights before the state machine
   * finds a duplicate, and its disk can fail a read.
   */
  #onError(entry: Entry, link: LeaderLink, error: FsError, wasWithdrawal: boolean): void {
    if (entry.isOrdinary && !wasWithdrawal && entry.maybeLogged > 1) {
      entry.maybeLogged--;
      this.#outcomes.inDoubt(entry);
    } else if (error.code === 'EIO' && (wasWithdrawal || !entry.isOrdinary)) {
      // Giving up would leave the outcome unknown, or lose changes that were answered.
      this.#retryLater(entry, link);
    } else {
      // Other errors are refusals, which come before the proposal.
      const mayFollowEffect = error.code === 'EIO' || error.code === 'ETIMEDOUT';
      if (entry.isOrdinary && !mayFollowEffect) entry.maybeLogged--;
      this.#giveUp(entry, link, error);
    }
  }

  /**
   * A commit fails. A batch is withdrawn: its changes were answered, and later commits wait for its
   * number. The withdrawal ends all delegations, and the client gives them up with its connection.
   */
  #giveUp(entry: Entry, link: LeaderLink, error: FsError): void {
    if (!entry.isBatch) {
      this.#outcomes.failed(entry, error);
    } else if (entry.withdrawn || entry.body.batch?.storedBody?.giveBackAll === true || link !== this.#link) {
      // A batch that gives all back has no changes, and each new connection brings another one.
      this.#retryLater(entry, link);
    } else {
      this.#c.logger.error({ err: error }, 'a batch was refused; its changes are sent one by one');
      const { window } = this.#c;
      window.withdraw(entry);
      for (const later of window.commitsAfter(entry)) {
        // An empty commit needs no place in the order, so it can be applied before the batch.
        later.after = 0;
        window.withdraw(later);
      }
      this.#hooks.onBroken(link, 'a batch was refused');
    }
  }

  /**
   * The server did not put the commit into its log. NotLeader does not prove that: the server may
   * have lost leadership after it appended the entry.
   */
  #refused(entry: Entry, link: LeaderLink): void {
    entry.maybeLogged--;
    if (entry.abandoned && entry.maybeLogged === 0) this.#outcomes.dropped(entry);
    else this.#retryLater(entry, link);
  }

  /** Later batches are refused until this one is applied, so the order of the changes stays. */
  async #uploadAgain(entry: Entry, batch: QueuedBatch): Promise<void> {
    if (entry.command === undefined) return; // answer to an earlier send, and the upload is running
    entry.command = undefined;
    entry.retry?.cancel();
    await batch.uploadAgain();
    if (entry.settled) return;
    entry.command = this.#c.window.encode(entry);
    this.send(entry);
  }

  #onFailure(entry: Entry, link: LeaderLink, error: unknown): void {
    if (entry.settled || entry.link !== link) return;
    if (!(error instanceof RpcError) || error.code === 'protocol') {
      this.#c.logger.error({ err: error, sequence: entry.sequence }, 'a commit could not be sent');
      this.#giveUp(entry, link, new FsError('EIO', 'the commit could not be sent', { cause: error }));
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
      if (this.#link === link) this.send(entry);
    });
  }

  /**
   * This send was not applied. If it was the only one, the commit may be sent again under a new
   * session. The same holds for commits that were sent later on this stream, for the first time.
   * They come later in the log, and an expired session never comes back.
   */
  #onSessionUnknown(entry: Entry, link: LeaderLink): void {
    entry.maybeLogged--;
    for (const e of this.#c.window.entries()) {
      if (e.link === link && e.lastSend >= entry.lastSend && e.sends === 1) e.maybeLogged = 0;
    }
    this.#outcomes.sessionUnknown(entry, link);
  }
}
