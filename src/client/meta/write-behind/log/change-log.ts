import { assert } from '../../../../base/assert.ts';
import { deferred, forEachLimited } from '../../../../base/async.ts';
import { count } from '../../../../base/counts.ts';
import { asFsError, errnoName, FsError } from '../../../../base/errno.ts';
import { coveringDirectory } from '../../../../core/namespace/delegations.ts';
import { isCostly } from '../../../../core/rules/commit.ts';
import type { CommitResult, Delegation, Op } from '../../../../gen/ringfs/v1/namespace.ts';
import type { TimerHandle, Timers } from '../../../../ports/clock.ts';
import type { CommitPurpose } from '../../../../ports/intents.ts';
import type { Logger } from '../../../../ports/logger.ts';
import {
  BATCH_BYTES_MAX,
  BATCH_DELAY_MS,
  BATCHES_IN_FLIGHT_MAX,
  KEPT_BLOCK_BYTES_MAX,
  UPLOADS_AGAIN_MAX,
} from '../../../limits.ts';
import type { IntentLog } from '../../../state/intent-log.ts';
import type { BatchRecorder } from '../../commits/commit-entry.ts';
import { type BatchBody, SessionEnded } from '../../commits/commit-entry.ts';
import { type ReplayPort, storePatiently } from '../../replay/cluster-access.ts';
import type { ReplayReport } from '../../replay/replay.ts';
import type { AnsweredChange } from '../../replay/steps.ts';
import { StrandedChanges } from '../../replay/stranded-changes.ts';
import { type Adoption, strandedBatches, toUnsent, type UnsentChanges } from '../../replay/unsent.ts';
import type { BatchRecords } from '../../takeover/batch-records.ts';
import type { MetaRecords } from '../../takeover/meta-records.ts';
import { PendingRecords } from '../../takeover/pending-records.ts';
import {
  bodyOf,
  bytesOf,
  type ChangeBatch,
  hasRoom,
  hasRoomInPack,
  isComplete,
  isEmpty,
  isTreeChange,
  newBatch,
  type PendingChange,
} from './change-batch.ts';
import { type Packer, packableBytesOf } from './packer.ts';
import type { ReintegrationHooks, Rejected } from './rejected-batches.ts';
import { RejectedBatches } from './rejected-batches.ts';

export interface ChangeLogHooks extends ReintegrationHooks {
  /**
   * Sends a batch after all earlier ones. Rejects if the batch will never be applied, or if its
   * outcome stays unknown. `uploadAgain` is called if blocks of the batch are missing. It returns
   * the batch to send in its place.
   */
  send(
    batch: BatchBody | Promise<BatchBody>,
    uploadAgain: () => Promise<BatchBody>,
    recorder?: BatchRecorder,
  ): Promise<CommitResult>;
  readonly replay: ReplayPort;
  /** A rejected batch is not pending any more. */
  onReplayed(): void;
}

/**
 * The changes that this client has acknowledged locally, in order. They are sent in batches, each
 * at the latest BATCH_DELAY_MS after its first change. fsync(2) waits for `flush`.
 *
 * Batches that are full of small files wait for each other, and share a pack. They are a group.
 *
 * A batch whose delegations or whose session have ended is rejected. It stays pending until
 * `../../replay` has reintegrated its changes.
 */
