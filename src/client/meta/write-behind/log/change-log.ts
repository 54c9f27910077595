import { assert } from '../../../../base/assert.ts';
import { forEachLimited } from '../../../../base/async.ts';
import { count } from '../../../../base/counts.ts';
import { asFsError } from '../../../../base/errno.ts';
import { ROOMY_SHARES } from '../../../../core/memory/shares.ts';
import { awaitsReintegration, isStranded, isUnanswered, reachOf } from '../../../../core/pending/states.ts';
import { isCostly } from '../../../../core/rules/commit.ts';
import type { Delegation, Op } from '../../../../gen/ringfs/v1/namespace.ts';
import type { Unsent } from '../../../../gen/ringfs/v1/unsent.ts';
import type { TimerHandle, Timers } from '../../../../ports/clock.ts';
import type { CommitPurpose } from '../../../../ports/intents.ts';
import type { KeptBlocks } from '../../../../ports/meta-service.ts';
import {
  BATCH_BYTES_MAX,
  BATCH_DELAY_MS,
  BATCHES_IN_FLIGHT_MAX,
  UPLOADS_AGAIN_MAX,
} from '../../../limits.ts';
import { BatchRecords } from '../../../state/batches.ts';
import { atomically, type IntentLog } from '../../../state/intent-log.ts';
import type { BatchBody } from '../../commits/commit-entry.ts';
import type { CommitQueue } from '../../commits/commit-queue.ts';
import { storePatiently } from '../../replay/cluster-access.ts';
import type { ReplayReport } from '../../replay/replay.ts';
import { StrandedChanges, type StrandedChangesHooks } from '../../replay/stranded-changes.ts';
import { BatchPace } from './batch-pace.ts';
import { type Packer, packableBytesOf } from './packer.ts';
import {
  type BatchEffects,
  bytesOf,
  hasRoomInPack,
  isComplete,
  isUnsent,
  PendingBatch,
  stateAt,
} from './pending-batch.ts';
import { isTreeChange, type PendingChange, restored } from './pending-change.ts';

export interface ChangeLogHooks extends StrandedChangesHooks {
  readonly commits: Pick<CommitQueue, 'submitBatch' | 'proceed'>;
}

export type UnsentChanges = Pick<Unsent, 'batches' | 'places'>;

export interface Adoption {
  /** The changes are from another epoch of the cluster. */
  readonly isOldEpoch: boolean;
  /** An earlier replay of them has not ended. */
  readonly wasBegun: boolean;
  readonly keep: (blocks: readonly Uint8Array[]) => KeptBlocks;
}

/**
 * The changes that this client has acknowledged locally, in order. They are sent in batches: at
 * once, as far as BatchPace allows. In a fast stream or behind an unanswered batch, a change waits
 * for up to BATCH_DELAY_MS. fsync(2) waits for `flush`.
 *
 * Batches that are full of small files wait for each other, and share a pack. They are a group.
 *
 * `core/pending/states.ts` decides what happens to a batch, and this class carries it out.
 */
export class ChangeLog {
  readonly #timers: Timers;
  readonly #hooks: ChangeLogHooks;
  readonly #intents: IntentLog | undefined;
  /** The batches that are not Open and not released, in order. */
  readonly #sealed = new Set<PendingBatch>();
  #open: PendingBatch;
  /** The Open batches, in order. The last one is `#open`. */
  #group: PendingBatch[];
  #lastBatch = 0;
  readonly #pace = new BatchPace();
  /** Seals the open batches, at `latestMs` or before. */
  #timer: { readonly handle: TimerHandle; readonly latestMs: number } | undefined;
  /** Defined while batches are stranded. Never rejects. */
  #reintegration: Promise<ReplayReport> | undefined;
  readonly replays: StrandedChanges;
  /** Number of pending changes for each inode. */
  readonly #pendingByIno = new Map<number, number>();
  /** Number of pending changes of the entries of each directory. */
  readonly #pendingEntries = new Map<number, number>();
  #pending = 0;
  /** Bytes of blocks that pending changes keep in memory. */
  #keptBytes = 0;
  /** The blocks of pending changes stay in memory, because they may have to be uploaded again. */
  readonly #keptBytesMax: number;
  /** Undefined: all inline content travels in the batches. */
  packer: Packer | undefined;
  /** The leader allows groups of several batches. */
  sharesPacks = false;
  batches = 0;
  changes = 0;
  /** How long the last batch has waited for its answer. */
  answerMs = 0;

