import { assert } from '../../../base/assert.ts';
import { deferred } from '../../../base/async.ts';
import type { Backoff } from '../../../base/backoff.ts';
import { FsError } from '../../../base/errno.ts';
import type { Batch, CommitResult, Op, Precondition, Time } from '../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle } from '../../../ports/clock.ts';
import type { CommitOutcome, LockGuard } from '../../../ports/meta-service.ts';
import type { CommitEnding, CommitRecorder } from '../../state/commits.ts';
import type { CacheToken } from '../cache/meta-cache.ts';
import type { LeaderLink } from '../connection/leader-connection.ts';

/** The content of a batch. CommitQueue adds the session and the sequence. */
export type BatchBody = Pick<Batch, 'reliesOn' | 'changes' | 'giveBack' | 'giveBackAll'>;

/** Changes that this client has answered already. */
export interface QueuedBatch extends CommitRecorder {
  /** Undefined while its blocks are being stored. The entries behind it wait too. */
  readonly storedBody: BatchBody | undefined;
  /** Stores the blocks that the cluster has missed, and renews `storedBody`. Never rejects. */
  uploadAgain(): Promise<void>;
}

export interface CommitBody {
  readonly ops: readonly Op[];
  readonly preconditions: readonly Precondition[];
  readonly uploadedAt?: number | undefined;
  /** Only from level 3 on. */
  readonly uid?: number | undefined;
  /** As in `Caller`. A client that works ahead has none. */
  readonly login?: string | undefined;
  /** The commit fails if the session is lost before the commit was sent. */
  readonly sameSession?: boolean;
  /** As in CommitOptions. */
  readonly credited?: boolean | undefined;
  readonly guard?: LockGuard | undefined;
  /** In place of `ops`. Batches are applied in the order in which they were submitted. */
  readonly batch?: QueuedBatch;
  /** The commit is a step of a replay, and has the time of its change. It passes the cache by. */
  readonly replayedAt?: Time;
  readonly recorder?: CommitRecorder | undefined;
}

/** The session has ended before a commit was answered. The commit cannot take effect later. */
export class SessionEnded extends FsError {
  readonly maybeApplied: boolean;
  constructor(maybeApplied: boolean) {
    super(
      'EIO',
      maybeApplied
        ? 'the session was lost while the commit was in flight; its outcome is unknown'
        : 'the session was lost before the commit was sent',
    );
    this.maybeApplied = maybeApplied;
  }
}

/** A commit or a batch in the queue. */
export class Entry {
  readonly body: CommitBody;
  readonly backoff: Backoff;
  /** Position among all entries that were ever queued. */
  readonly position: number;
  readonly #answer = deferred<CommitResult>();
  /** 0: no sequence number was assigned yet. */
  sequence = 0;
  session = 0;
  /** The sequence number of the last batch before this entry. */
  after = 0;
  /** Undefined: not encoded yet, or its blocks are being uploaded again. */
  command: Uint8Array | undefined;
  sends = 0;
  /**
   * The number of sends after which a server may have put the commit into its log. If it is 0, the
   * commit has not taken effect.
   */
  maybeLogged = 0;
  /** Position of the last send among the sends of all entries. */
  lastSend = 0;
  link: LeaderLink | undefined;
  token: CacheToken | undefined;
  retry: TimerHandle | undefined;
  /** The result of `onQueue`, and then that of `onSend`. */
  onRelease: (() => void) | undefined;
  /** An empty commit or batch is sent under its number. The answer tells which one was applied. */
  withdrawn = false;
  abandoned = false;
  settled = false;
  /** An earlier worker may have sent it. The operations of such a commit are not known. */
  inherited = false;

  constructor(body: CommitBody, backoff: Backoff, position: number) {
    this.body = body;
    this.backoff = backoff;
    this.position = position;
  }

  /** A batch gets its outcome only as the recorder. */
  get answer(): Promise<CommitResult> {
    return this.#answer.promise;
  }

  /** Never rejects. */
  get outcome(): Promise<CommitOutcome> {
    return this.answer.then(
      ({ body }) => (body?.$case === 'ok' ? 'applied' : 'unapplied'),
      () => (this.maybeLogged > 0 ? 'unknown' : 'unapplied'),
    );
  }

  get isBatch(): boolean {
    return this.body.batch !== undefined;
  }

  /** A commit of a program. It must not overtake changes that were answered before it. */
  get isOrdinary(): boolean {
    return !this.isBatch && this.body.replayedAt === undefined;
  }

  /** No send has taken effect, or ever will. The entry gets a new sequence number. */
  reset(): void {
    this.body.recorder?.ended({});
    this.sequence = 0;
    this.session = 0;
    this.after = 0;
    this.command = undefined;
    this.sends = 0;
    this.maybeLogged = 0;
    this.link = undefined;
    this.token = undefined;
    this.retry?.cancel();
    this.retry = undefined;
    this.backoff.reset();
    this.withdrawn = false;
  }

  /** Without a result or an error, the caller has given up, and no send will ever take effect. */
  settle({ result, error }: CommitEnding): void {
    assert(!this.settled, 'a commit has one outcome');
    this.settled = true;
    this.retry?.cancel();
    this.release();
    if (result === undefined && error === undefined) this.maybeLogged = 0;
    if (result !== undefined) this.#answer.resolve(result);
    else if (!this.isBatch) this.#answer.reject(error ?? new FsError('EINTR', 'the commit was dropped'));
  }

  release(): void {
    this.onRelease?.();
    this.onRelease = undefined;
  }
}