export class ChangeLog {
  readonly #timers: Timers;
  readonly #logger: Logger;
  readonly #hooks: ChangeLogHooks;
  readonly #intents: IntentLog | undefined;
  readonly #records: PendingRecords | undefined;
  #open = newBatch();
  /** The batches that are not sent yet, in order. The last one is `#open`. */
  #group = [this.#open];
  #groupsInFlight = 0;
  #timer: TimerHandle | undefined;
  /** Each resolves when its batch is applied or reintegrated, or has failed. */
  readonly #inFlight = new Map<Promise<void>, ChangeBatch>();
  /** The same batches, until the cluster has answered them or their session has ended. */
  readonly #unanswered = new Set<Promise<unknown>>();
  readonly #rejected: RejectedBatches;
  readonly replays: StrandedChanges;
  /** Number of pending changes for each inode. */
  readonly #pendingByIno = new Map<number, number>();
  /** Number of pending changes of the entries of each directory. */
  readonly #pendingEntries = new Map<number, number>();
  #pending = 0;
  /** Bytes of blocks that pending changes keep in memory. */
  #keptBytes = 0;
  #losses = 0;
  #lastLoss: FsError | undefined;
  #isAbandoned = false;
  /** Undefined: all inline content travels in the batches. */
  packer: Packer | undefined;
  /** The leader allows groups of several batches. */
  sharesPacks = false;
  batches = 0;
  changes = 0;
  /** How long the last batch has waited for its answer. */
  answerMs = 0;

