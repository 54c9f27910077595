import { assert } from '../../../base/assert.ts';
import { asFsError, FsError } from '../../../base/errno.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { hasSubject } from '../../../core/namespace/operations.ts';
import { inodesOf } from '../../../core/rules/subtree.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { Logger } from '../../../ports/logger.ts';
import { REFUSING_INODES_MAX } from '../../limits.ts';
import { ClusterAccess, EpochEnded, type ReplayPort } from './cluster-access.ts';
import { type Conflict, Replay, type ReplayReport, type StrandedBatch } from './replay.ts';
import type { AnsweredChange, Place } from './steps.ts';

/** Locks are never refused. Nor is a compaction, whose error no program would see. */
const mayBeRefused = ({ body }: Op): boolean =>
  !hasSubject(body, 'locks') && !(body?.$case === 'writeExtents' && body.value.keepTimes);

/** Runs the replays of a client, and tells their results to the log and to programs. */
export class StrandedChanges {
  readonly #port: ReplayPort;
  readonly #logger: Logger;
  /** Inodes whose next change fails, and why. */
  readonly #refusing = new LruMap<number, FsError>(REFUSING_INODES_MAX);
  /** Defined while a replay runs. */
  #cluster: ClusterAccess | undefined;
  #isOldEpoch = false;
  /** Names of the inodes of the pending changes. They are noted before the cache is dropped. */
  readonly places = new Map<number, Place>();
  replayed = 0;
  conflicts = 0;

  constructor(port: ReplayPort, logger: Logger) {
    this.#port = port;
    this.#logger = logger;
  }

  /** The pending changes are from an earlier epoch of the cluster. A running replay starts over. */
  epochEnded(): void {
    this.#isOldEpoch = true;
    this.#cluster?.epochEnded();
  }

  /** No change is pending any more. */
  idle(): void {
    assert(this.#cluster === undefined, 'changes stay pending until their replay has ended');
    this.#isOldEpoch = false;
    this.places.clear();
  }

  /** Never rejects. */
  async replay(batches: readonly StrandedBatch[]): Promise<ReplayReport> {
    assert(this.#cluster === undefined, 'replays run one at a time, so that changes keep their order');
    const changes = batches.flatMap((batch) => batch.changes);
    this.#logger.warn(
      { changes: changes.length },
      'a delegation has ended; its pending changes are replayed',
    );
    const report = await this.#run(batches, changes);
    this.#cluster = undefined;
    assert(report.losses.size <= report.replayed, 'a change that the cluster had is never lost');
    this.replayed += report.replayed - report.losses.size;
    this.conflicts += report.conflicts.length;
    for (const conflict of report.conflicts) this.#logConflict(conflict);
    const { replayed, doubtful, conflicts, losses } = report;
    if (doubtful > 0) {
      this.#logger.warn({ changes: doubtful }, 'changes in doubt were replayed; deleted files may be back');
    }
    this.#logger.info({ replayed, conflicts: conflicts.length, lost: losses.size }, 'the replay has ended');
    return report;
  }

  async #run(batches: readonly StrandedBatch[], changes: readonly AnsweredChange[]): Promise<ReplayReport> {
    for (;;) {
      this.#cluster = new ClusterAccess(this.#port);
      try {
        return await new Replay(this.#cluster, this.places, this.#isOldEpoch).run(batches);
      } catch (error) {
        if (error instanceof EpochEnded) continue;
        const losses = new Map(changes.map((change) => [change, asFsError(error)]));
        return { replayed: changes.length, doubtful: 0, conflicts: [], losses };
      }
    }
  }

  #logConflict({ path, keptAs, op }: Conflict): void {
    if (keptAs === undefined) {
      this.#logger.error({ path, op }, 'conflict: a change was left out, because the tree has changed there');
    } else {
      this.#logger.error({ path, keptAs }, 'conflict: the version of this mount is kept under another name');
    }
  }

  /** The next change of each of these inodes fails, so that the program stops. */
  refuseNext(inos: readonly number[], error: FsError): void {
    for (const ino of inos) this.#refusing.set(ino, error);
  }

  /** The error with which `ops` must fail. It is returned once. */
  takeRefusal(ops: readonly Op[]): FsError | undefined {
    if (this.#refusing.size === 0) return undefined;
    let cause: FsError | undefined;
    for (const ino of inodesOf(ops.filter(mayBeRefused))) {
      cause ??= this.#refusing.peek(ino);
      this.#refusing.delete(ino);
    }
    return cause && new FsError('EIO', 'an earlier change here did not take effect as answered', { cause });
  }
}
