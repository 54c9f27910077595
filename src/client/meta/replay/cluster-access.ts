import { asFsError, type ErrnoName, errnoName, FsError, unless } from '../../../base/errno.ts';
import { isDenial } from '../../../core/rules/permissions/key-rights.ts';
import type { MetaRequest } from '../../../gen/ringfs/v1/meta.ts';
import type {
  Attr,
  Chunk,
  CommitOk,
  CommitResult,
  Op,
  Precondition,
  Time,
} from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import { KeyRefused } from '../../../ports/key-refused.ts';
import type { Logger } from '../../../ports/logger.ts';
import { BlocksMissing, type KeptBlocks } from '../../../ports/meta-service.ts';
import type { ValuesOf } from '../../../ports/rpc.ts';
import { FULL_RING_PAUSE_MS, REPLAY_PAUSE_MS, REPLAY_TRIES_MAX } from '../../limits.ts';
import { type CommitBody, SessionEnded } from '../commits/commit-entry.ts';
import type { MetaAnswer, MetaQuestion } from '../connection/meta-requests.ts';
import type { OpBody, Place } from './steps.ts';

/** The parts of the client that a replay uses. None of them reads or fills the cache. */
export interface ReplayPort {
  readonly timers: Timers;
  readonly logger: Logger;
  /** Names the machine in conflict copies. */
  readonly host: string;
  ask<Q extends MetaQuestion>(
    question: Q,
    value: ValuesOf<MetaRequest>[Q],
  ): Promise<Pick<MetaAnswer<Q>, 'value'>>;
  submit(body: CommitBody): Promise<CommitResult>;
  /** See Renumbering. */
  readonly swap: (a: number, b: number) => void;
  /** After a swap, `ino` is the number of a conflict copy, and `original` that of its original. */
  readonly onDisplaced: (ino: number, original: number) => void;
  now(): Time;
  isClosed(): boolean;
  /** Called after each step. */
  onProgress(): void;
}

export interface ReplayCommit {
  readonly ops: readonly OpBody[];
  readonly time: Time;
  readonly preconditions?: readonly Precondition[];
  readonly uploadedAt?: number | undefined;
  readonly uid?: number | undefined;
}

/**
 * `changed`: nothing was applied, because the tree is not as it was read. `doubt`: the session
 * ended before the answer. The commit has taken effect by now, or never will.
 */
export type Outcome = CommitOk | 'changed' | 'doubt';

/** The cluster is in another epoch than the one in which the replay has begun. */
export class EpochEnded extends Error {
  override readonly name = 'EpochEnded';
}

/** The servers are away or busy. A replay waits for them without a limit. */
const PASSING: ReadonlySet<ErrnoName> = new Set(['ETIMEDOUT', 'EAGAIN', 'EIO']);
const CHANGED: ReadonlySet<ErrnoName> = new Set(['ENOENT', 'EEXIST', 'ESTALE']);

const isPassing = (error: unknown): boolean =>
  error instanceof KeyRefused || (error instanceof FsError && PASSING.has(error.code));
const isEio = (error: unknown): boolean => error instanceof FsError && error.code === 'EIO';

/**
 * Repeats `work` until the servers answer it, or the client is closed. Gives up after `eiosMax`
 * failures with EIO.
 */
async function patiently<T>(
  port: Pick<ReplayPort, 'timers' | 'isClosed'>,
  work: () => Promise<T>,
  eiosMax = Number.POSITIVE_INFINITY,
): Promise<T> {
  for (let eios = 0; ; ) {
    try {
      return await work();
    } catch (error) {
      if (port.isClosed() || !isPassing(error)) throw error;
      if (isEio(error) && ++eios >= eiosMax) throw error;
      await port.timers.sleep(REPLAY_PAUSE_MS);
    }
  }
}

/**
 * Like `patiently`, for the blocks of an answered change. It also waits for space on the block
 * nodes. Without the content, a later rename could replace a good file by an empty one.
 */
export async function storePatiently<T>(port: ReplayPort, store: () => Promise<T>): Promise<T> {
  for (let tries = 1; ; tries++) {
    try {
      return await patiently(port, store);
    } catch (error) {
      if (port.isClosed() || asFsError(error).code !== 'ENOSPC') throw error;
      if (tries === 1) port.logger.warn({ err: error }, 'a closed file waits for space on the block nodes');
      await port.timers.sleep(FULL_RING_PAUSE_MS);
    }
  }
}