  constructor(
    components: {
      readonly timers: Timers;
      readonly logger: Logger;
      readonly records?: MetaRecords | undefined;
    },
    hooks: ChangeLogHooks,
  ) {
    this.#timers = components.timers;
    this.#logger = components.logger;
    this.#hooks = hooks;
    this.#intents = components.records?.log;
    this.#records = this.#intents && new PendingRecords(this.#intents);
    this.replays = new StrandedChanges(hooks.replay, components.logger, components.records);
    this.#rejected = new RejectedBatches(
      {
        replays: this.replays,
        intents: this.#intents,
        records: this.#records,
        allAnswered: () => this.#allAnswered(),
        lose: (changes, error) => this.#lost(changes, error),
      },
      hooks,
    );
  }

  /** Whether a reintegration runs. Write-behind and prefetch then wait until `flush` resolves. */
  get replaying(): boolean {
    return this.#rejected.reintegration !== undefined;
  }

  /** Number of changes that the cluster does not have yet. */
  get pending(): number {
    return this.#pending;
  }

  get losses(): number {
    return this.#losses;
  }

  /** Too many changes are pending. Wait for `progress` before the next change. */
  get full(): boolean {
    if (this.#pending > 0 && this.#intents?.hasRoom(0) === false) return true;
    return this.#keptBytes >= KEPT_BLOCK_BYTES_MAX || this.#groupsInFlight >= BATCHES_IN_FLIGHT_MAX;
  }

  /** Whether all pending changes remove names. */
  get onlyRemoves(): boolean {
    const removes = ({ body }: Op): boolean => body?.$case === 'unlink' || body?.$case === 'removeDir';
    return this.#batches.every(({ changes }) => changes.every(({ ops }) => ops.every(removes)));
  }

  /** The operations of the pending changes. */
  get ops(): Op[] {
    return this.#batches.flatMap(({ changes }) => changes.flatMap(({ ops }) => ops));
  }

  get #batches(): ChangeBatch[] {
    return [...this.#inFlight.values(), ...this.#group];
  }

  /** The inodes of the pending changes. */
  get inos(): Iterable<number> {
    return this.#pendingByIno.keys();
  }

  touches(ino: number): boolean {
    return this.#pendingByIno.has(ino);
  }

  touchesEntriesOf(directory: number): boolean {
    return this.#pendingEntries.has(directory);
  }

  /** Adds a change that was applied to the cache. `reliesOn` are the delegations that allow it. */
  append(change: PendingChange, reliesOn: readonly Delegation[], purpose?: CommitPurpose): void {
    const { ops, footprint } = change;
    if (footprint !== undefined) {
      assert(reliesOn.length > 0, 'each change of the tree relies on a delegation');
      assert(!this.replaying, 'no change is acknowledged during a reintegration');
    }
    const costlyOps = ops.filter(isCostly).length;
    const bytes = bytesOf(ops);
    if (!hasRoom(this.#open, { ops: ops.length, costlyOps, bytes })) this.#nextBatch();
    const batch = this.#open;
    if (footprint !== undefined && footprint.bases.length > 0) {
      footprint.bases = footprint.bases.filter(({ attr }) => !batch.based.has(attr.ino));
      for (const { attr } of footprint.bases) batch.based.add(attr.ino);
    }
    this.#records?.of(batch).append(change, reliesOn, purpose);
    this.#add(batch, change);
    for (const delegation of reliesOn) batch.reliesOn.set(delegation.ino, delegation);
    batch.bytes += bytes;
    batch.packableBytes += packableBytesOf(ops);
    batch.ops += ops.length;
    batch.costlyOps += costlyOps;
    this.#arm();
    if (isComplete(this.#group)) this.seal();
    else if (batch.bytes >= BATCH_BYTES_MAX) this.#nextBatch();
  }

  #add(batch: ChangeBatch, change: PendingChange): void {
    const { blocks, inos, directories } = change;
    batch.changes.push(change);
    change.unpin = blocks?.pin?.();
    this.#keptBytes += blocks?.bytes ?? 0;
    batch.keptBytes += blocks?.bytes ?? 0;
    const unstored = blocks?.unstored;
    if (unstored !== undefined) {
      batch.uploads.push(
        this.#store(batch, change, () => unstored.store()).finally(() => unstored.release()),
      );
    }
    for (const ino of inos) count(this.#pendingByIno, ino, 1);
    for (const ino of directories) count(this.#pendingEntries, ino, 1);
    this.#pending++;
    this.changes++;
  }

  /**
   * Goes on with a batch of an earlier worker. These come in their order, before any own change.
   */
  inherit(records: BatchRecords, changes: readonly PendingChange[], reliesOn: readonly Delegation[]): void {
    const batch = newBatch();
    this.#records?.inherit(batch, records);
    for (const change of changes) this.#add(batch, change);
    for (const delegation of reliesOn) batch.reliesOn.set(delegation.ino, delegation);
    this.#groupsInFlight++;
    const { uploads } = batch;
    void this.#send(
      batch,
      uploads.length === 0 ? bodyOf(batch) : Promise.all(uploads).then(() => bodyOf(batch)),
      true,
    );
  }

  /** The open batch takes no more changes. */
  #nextBatch(): void {
    if (this.sharesPacks && hasRoomInPack(this.#group, this.packer?.bytesMax ?? 0)) {
      this.#open = newBatch();
      this.#group.push(this.#open);
    } else {
      this.seal();
    }
  }

  /**
   * Gives delegations back, after all changes made so far. Resolves when the cluster has answered,
   * or when that has failed.
   */
  async giveBack(directories: readonly number[] | 'all'): Promise<void> {
    if (directories === 'all') {
      this.seal();
      this.#open.giveBackAll = true;
    } else {
      this.#open.giveBack.push(...directories);
    }
    this.seal();
    await Promise.all(this.#unanswered);
  }

  /** Resolves when no change made so far is pending. `check` reports the changes that were lost. */
  async flush(): Promise<void> {
    this.seal();
    await Promise.all(this.#inFlight.keys());
  }

  /**
   * Waits for the pending changes of an inode. Returns whether its present version has then become
   * that of the cluster. After a reintegration or a loss, that number may stand for another change.
   */
  async confirmsVersion(ino: number): Promise<boolean> {
    if (!this.touches(ino)) return true;
    const [wasReplaying, replayed, losses] = [this.replaying, this.replays.replayed, this.#losses];
    await this.flush();
    return (
      !wasReplaying && replayed === this.replays.replayed && losses === this.#losses && !this.touches(ino)
    );
  }

  /** Resolves when one more batch is answered or has failed. Some change must be pending. */
  async progress(): Promise<void> {
    if (this.#inFlight.size === 0) this.seal();
    assert(this.#inFlight.size > 0, 'a full log has a batch under way');
    await Promise.race(this.#inFlight.keys());
  }

  /** Undefined if no change is pending, or if a reintegration has applied an unknown part. */
  unsent(): UnsentChanges | undefined {
    const batches = this.#unsentBatches();
    return batches.length === 0 ? undefined : toUnsent(batches, this.replays.places);
  }

  get hasUnsent(): boolean {
    return this.#unsentBatches().length > 0;
  }

  #unsentBatches(): AnsweredChange[][] {
    if (this.#rejected.hasBegunCommits) return [];
    return this.#batches
      .map(({ changes }) => changes.filter(isTreeChange).filter(({ ops }) => ops.length > 0))
      .filter((changes) => changes.length > 0);
  }

  /** The pending changes are kept elsewhere. Their batches may fail without a loss. */
  abandon(): void {
    this.#isAbandoned = true;
    this.#records?.free(this.#batches);
  }

  /** Reintegrates the changes of an ended client, before any own change. Throws FsError. */
  async adopt(unsent: UnsentChanges, adoption: Adoption): Promise<ReplayReport> {
    assert(this.changes === 0, 'a client adopts changes before it makes any');
    const { replays } = this;
    for (const place of unsent.places) replays.places.set(place.ino, place);
    if (adoption.isOldEpoch) replays.epochEnded();
    const batches = strandedBatches(unsent, adoption);
    const unstored = batches.flatMap(({ changes }) =>
      changes.flatMap(({ blocks }) => blocks?.unstored ?? []),
    );
    await forEachLimited(unstored, UPLOADS_AGAIN_MAX, (blocks) => blocks.store());
    this.#pending++;
    const report = await replays.replay(batches);
    this.#pending--;
    replays.idle();
    return report;
  }

  /** Throws the error of the last loss if changes were lost since `losses` had this value. */
  check(losses: number): void {
    if (this.#losses !== losses && this.#lastLoss !== undefined) throw this.#lastLoss;
  }

  #arm(): void {
    this.#timer ??= this.#timers.after(BATCH_DELAY_MS, () => {
      this.#timer = undefined;
      this.seal();
    });
  }

  /** Sends the collected changes, so that a commit that is submitted next comes after them. */
  seal(): void {
    this.#timer?.cancel();
    this.#timer = undefined;
    const group = isEmpty(this.#open) ? this.#group.slice(0, -1) : this.#group;
    if (group.length === 0) return;
    this.#open = newBatch();
    this.#group = [this.#open];
    this.#groupsInFlight++;
    const uploads = group.flatMap((batch) => batch.uploads);
    const packed = (): BatchBody[] | Promise<BatchBody[]> => {
      const plain = group.map(bodyOf);
      return this.packer?.pack(plain) ?? plain;
    };
    const bodies = uploads.length === 0 ? packed() : Promise.all(uploads).then(packed);
    group.forEach((batch, i) => {
      const body = bodies instanceof Promise ? bodies.then((all) => all[i]!) : bodies[i]!;
      void this.#send(batch, body, i === group.length - 1);
    });
  }

  /** Never rejects. */
  async #send(batch: ChangeBatch, body: BatchBody | Promise<BatchBody>, endsGroup: boolean): Promise<void> {
    const done = deferred();
    this.#inFlight.set(done.promise, batch);
    const number = ++this.batches;
    const startMs = this.#timers.nowMs();
    // After missing blocks, the batch carries the content of its pack itself.
    const uploadAgain = async (): Promise<BatchBody> => {
      await forEachLimited(batch.changes, UPLOADS_AGAIN_MAX, (change) => this.#uploadAgain(batch, change));
      return bodyOf(batch);
    };
    const answer = this.#hooks
      .send(body, uploadAgain, this.#records?.of(batch))
      .then((result) => this.#answered(batch, result))
      .catch((error: unknown) => this.#failed(batch, error))
      .then((rejected) => {
        this.#unanswered.delete(answer);
        if (rejected === undefined) return false;
        this.#rejected.add({ number, batch, ...rejected });
        return true;
      });
    this.#unanswered.add(answer);
    const isRejected = await answer;
    this.answerMs = this.#timers.nowMs() - startMs;
    if (isRejected) await this.#rejected.reintegration;
    this.#records?.free([batch]);
    this.#inFlight.delete(done.promise);
    if (endsGroup) this.#groupsInFlight--;
    this.#pending -= batch.changes.length;
    assert(this.#pending >= this.#open.changes.length, 'each change is pending until its batch is done');
    for (const { inos, directories, blocks, unpin } of batch.changes) {
      for (const ino of inos) count(this.#pendingByIno, ino, -1);
      for (const ino of directories) count(this.#pendingEntries, ino, -1);
      this.#keptBytes -= blocks?.bytes ?? 0;
      unpin?.();
    }
    if (this.#pending === 0) {
      const counted = this.#pendingByIno.size + this.#pendingEntries.size + this.#keptBytes;
      assert(counted === 0, 'only pending changes are counted');
      this.replays.idle();
    }
    if (isRejected) this.#hooks.onReplayed();
    done.resolve();
  }

  /**
   * Later batches rely on the same delegations as a rejected one. Those in doubt are judged
   * together.
   */
  async #allAnswered(): Promise<void> {
    this.seal();
    do await Promise.all(this.#unanswered);
    while (this.#unanswered.size > 0);
    assert(!this.#open.changes.some(isTreeChange), 'a reintegration leaves no change unsent');
  }

  async #uploadAgain(batch: ChangeBatch, change: PendingChange): Promise<void> {
    const { blocks } = change;
    if (blocks === undefined || change.ops.length === 0) return;
    await this.#store(batch, change, async () => {
      change.uploadedAt = await blocks.uploadAgain();
    });
  }

  /**
   * Waits for block nodes that are away or full. The change is lost if `put` fails for good, or if
   * the client is closed. The others of its batch are still applied. Never rejects.
   */
  async #store(batch: ChangeBatch, change: PendingChange, put: () => Promise<void>): Promise<void> {
    try {
      await storePatiently(this.#hooks.replay, put);
    } catch (error) {
      this.#lost([change], asFsError(error));
      change.ops = [];
      this.#records?.of(batch).update(batch.changes.indexOf(change), change);
    }
  }

  /** Returns undefined unless the batch is rejected. So does `#failed`. */
  #answered(batch: ChangeBatch, { body }: CommitResult): Pick<Rejected, 'maybeApplied'> | undefined {
    if (body?.$case !== 'batch') {
      throw new FsError('EIO', `a batch was answered with ${body?.$case ?? 'nothing'}`);
    }
    const { lost, failures } = body.value;
    if (lost) return { maybeApplied: false };
    for (const { change, errno, detail } of failures) {
      const failed = batch.changes[change];
      if (failed !== undefined) this.#lost([failed], new FsError(errnoName(errno), detail));
    }
    return undefined;
  }

  #failed(batch: ChangeBatch, cause: unknown): Pick<Rejected, 'maybeApplied'> | undefined {
    if (cause instanceof SessionEnded) return { maybeApplied: cause.maybeApplied };
    const isKnown = cause instanceof FsError;
    this.#lost(
      batch.changes,
      isKnown ? cause : new FsError('EIO', 'sending a batch of changes failed', { cause }),
    );
    return undefined;
  }

  #lost(changes: readonly PendingChange[], error: FsError): void {
    if (changes.length === 0 || this.#isAbandoned) return;
    this.#losses += changes.length;
    this.#lastLoss = error;
    const inos = [...new Set(changes.flatMap((change) => change.inos))];
    this.#logger.error(
      {
        err: error,
        changes: changes.length,
        inos: inos.slice(0, 20),
        ops: changes[0]?.ops.map(({ body }) => body?.$case),
      },
      'changes were lost after they had been acknowledged',
    );
    const read = changes.flatMap(({ footprint }) => footprint?.attrs ?? []);
    this.replays.refuseNext(
      read.flatMap((attr) => [attr.ino, coveringDirectory(attr)]),
      error,
    );
    this.#hooks.onLost(inos, error);
    for (const { onLost } of changes) onLost?.();
  }
}