  readonly #effects: BatchEffects = {
    queue: (batch) => {
      const { progress } = batch;
      this.#hooks.commits.submitBatch(batch, progress?.$case === 'numbered' ? progress.value : undefined);
    },
    send: () => this.#hooks.commits.proceed(),
    upload: (batch) => {
      if (batch.changes.some(({ kept }) => kept !== undefined)) batch.uploads.push(this.#uploadAgain(batch));
    },
    record: ({ records, progress }) => records?.setProgress(progress),
    recordBases: ({ records, changes }) => {
      for (const [index, change] of changes.entries()) {
        if (change.bases.some(({ chunks }) => chunks.length > 0)) records?.update(index, change);
      }
    },
    answer: ({ answered }) => answered.resolve(),
    reintegrate: () => {
      this.#reintegration ??= this.#reintegrateAll();
    },
    reportLosses: (batch) => {
      for (const { changes, error } of batch.losses()) this.replays.lose(changes, error);
    },
    free: ({ records }) => records?.free(),
    release: (batch) => this.#release(batch),
  };

  constructor(
    components: {
      readonly timers: Timers;
      readonly intents?: IntentLog | undefined;
      readonly keptBytesMax?: number | undefined;
    },
    hooks: ChangeLogHooks,
  ) {
    this.#timers = components.timers;
    this.#hooks = hooks;
    this.#keptBytesMax = components.keptBytesMax ?? ROOMY_SHARES.keptBytes;
    this.#intents = components.intents;
    this.replays = new StrandedChanges(hooks, components.intents);
    this.#open = this.#newBatch();
    this.#group = [this.#open];
  }

