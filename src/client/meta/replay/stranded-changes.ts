import { assert } from '../../../base/assert.ts';
import { asFsError, ERRNO, FsError } from '../../../base/errno.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { hasSubject } from '../../../core/namespace/operations.ts';
import { inodesOf } from '../../../core/rules/subtree.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { UnsentName } from '../../../gen/ringfs/v1/unsent.ts';
import type { Logger } from '../../../ports/logger.ts';
import { REFUSING_INODES_MAX } from '../../limits.ts';
import { inheritedError } from '../../state/inherited-error.ts';
import type { MetaRecords } from '../takeover/meta-records.ts';
import { Diverged } from '../takeover/transcript.ts';
import type { TreeChange } from '../write-behind/log/pending-change.ts';
import { ClusterAccess, EpochEnded, type ReplayPort } from './cluster-access.ts';
import { type Conflict, Replay, type ReplayReport, type StrandedBatch } from './replay.ts';
import type { Place } from './steps.ts';

/** Locks are never refused. Nor is a compaction, whose error no program would see. */
const mayBeRefused = ({ body }: Op): boolean =>
  !hasSubject(body, 'locks') && !(body?.$case === 'writeExtents' && body.value.keepTimes);

/** Runs the replays of a client, and tells their results to the log and to programs. */
export class StrandedChanges {
  readonly #port: ReplayPort;
  readonly #logger: Logger;
  readonly #records: MetaRecords | undefined;
  /** Inodes whose next change fails, and why. */
  readonly #refusing = new LruMap<number, FsError>(REFUSING_INODES_MAX);
  /** Defined while a replay runs. */
  #cluster: ClusterAccess | undefined;
  #isOldEpoch = false;
  /** Names of the inodes of the pending changes. They are noted before the cache is dropped. */
  readonly places = new Map<number, Place>();
  replayed = 0;
  conflicts = 0;

  constructor(port: ReplayPort, logger: Logger, records?: MetaRecords) {
    this.#port = records?.transcript.over(port) ?? port;
    this.#logger = logger;
    this.#records = records;
    const { isOldEpoch = false, places = [], refusing = [] } = records?.stranded ?? {};
    this.#isOldEpoch = isOldEpoch;
    for (const place of places) this.places.set(place.ino, place);
    for (const ino of refusing) this.#refusing.set(ino, inheritedError(ERRNO.EIO));
  }

  /** `places`, as they are stored. */
  get names(): UnsentName[] {
    return Array.from(this.places, ([ino, { parent, name }]) => ({ parent, name, ino }));
  }

  /** Brings the intent log up to date, as after a change of `places`. */
  save(): void {
    this.#records?.stranded.update({
      isOldEpoch: this.#isOldEpoch,
      places: this.names,
      refusing: [...this.#refusing.keys()],
    });
  }

  /** Belongs into the transaction that frees the replayed changes. */
  forgetTranscript(): void {
    this.#records?.transcript.end();
  }

  /** The pending changes are from an earlier epoch of the cluster. A running replay starts over. */
  epochEnded(): void {
    this.#isOldEpoch = true;
    this.#cluster?.epochEnded();
    this.forgetTranscript();
    this.save();
  }

  /** No change is pending any more. */
  idle(): void {
    assert(this.#cluster === undefined, 'changes stay pending until their replay has ended');
    if (!this.#isOldEpoch && this.places.size === 0) return;
    this.#isOldEpoch = false;
    this.places.clear();
    this.save();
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

  async #run(batches: readonly StrandedBatch[], changes: readonly TreeChange[]): Promise<ReplayReport> {
    const transcript = this.#records?.transcript;
    let inherited = transcript && (await transcript.inheritedStart());
    let wasBegun = inherited?.wasBegun ?? false;
    for (; ; inherited = undefined) {
      if (inherited === undefined) transcript?.begin({ places: this.names, wasBegun });
      const places = inherited ? new Map(inherited.places.map((place) => [place.ino, place])) : this.places;
      const stranded = wasBegun
        ? batches.map((batch) => ({ ...batch, reach: 'any part' as const }))
        : batches;
      this.#cluster = new ClusterAccess(this.#port);
      try {
        return await new Replay(this.#cluster, places, this.#isOldEpoch).run(stranded);
      } catch (error) {
        wasBegun ||= error instanceof Diverged;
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
    this.save();
  }

  /** The error with which `ops` must fail. It is returned once. */
  takeRefusal(ops: readonly Op[]): FsError | undefined {
    if (this.#refusing.size === 0) return undefined;
    let cause: FsError | undefined;
    for (const ino of inodesOf(ops.filter(mayBeRefused))) {
      cause ??= this.#refusing.peek(ino);
      this.#refusing.delete(ino);
    }
    if (cause !== undefined) this.save();
    return cause && new FsError('EIO', 'an earlier change here did not take effect as answered', { cause });
  }
}
