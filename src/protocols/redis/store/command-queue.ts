import { assert } from '../../../base/assert.ts';
import { asFsError, type ErrnoName, FsError } from '../../../base/errno.ts';
import { clientRoot } from '../../../client/files/tree.ts';
import type { Timers } from '../../../ports/clock.ts';
import { FileChanged } from '../../../ports/whole-files.ts';
import {
  ARGUMENT_BYTES_PER_COMMIT_MAX,
  COMMIT_TRIES_MAX,
  CONTENDED_BATCHES,
  KEYS_PER_COMMIT_MAX,
  SNAPSHOT_TRIES_MAX,
  WAITING_COMMANDS_MAX,
} from '../limits.ts';
import { type Reply, ReplyError } from '../resp/reply.ts';
import { CommitPause } from './commit-pause.ts';
import { PastReads } from './past-reads.ts';
import { View, type ViewComponents } from './view.ts';
import { writeView } from './write-view.ts';

/** One command, or the commands of a transaction. They take effect at one moment. */
export interface Work {
  readonly keys: readonly { readonly database: number; readonly key: Uint8Array }[];
  /** Bytes of all arguments. */
  readonly bytes: number;
  /**
   * May be called several times, each with a new view. Throws ReplyError, FileChanged, FsError.
   */
  run(view: View): Promise<Reply>;
}

interface Waiting {
  readonly work: Work;
  readonly resolve: (reply: Reply) => void;
}

/** After these errors of a commit, its outcome is unknown. */
const UNKNOWN_OUTCOME: ReadonlySet<ErrnoName> = new Set(['ETIMEDOUT', 'EIO', 'EINTR']);

export interface QueueStats {
  /** Commands that changed something, and reads that were executed in order with them. */
  readonly commands: number;
  readonly commits: number;
  /** Batches that ran again, because another client had changed one of their keys. */
  readonly retries: number;
  /** Reads that were answered from the past, because the leader did not answer. */
  readonly staleReads: number;
}

/**
 * Executes commands one after the other, and commits their changes together. While one commit is
 * under way, the commands of all connections gather for the next one. A reply is given after the
 * commit. So each command takes effect between its request and its reply.
 */
export class CommandQueue {
  readonly #c: ViewComponents;
  #waiting: Waiting[] = [];
  #running = false;
  #contendedBatchesLeft = 0;
  readonly #pause: CommitPause;
  readonly #counts: { -readonly [Name in keyof QueueStats]: number };

  /** The stats of `main` include this queue. */
  constructor(components: ViewComponents, timers: Timers, main?: CommandQueue) {
    this.#c = components;
    this.#pause = new CommitPause(timers);
    this.#counts = main === undefined ? { commands: 0, commits: 0, retries: 0, staleReads: 0 } : main.#counts;
  }