/** The reads and commits of one replay. Each method throws EpochEnded and FsError. */
export class ClusterAccess {
  readonly port: ReplayPort;
  #epochEnded = false;

  constructor(port: ReplayPort) {
    this.port = port;
  }

  epochEnded(): void {
    this.#epochEnded = true;
  }

  /** Undefined if the inode of the question does not exist. */
  async ask<Q extends MetaQuestion>(
    question: Q,
    value: ValuesOf<MetaRequest>[Q],
    eiosMax?: number,
  ): Promise<MetaAnswer<Q>['value'] | undefined> {
    const answer = await patiently(this.port, () => this.port.ask(question, value), eiosMax).catch(
      unless('ESTALE'),
    );
    this.#checkEpoch();
    this.port.onProgress();
    return answer?.value;
  }

  /** An inode beyond the reach of a squashed key counts as removed. */
  async attr(ino: number): Promise<Attr | undefined> {
    return (await this.ask('getAttr', { ino }).catch(unless('EACCES')))?.attr;
  }

  /**
   * The next `count` chunks of a file, from `first` on. The leader reads packs for a client with a
   * path, so a lost pack makes its chunk unreadable for good. So does a missing permission.
   */
  async chunks(ino: number, first: number, count: number): Promise<readonly Chunk[] | 'unreadable'> {
    const question = { ino, first, count, skipAbsent: true, nextFiles: [] };
    try {
      return (await this.ask('getChunks', question, REPLAY_TRIES_MAX))?.chunks ?? [];
    } catch (error) {
      if (this.port.isClosed() || !(isEio(error) || isDenial(error))) throw error;
      return 'unreadable';
    }
  }

  /** Null: there is no such name. Undefined: the directory was removed or closed. */
  async entry({ parent, name }: Place): Promise<Attr | null | undefined> {
    const reply = await this.ask('lookup', { parent, name }).catch(unless('EACCES'));
    if (reply === undefined || reply.parentAttr?.nlink === 0) return undefined;
    return reply.found ? reply.attr : null;
  }

  /** Missing blocks are uploaded from `blocks`. Without them, throws BlocksMissing. */
  async commit(commit: ReplayCommit, blocks?: KeptBlocks): Promise<Outcome> {
    const result = await this.#submit(commit);
    if (typeof result === 'string') return result;
    const { body } = result;
    if (body?.$case === 'ok') return body.value;
    if (body?.$case === 'missingBlocks') {
      if (blocks === undefined) throw new BlocksMissing(body.value.blockIds.length);
      return await this.commit({ ...commit, uploadedAt: await this.upload(blocks) }, blocks);
    }
    if (body?.$case !== 'rejected') throw new FsError('EIO', `a commit was answered with ${body?.$case}`);
    const { errno, detail } = body.value;
    if (errno === 0 || CHANGED.has(errnoName(errno))) return 'changed';
    throw new FsError(errnoName(errno), detail);
  }

  /** Returns the new value of `uploadedAt`. */
  upload(blocks: KeptBlocks): Promise<number> {
    return storePatiently(this.port, () => blocks.uploadAgain());
  }

  async #submit(commit: ReplayCommit): Promise<CommitResult | 'changed' | 'doubt'> {
    const { time, preconditions = [], uploadedAt, uid } = commit;
    const ops = commit.ops.map((body): Op => ({ body }));
    this.#checkEpoch();
    try {
      return await this.port.submit({
        ops,
        preconditions,
        uploadedAt,
        uid,
        sameSession: true,
        replayedAt: time,
      });
    } catch (error) {
      if (error instanceof SessionEnded) return error.maybeApplied ? 'doubt' : 'changed';
      if (CHANGED.has(asFsError(error).code)) return 'changed';
      if (this.port.isClosed() || !isPassing(error)) throw error;
      await this.port.timers.sleep(REPLAY_PAUSE_MS);
      return 'doubt';
    } finally {
      this.#checkEpoch();
      this.port.onProgress();
    }
  }

  #checkEpoch(): void {
    if (this.#epochEnded) throw new EpochEnded();
  }
}

export const leadsTo = ({ parent, name }: Place, ino: number): Precondition => ({
  body: { $case: 'dentry', value: { parent, name, ino } },
});

export const hasVersion = ({ ino, version }: Attr): Precondition => ({
  body: { $case: 'inode', value: { ino, version } },
});