  /** Whether a batch is stranded. Write-behind and prefetch then wait until `flush` resolves. */
  get replaying(): boolean {
    for (const { state } of this.#sealed) if (isStranded(state)) return true;
    return false;
  }

  /** The first batch that is not Open. The cluster gets all others after it. */
  get oldest(): PendingBatch | undefined {
    return this.#sealed.values().next().value;
  }

  /** Number of changes that the cluster does not have yet. */
  get pending(): number {
    return this.#pending;
  }

  /** Too many changes are pending. Wait for `progress` before the next change. */
  get full(): boolean {
    if (this.#pending > 0 && this.#intents?.hasRoom(0) === false) return true;
    let groups = 0;
    for (const { endsGroup } of this.#sealed) if (endsGroup) groups++;
    return this.#keptBytes >= this.#keptBytesMax || groups >= BATCHES_IN_FLIGHT_MAX;
  }

  /** Whether all pending changes remove names. */
  get onlyRemoves(): boolean {
    const removes = ({ body }: Op): boolean => body?.$case === 'unlink' || body?.$case === 'removeDir';
    return this.all.every(({ ops }) => ops.every(removes));
  }

  /** The pending changes, in order. */
  get all(): PendingChange[] {
    return this.#batches.flatMap(({ changes }) => changes);
  }

  get #batches(): PendingBatch[] {
    return [...this.#sealed, ...this.#group];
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
    const { ops } = change;
    if (isTreeChange(change)) {
      assert(reliesOn.length > 0, 'each change of the tree relies on a delegation');
      assert(!this.replaying, 'no change is acknowledged during a reintegration');
      assert(this.oldest?.isInherited !== true, 'inherited changes are done before a new one');
    }
    const costlyOps = ops.filter(isCostly).length;
    const bytes = bytesOf(ops);
    if (!this.#open.hasRoom(ops.length, costlyOps, bytes)) this.#nextBatch();
    const batch = this.#open;
    assert(batch.state === 'Open', 'a sealed batch does not change');
    if (isTreeChange(change) && change.bases.length > 0) {
      change.bases = change.bases.filter(({ attr }) => !batch.based.has(attr.ino));
      for (const { attr } of change.bases) batch.based.add(attr.ino);
    }
    batch.records?.append(change, reliesOn, purpose);
    this.#add(batch, change, reliesOn);
    batch.bytes += bytes;
    batch.packableBytes += packableBytesOf(ops);
    batch.ops += ops.length;
    batch.costlyOps += costlyOps;
    const nowMs = this.#timers.nowMs();
    this.#pace.changed(nowMs);
    if (this.#timer === undefined) this.#sealBy(nowMs + BATCH_DELAY_MS);
    if (isComplete(this.#group, this.#keptBytesMax)) this.seal();
    else if (batch.bytes >= BATCH_BYTES_MAX) this.#nextBatch();
  }

  /** The next changes are part of a stream. In a time slice, they leave with its end. */
  gather(): void {
    this.#pace.drain(this.#timers.nowMs());
  }

  #sealBy(latestMs: number): void {
    const dueMs = this.#dueMs(latestMs);
    this.#timer?.handle.cancel();
    const handle = this.#timers.after(Math.max(0, dueMs - this.#timers.nowMs()), () => {
      // A fast stream has gone on in the meantime.
      if (this.#dueMs(latestMs) > Math.max(dueMs, this.#timers.nowMs())) this.#sealBy(latestMs);
      else this.seal();
    });
    this.#timer = { handle, latestMs };
  }

  #dueMs(latestMs: number): number {
    return this.#sealed.size > 0 ? latestMs : Math.min(latestMs, this.#pace.nextMs);
  }

  #add(batch: PendingBatch, change: PendingChange, reliesOn: readonly Delegation[] = []): void {
    const { kept, inos, directories } = change;
    batch.changes.push(change);
    for (const delegation of reliesOn) batch.reliesOn.set(delegation.ino, delegation);
    change.unpin = kept?.pin?.();
    this.#keptBytes += kept?.bytes ?? 0;
    batch.keptBytes += kept?.bytes ?? 0;
    const unstored = kept?.unstored;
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
  inherit(records: BatchRecords, changes: readonly PendingChange[]): void {
    assert(this.#open.isEmpty, 'inherited batches come first');
    const batch = new PendingBatch(this.#effects, records, stateAt(records.inherited));
    batch.progress = records.inherited;
    batch.isInherited = true;
    for (const [at, change] of changes.entries()) {
      this.#add(batch, change, records.changes[at]!.value.reliesOn);
    }
    if (batch.state === 'Numbered') batch.storedBody = batch.body;
    this.#lastBatch = records.batch;
    this.#beginGroup();
    this.#enter(batch, 'resume');
    if (batch.state === 'Storing') this.#whenStored([batch], undefined);
  }

  #newBatch(): PendingBatch {
    return new PendingBatch(
      this.#effects,
      this.#intents && new BatchRecords(this.#intents, ++this.#lastBatch),
    );
  }

  #beginGroup(): void {
    this.#open = this.#newBatch();
    this.#group = [this.#open];
  }

  /** The open batch takes no more changes. */
  #nextBatch(): void {
    if (this.sharesPacks && hasRoomInPack(this.#group, this.packer?.bytesMax ?? 0)) {
      this.#open = this.#newBatch();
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
    await this.#answered();
  }

  #answered(): Promise<unknown> {
    return Promise.all(Array.from(this.#sealed, ({ answered }) => answered.promise));
  }

  #releases(): Promise<void>[] {
    return Array.from(this.#sealed, ({ released }) => released.promise);
  }

  /** Resolves when no change made so far is pending. `replays` counts the lost ones. */
  async flush(): Promise<void> {
    this.seal();
    await Promise.all(this.#releases());
  }

  /**
   * Waits for the pending changes of an inode. Returns whether its present version has then become
   * that of the cluster. After a reintegration or a loss, that number may stand for another change.
   */
  async confirmsVersion(ino: number): Promise<boolean> {
    if (!this.touches(ino)) return true;
    const { replaying, replays } = this;
    const before = replays.replayed + replays.losses;
    await this.flush();
    return !replaying && replays.replayed + replays.losses === before && !this.touches(ino);
  }

  /** Resolves when one more batch is answered or has failed. Some change must be pending. */
  async progress(): Promise<void> {
    if (this.#sealed.size === 0) this.seal();
    assert(this.#sealed.size > 0, 'a full log has a batch under way');
    await Promise.race(this.#releases());
  }

  /** Undefined if no change is pending, or if a reintegration has applied an unknown part. */
  unsent(): UnsentChanges | undefined {
    const batches = this.#unsentBatches().map((changes) => ({
      changes: changes.map(({ kept, ...change }) => ({ ...change, blocks: [...(kept?.contents() ?? [])] })),
    }));
    return batches.length === 0 ? undefined : { batches, places: this.replays.names };
  }

  get hasUnsent(): boolean {
    return this.#unsentBatches().length > 0;
  }

  #unsentBatches(): PendingChange[][] {
    if (this.#batches.some(({ state }) => reachOf(state) === 'any part')) return [];
    return this.#batches
      .map(({ state, changes }) => changes.filter((change) => isUnsent(state, change)))
      .filter((changes) => changes.length > 0);
  }

  /** The pending changes are kept elsewhere. Their blocks and locks may fail without a loss. */
  abandon(): void {
    const batches = this.#batches;
    this.replays.isAbandoned = true;
    this.#beginGroup();
    atomically(this.#intents, () => {
      for (const batch of batches) batch.fire('save');
    });
  }

  /**
   * Reintegrates the changes of an ended client, before any own change. That client may have sent
   * each batch, and may not have stored its blocks. Throws FsError.
   */
  async adopt(unsent: UnsentChanges, { isOldEpoch, wasBegun, keep }: Adoption): Promise<ReplayReport> {
    const batches = unsent.batches.map(({ changes }) =>
      changes.map((change) => restored(change, change.blocks.length > 0 ? keep(change.blocks) : undefined)),
    );
    await forEachLimited(
      batches.flat(),
      UPLOADS_AGAIN_MAX,
      async ({ kept }) => void (await kept?.uploadAgain()),
    );
    assert(this.changes === 0, 'a client adopts changes before it makes any');
    for (const place of unsent.places) this.replays.places.set(place.ino, place);
    if (isOldEpoch) this.replays.epochEnded();
    for (const changes of batches) {
      const batch = new PendingBatch(this.#effects, undefined, wasBegun ? 'Interrupted' : 'InDoubt');
      for (const change of changes) this.#add(batch, change);
      batch.answered.resolve();
      this.#sealed.add(batch);
    }
    this.#reintegration ??= this.#reintegrateAll();
    return await this.#reintegration;
  }

  /** Sends the collected changes, so that a commit that is submitted next comes after them. */
  seal(): void {
    this.#timer?.handle.cancel();
    this.#timer = undefined;
    const group = this.#open.isEmpty ? this.#group.slice(0, -1) : this.#group;
    if (group.length === 0) return;
    this.#pace.sent(this.#timers.nowMs());
    this.#beginGroup();
    for (const batch of group) {
      batch.endsGroup = batch === group.at(-1);
      this.#enter(batch, 'seal');
    }
    this.#whenStored(group, this.packer);
  }

  #enter(batch: PendingBatch, event: 'seal' | 'resume'): void {
    const startMs = this.#timers.nowMs();
    this.batches++;
    this.#sealed.add(batch);
    void batch.answered.promise.then(() => {
      this.answerMs = this.#timers.nowMs() - startMs;
      batch.fire('settle');
    });
    batch.fire(event);
  }

  /** Lets a group be sent when its blocks and its pack are stored. Without any, that is now. */
  #whenStored(group: readonly PendingBatch[], packer: Packer | undefined): void {
    const stored = (bodies: readonly BatchBody[]): void => {
      for (const [at, batch] of group.entries()) {
        batch.storedBody = bodies[at];
        batch.fire('store');
      }
    };
    const pack = (): void => {
      const plain = group.map(({ body }) => body);
      const packing = packer?.pack(plain);
      if (packing === undefined) stored(plain);
      else void packing.then(stored);
    };
    const uploads = group.flatMap((batch) => batch.uploads);
    if (uploads.length === 0) pack();
    else void Promise.all(uploads).then(pack);
  }

  #release(batch: PendingBatch): void {
    this.#sealed.delete(batch);
    this.#pending -= batch.changes.length;
    assert(this.#pending >= this.#open.changes.length, 'each change is pending until its batch is done');
    for (const { inos, directories, kept, unpin } of batch.changes) {
      for (const ino of inos) count(this.#pendingByIno, ino, -1);
      for (const ino of directories) count(this.#pendingEntries, ino, -1);
      this.#keptBytes -= kept?.bytes ?? 0;
      unpin?.();
    }
    if (this.#pending === 0) {
      const counted = this.#pendingByIno.size + this.#pendingEntries.size + this.#keptBytes;
      assert(counted === 0, 'only pending changes are counted');
      this.replays.idle();
    }
    if (this.#sealed.size === 0 && this.#timer !== undefined) this.#sealBy(this.#timer.latestMs);
    batch.released.resolve();
  }

  /** Returns the last report. Never rejects. */
  async #reintegrateAll(): Promise<ReplayReport> {
    const waiting = (): PendingBatch[] => [...this.#sealed].filter(({ state }) => awaitsReintegration(state));
    let report: ReplayReport;
    do {
      // Later batches rely on the same delegations. Those in doubt are judged together.
      this.seal();
      do await this.#answered();
      while ([...this.#sealed].some(({ state }) => isUnanswered(state)));
      assert(!this.#open.changes.some(isTreeChange), 'a reintegration leaves no change unsent');
      const batches = waiting();
      await Promise.all(batches.flatMap(({ uploads }) => uploads));
      report = await this.replays.reintegrate(batches.filter(({ state }) => state !== 'Saved'));
    } while (waiting().length > 0);
    this.#reintegration = undefined;
    for (const batch of this.#sealed) if (batch.state === 'Reintegrated') batch.fire('settle');
    this.#hooks.commits.proceed();
    return report;
  }

  async #uploadAgain(batch: PendingBatch): Promise<void> {
    await forEachLimited(batch.changes, UPLOADS_AGAIN_MAX, async (change) => {
      const { kept } = change;
      if (kept === undefined || change.ops.length === 0) return;
      await this.#store(batch, change, async () => {
        change.uploadedAt = await kept.uploadAgain();
      });
    });
  }

  /**
   * Waits for block nodes that are away or full. The change is lost if `put` fails for good, or if
   * the client is closed. The others of its batch are still applied. Never rejects.
   */
  async #store(batch: PendingBatch, change: PendingChange, put: () => Promise<void>): Promise<void> {
    try {
      await storePatiently(this.#hooks.replay, put);
    } catch (error) {
      this.replays.lose([change], asFsError(error));
      change.ops = [];
      batch.records?.update(batch.changes.indexOf(change), change);
    }
  }
}
