import { assert } from '../../../base/assert.ts';
import { asFsError, ERRNO, FsError } from '../../../base/errno.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import { hasSubject } from '../../../core/namespace/operations.ts';
import { reachOf } from '../../../core/pending/states.ts';
import { inodesOf } from '../../../core/rules/subtree.ts';
import type { Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { UnsentName } from '../../../gen/ringfs/v1/unsent.ts';
import { REFUSING_INODES_MAX } from '../../limits.ts';
import { type Durable, durableCell, inheritedError } from '../../state/durable.ts';
import type { IntentLog } from '../../state/intent-log.ts';
import { atomically } from '../../state/intent-log.ts';
import type { PendingBatch } from '../write-behind/log/pending-batch.ts';
import { isTreeChange, type PendingChange, type TreeChange } from '../write-behind/log/pending-change.ts';
import { ClusterAccess, EpochEnded, type ReplayPort } from './cluster-access.ts';
import { type Conflict, Replay, type ReplayReport, type StrandedBatch } from './replay.ts';
import type { Place } from './steps.ts';
import { Diverged, Transcript } from './transcript.ts';

/** Locks are never refused. Nor is a compaction, whose error no program would see. */
const mayBeRefused = ({ body }: Op): boolean =>
  !hasSubject(body, 'locks') && !(body?.$case === 'writeExtents' && body.value.keepTimes);

/** Stands for the author of a change that names none. No user has this number. */
const ANY_USER = 2 ** 32 - 1;

export interface StrandedChangesHooks {
  readonly replay: ReplayPort;
  /** A reintegration in these inodes begins or ends. Their versions may differ afterwards. */
  onReplay(inos: readonly number[]): void;
  /** Changes of these inodes were acknowledged to programs, and did not take effect that way. */
  onLost(inos: readonly number[], error: FsError): void;
}

/** Reintegrates stranded batches, and tells conflicts and losses to the log and to programs. */
export class StrandedChanges {
  readonly #port: ReplayPort;
  readonly #hooks: StrandedChangesHooks;
  readonly #intents: IntentLog | undefined;
  readonly #saved: Durable<'STRANDED'>;
  readonly transcript: Transcript | undefined;
  /** Inodes whose next change fails, with the reason for each user who is to get the error. */
  readonly #refusing = new LruMap<number, Map<number, FsError>>(REFUSING_INODES_MAX);
  /** Defined while a replay runs. */
  #cluster: ClusterAccess | undefined;
  #isOldEpoch = false;
  /** Names of the inodes of the pending changes. They are noted before the cache is dropped. */
  readonly places = new Map<number, Place>();
  replayed = 0;
  conflicts = 0;
  losses = 0;
  lastLoss: FsError | undefined;
  /** The file of unsent changes has the pending changes, so their failures are no losses. */
  isAbandoned = false;

  constructor(hooks: StrandedChangesHooks, intents?: IntentLog) {
    this.transcript = intents && new Transcript(intents);
    this.#port = this.transcript?.over(hooks.replay) ?? hooks.replay;
    this.#hooks = hooks;
    this.#intents = intents;
    this.#saved = durableCell(intents, 'STRANDED');
    const { isOldEpoch, places, refusing, refusingUids } = this.#saved;
    this.#isOldEpoch = isOldEpoch;
    for (const place of places) this.places.set(place.ino, place);
    for (const [at, ino] of refusing.entries()) {
      this.#refuseNext([ino], refusingUids[at], inheritedError(ERRNO.EIO));
    }
  }

  /** `places`, as they are stored. */
  get names(): UnsentName[] {
    return Array.from(this.places, ([ino, { parent, name }]) => ({ parent, name, ino }));
  }

  /** Brings the intent log up to date, as after a change of `places`. */
  save(): void {
    const refusals = [...this.#refusing.keys()].flatMap((ino) =>
      Array.from(this.#refusing.peek(ino)!.keys(), (uid) => ({ ino, uid })),
    );
    this.#saved.update({
      isOldEpoch: this.#isOldEpoch,
      places: this.names,
      refusing: refusals.map(({ ino }) => ino),
      refusingUids: refusals.map(({ uid }) => uid),
    });
  }

  /** The pending changes are from an earlier epoch of the cluster. A running replay starts over. */
  epochEnded(): void {
    this.#isOldEpoch = true;
    this.#cluster?.epochEnded();
    this.transcript?.end();
    this.save();
  }

  /** No change is pending any more. */
  idle(): void {
    if (this.isAbandoned) return;
    assert(this.#cluster === undefined, 'changes stay pending until their replay has ended');
    if (!this.#isOldEpoch && this.places.size === 0) return;
    this.#isOldEpoch = false;
    this.places.clear();
    this.save();
  }

  /** Never rejects. */
  async reintegrate(batches: readonly PendingBatch[]): Promise<ReplayReport> {
    const stranded = batches.map(({ state, changes }) => ({
      reach: reachOf(state),
      changes: changes.filter(isTreeChange),
    }));
    for (const batch of batches) batch.fire('begin');
    const changes = stranded.flatMap((batch) => batch.changes);
    const report =
      changes.length === 0
        ? { replayed: 0, doubtful: 0, conflicts: [], losses: new Map() }
        : await this.#replay(stranded, changes);
    for (const batch of batches) for (const { onLost } of batch.changes) onLost?.();
    atomically(this.#intents, () => {
      for (const batch of batches) batch.fire('end');
      this.transcript?.end();
    });
    return report;
  }

  async #replay(batches: readonly StrandedBatch[], changes: readonly TreeChange[]): Promise<ReplayReport> {
    assert(this.#cluster === undefined, 'replays run one at a time, so that changes keep their order');
    const { logger } = this.#port;
    const inos = [...new Set(changes.flatMap((change) => change.inos))];
    this.#hooks.onReplay(inos);
    logger.warn({ changes: changes.length }, 'a delegation has ended; its pending changes are replayed');
    const report = await this.#run(batches, changes);
    const { replayed, doubtful, conflicts, losses } = report;
    this.#cluster = undefined;
    assert(losses.size <= replayed, 'a change that the cluster had is never lost');
    this.replayed += replayed - losses.size;
    this.conflicts += conflicts.length;
    if (doubtful > 0) {
      logger.warn({ changes: doubtful }, 'changes in doubt were replayed; deleted files may be back');
    }
    this.#hooks.onReplay(inos);
    const [error] = losses.values();
    if (error !== undefined) this.lose([...losses.keys()], error);
    if (conflicts.length > 0) this.#conflicted(conflicts);
    logger.info({ replayed, conflicts: conflicts.length, lost: losses.size }, 'the replay has ended');
    return report;
  }

  async #run(batches: readonly StrandedBatch[], changes: readonly TreeChange[]): Promise<ReplayReport> {
    const { transcript } = this;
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

  #conflicted(conflicts: readonly Conflict[]): void {
    const { logger } = this.#port;
    for (const { path, keptAs, op } of conflicts) {
      if (keptAs === undefined) {
        logger.error({ path, op }, 'conflict: a change was left out, because the tree has changed there');
      } else logger.error({ path, keptAs }, 'conflict: the version of this mount is kept under another name');
    }
    const error = new FsError('EIO', `a change conflicts with another one: ${conflicts[0]?.path}`);
    const inos = [...new Set(conflicts.flatMap((conflict) => conflict.inos))];
    for (const conflict of conflicts) this.#refuseNext(conflict.inos, conflict.uid, error);
    this.save();
    this.#hooks.onLost(inos, error);
  }

  /** These changes will never take effect. */
  lose(changes: readonly PendingChange[], error: FsError): void {
    if (changes.length === 0 || this.isAbandoned) return;
    this.losses += changes.length;
    this.lastLoss = error;
    const inos = [...new Set(changes.flatMap((change) => change.inos))];
    const ops = changes[0]?.ops.map(({ body }) => body?.$case);
    this.#port.logger.error(
      { err: error, changes: changes.length, inos: inos.slice(0, 20), ops },
      'changes were lost after they had been acknowledged',
    );
    for (const { attrs, uid } of changes) {
      const read = attrs.flatMap((attr) => [attr.ino, coveringDirectory(attr)]);
      this.#refuseNext(read, uid, error);
    }
    this.save();
    this.#hooks.onLost(inos, error);
    for (const { onLost } of changes) onLost?.();
  }

  /** The author's next change of each of these inodes fails, so that the program stops. */
  #refuseNext(inos: readonly number[], uid: number | undefined, error: FsError): void {
    for (const ino of inos) {
      this.#refusing.set(ino, (this.#refusing.peek(ino) ?? new Map()).set(uid ?? ANY_USER, error));
    }
  }

  /** The error with which `ops` of the user must fail. It is returned once. */
  takeRefusal(ops: readonly Op[], uid = ANY_USER): FsError | undefined {
    if (this.#refusing.size === 0) return undefined;
    let cause: FsError | undefined;
    for (const ino of inodesOf(ops.filter(mayBeRefused))) {
      const byUser = this.#refusing.peek(ino);
      for (const user of [uid, ANY_USER]) {
        cause ??= byUser?.get(user);
        byUser?.delete(user);
      }
      if (byUser?.size === 0) this.#refusing.delete(ino);
    }
    if (cause !== undefined) this.save();
    return cause && new FsError('EIO', 'an earlier change here did not take effect as answered', { cause });
  }
}