  stats(): QueueStats {
    return { ...this.#counts };
  }

  /** Executes `work` after all that was submitted before. Never rejects. */
  submit(work: Work): Promise<Reply> {
    if (work.keys.length > KEYS_PER_COMMIT_MAX) {
      const error = new ReplyError(
        `ERR ${work.keys.length} keys are too many for one atomic command; use at most ${KEYS_PER_COMMIT_MAX}`,
      );
      return Promise.resolve(error);
    }
    if (this.#waiting.length >= WAITING_COMMANDS_MAX) {
      return Promise.resolve(new ReplyError('ERR too many commands wait for the cluster; try again later'));
    }
    return new Promise((resolve) => {
      this.#waiting.push({ work, resolve });
      this.#pause.commandCame();
      if (this.#waiting.length >= KEYS_PER_COMMIT_MAX) this.#pause.end();
      if (!this.#running) void this.#run();
    });
  }

  /**
   * Executes commands that change nothing, all at one moment. They need no commit, unless other
   * clients keep changing their keys. Never rejects.
   */
  async read(works: readonly Work[]): Promise<Reply[]> {
    for (let tries = 0; tries < SNAPSHOT_TRIES_MAX; tries++) {
      const view = new View(this.#c);
      try {
        const replies = await runAll(view, works);
        if (await view.isSnapshot()) return replies;
      } catch (thrown) {
        if (!(thrown instanceof FileChanged)) return works.map(() => replyOf(thrown));
      }
    }
    return await Promise.all(works.map((work) => this.submit(work)));
  }

  /**
   * Like `read`, for clients that accept an older state. While the leader does not answer, the
   * gateway answers from what it had cached. Each key is then at most as old as `stale` promises.
   */
  async readStale(works: readonly Work[]): Promise<Reply[]> {
    return (await this.#readPast(works)) ?? (await this.read(works));
  }

  /** Undefined if a command needs something that was not cached, or fails. */
  async #readPast(works: readonly Work[]): Promise<Reply[] | undefined> {
    const { meta } = this.#c.tree;
    const past = meta.stale();
    if (past === undefined) return undefined;
    try {
      const replies = await runAll(new View(this.#c, new PastReads(past, clientRoot(meta))), works);
      if (replies.some((reply) => reply instanceof ReplyError)) return undefined;
      this.#counts.staleReads += works.length;
      return replies;
    } catch (thrown) {
      if (thrown instanceof FileChanged) return undefined;
      throw thrown;
    }
  }

  async #run(): Promise<void> {
    assert(!this.#running, 'one batch runs at a time');
    this.#running = true;
    // Commands that arrive in the same turn of the event loop share the first commit, too.
    await new Promise((resolve) => setImmediate(resolve));
    while (this.#waiting.length > 0) {
      const { length } = this.#waiting;
      if (length < KEYS_PER_COMMIT_MAX && this.#fitting() === length) await this.#pause.wait();
      const batch = this.#waiting.splice(0, this.#fitting());
      this.#pause.commitBegins();
      await this.#batch(batch);
      this.#pause.answered(batch.length);
    }
    this.#running = false;
  }

  /** The number of waiting commands that fit into the next commit. */
  #fitting(): number {
    let keys = 0;
    let bytes = 0;
    let count = 0;
    for (const { work } of this.#waiting) {
      keys += work.keys.length;
      bytes += work.bytes;
      if (count > 0 && (keys > KEYS_PER_COMMIT_MAX || bytes > ARGUMENT_BYTES_PER_COMMIT_MAX)) break;
      count++;
    }
    return count;
  }

  async #batch(batch: readonly Waiting[]): Promise<void> {
    this.#counts.commands += batch.length;
    const works = batch.map(({ work }) => work);
    for (let tries = 0; tries < COMMIT_TRIES_MAX; tries++) {
      try {
        const view = new View(this.#c);
        const replies = await runAll(view, works);
        await writeView(this.#c, view, this.#contendedBatchesLeft > 0);
        if (this.#contendedBatchesLeft > 0) this.#contendedBatchesLeft--;
        if (view.changed) this.#counts.commits++;
        for (const [i, { resolve }] of batch.entries()) resolve(replies[i] as Reply);
        return;
      } catch (thrown) {
        if (!(thrown instanceof FileChanged)) return await this.#failed(batch, thrown);
        this.#counts.retries++;
        this.#contendedBatchesLeft = CONTENDED_BATCHES;
      }
    }
    const error = new ReplyError('TRYAGAIN other clients keep changing these keys');
    for (const { resolve } of batch) resolve(error);
  }

  /** If nothing was changed, one command may be the cause. The others get another chance. */
  async #failed(batch: readonly Waiting[], thrown: unknown): Promise<void> {
    if (batch.length > 1 && thrown instanceof FsError && !UNKNOWN_OUTCOME.has(thrown.code)) {
      this.#counts.commands -= batch.length;
      for (const one of batch) await this.#batch([one]);
      return;
    }
    const unknown = UNKNOWN_OUTCOME.has(asFsError(thrown).code);
    const reply = unknown
      ? new ReplyError(`${replyOf(thrown).message}; the change may have taken effect`)
      : replyOf(thrown);
    for (const { resolve } of batch) resolve(reply);
  }
}

/** Executes the commands in order. One that fails leaves no changes. Throws FileChanged. */
async function runAll(view: View, works: readonly Work[]): Promise<Reply[]> {
  for (const { keys } of works) for (const { database, key } of keys) view.prefetch(database, key);
  const replies: Reply[] = [];
  for (const work of works) {
    try {
      replies.push(await view.attempt(() => work.run(view)));
    } catch (thrown) {
      if (thrown instanceof FileChanged) throw thrown;
      replies.push(replyOf(thrown));
    }
  }
  return replies;
}

export function replyOf(thrown: unknown): ReplyError {
  if (thrown instanceof ReplyError) return thrown;
  const { code, message } = asFsError(thrown);
  if (code === 'ENOSPC') return new ReplyError(`OOM the cluster has no space left (${message})`);
  if (code === 'EDQUOT') return new ReplyError(`OOM command not allowed over the quota (${message})`);
  if (code === 'EACCES' || code === 'EPERM') return new ReplyError(`NOPERM ${message}`);
  return new ReplyError(`ERR ${message}`);
}
