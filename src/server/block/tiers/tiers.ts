import { defined } from '../../../base/assert.ts';
import type { Wait } from '../../../base/async.ts';
import type { BlockId } from '../../../base/ids.ts';
import type { Random } from '../../../base/random.ts';
import { fragmentsOn } from '../../../core/tiers/tier.ts';
import type { GetBlock, GetReply } from '../../../gen/ringfs/v1/block.ts';
import type { BlockNodeReportReply } from '../../../gen/ringfs/v1/meta.ts';
import type { Bucket, TierCall, TierCallReply, TierWork } from '../../../gen/ringfs/v1/tiers.ts';
import type { HashedBlock } from '../../../ports/block-store.ts';
import type { TimerHandle } from '../../../ports/clock.ts';
import type { LeafCache } from '../../../ports/leaf-cache.ts';
import { type ObjectStore, ObjectStoreError } from '../../../ports/object-store.ts';
import { Audit } from './audit.ts';
import { Claims } from './claims.ts';
import { CodedForms } from './coded-forms.ts';
import { ColdReads } from './cold-reads.ts';
import { Conversion } from './conversion.ts';
import { DeadForms } from './dead-forms.ts';
import { type AskForms, FormRows } from './form-rows.ts';
import { Forms } from './forms.ts';
import { FragmentCalls } from './fragment-calls.ts';
import { FragmentScrub } from './fragment-scrub.ts';
import { PROGRESS_INTERVAL_MS, PROGRESS_MS_MAX } from './limits.ts';
import { LocalFragments } from './local-fragments.ts';
import { Losses } from './losses.ts';
import { checkForms, probeBucket, takeOver } from './operator-calls.ts';
import type { TierOptions, TierParts } from './parts.ts';
import { Rebuild } from './rebuild.ts';
import { RingCopies, type RingCopiesComponents } from './ring-copies.ts';
import { StoredSuspects } from './stored-suspects.ts';
import { Sweep } from './sweep.ts';
import type { TierChore } from './tier-chore.ts';
import { TierDrain } from './tier-drain.ts';
import { TierView } from './tier-view.ts';
import { WriteThrough } from './write-through.ts';

/** What a block node needs from its process to take part in tiers. */
export interface TierAdapters {
  readonly ask: AskForms;
  /** For the fragments of this node. */
  readonly files: ObjectStore;
  /** For the small files that this node keeps over a restart. */
  readonly notes: ObjectStore;
  readonly openBucket: (bucket: Bucket) => ObjectStore;
  readonly cache: LeafCache;
  /** False while the disk is too full for the cache to grow. */
  readonly cacheHasRoom: () => boolean;
}

export type TiersComponents = TierAdapters &
  Pick<TierParts, 'local' | 'rateLimiter' | 'scrubPace' | 'timers' | 'logger'> &
  Omit<RingCopiesComponents, 'signal'> & { readonly random: Random };

/** The part of a block node in buckets and erasure codes. See docs/internals/tiers.md. */
export class Tiers {
  readonly fragments: LocalFragments;
  readonly #c: TiersComponents;
  readonly #abort = new AbortController();
  readonly #parts: TierParts;
  readonly #reads: ColdReads;
  readonly #writeThrough: WriteThrough;
  readonly #rebuild: Rebuild;
  readonly #losses: Losses;
  readonly #suspects: StoredSuspects;
  readonly #conversion: Conversion;
  readonly #sweep: Sweep;
  readonly #chores: readonly TierChore[];
  #pinging = false;

  constructor(c: TiersComponents, options: TierOptions) {
    this.#c = c;
    const { signal } = this.#abort;
    const view = new TierView(c.timers, c.nodeId);
    const rows = new FormRows(c.ask);
    const onDamaged = (id: BlockId): void => void this.#rebuild.block(id, { hurries: false });
    const fragments = new LocalFragments({ ...c, store: c.local.store, onDamaged });
    const coded = new CodedForms({
      ...c,
      view,
      calls: new FragmentCalls({ ...c, view, local: fragments, signal }),
    });
    const forms = new Forms({ ...c, view, rows, coded, signal });
    const copies = new RingCopies({ ...c, signal });
    const counts = { converted: 0, convertedBytes: 0, rebuilt: 0, drained: 0, deleted: 0 };
    const parts = { ...c, options, view, rows, fragments, coded, forms, copies, counts, signal };
    this.#conversion = new Conversion(parts);
    this.fragments = fragments;
    this.#parts = parts;
    this.#reads = new ColdReads({
      rows,
      forms,
      cache: (purpose) =>
        forms.buckets.length > 0 && (purpose === 'read' || c.cacheHasRoom()) ? c.cache : undefined,
      forward: (id, request) => copies.forward(id, request),
    });
    this.#writeThrough = new WriteThrough(parts);
    this.#rebuild = new Rebuild(parts);
    this.#suspects = new StoredSuspects(c, forms.suspects);
    this.#losses = new Losses(parts, this.#suspects);
    this.#sweep = new Sweep(parts);
    this.#chores = [
      new Claims(parts),
      new Audit(parts),
      this.#losses,
      this.#conversion,
      new DeadForms(parts),
      new TierDrain(parts),
      this.#rebuild,
      this.#sweep,
      new FragmentScrub(parts),
    ];
  }

  /** Takes the leader's answer to a report, and begins the work that is due. */
  update({ nodes, tiers, cluster }: Pick<BlockNodeReportReply, 'nodes' | 'tiers' | 'cluster'>): void {
    this.#parts.view.update(nodes, tiers, cluster);
    if (this.#c.ring.joined) for (const chore of this.#chores) chore.poll();
    if (!this.#pinging) void this.#pingFailedBuckets();
  }

  async #pingFailedBuckets(): Promise<void> {
    this.#pinging = true;
    for (const bucket of this.#parts.forms.buckets) if (bucket.problem !== undefined) await bucket.ping();
    this.#pinging = false;
  }

  /** False if no block has a form. Until the leader has answered, any may. */
  get mayHaveForms(): boolean {
    const { view } = this.#parts;
    return !view.known || view.row.tiers.length > 0;
  }

  /** The fragments that rows name on this node. */
  get held(): { readonly fragments: number; readonly bytes: number } {
    return fragmentsOn(this.#parts.view.row, this.#c.nodeId);
  }

  /** See ColdReads.get. */
  get(id: BlockId, request: GetBlock, progress?: () => void): Promise<GetReply | undefined> {
    return this.#withProgress(this.#reads.get(id, request), progress);
  }

  /**
   * Resolves with undefined if no tier is written through, or this cluster only reads its bucket.
   * The block then needs copies. See WriteThrough.put.
   */
  put(
    block: HashedBlock,
    progress?: () => void,
    wait?: Wait,
  ): Promise<{ readonly existed: boolean } | undefined> {
    const work = async (): Promise<{ readonly existed: boolean } | undefined> => {
      const tier = await this.#parts.forms.writableTier();
      if (tier?.writeThrough !== true) return undefined;
      const result = await this.#writeThrough.put(block, tier, wait);
      this.#reads.keep(block);
      return result;
    };
    return this.#withProgress(work(), progress);
  }

  /** Whether `put` may take a block. */
  get writesThrough(): boolean {
    return this.#parts.view.active?.writeThrough === true;
  }

  /** Those of the blocks that need no copies. None if the leader does not answer. Never rejects. */
  async replaced(ids: readonly BlockId[]): Promise<ReadonlySet<BlockId>> {
    const { view, rows, forms } = this.#parts;
    const { active } = view;
    if (active === undefined || (active.bucket && forms.bucket(active.bucket).marker.refusal)) {
      return new Set();
    }
    const found = await Promise.all(ids.map((id) => rows.read(id))).catch(() => []);
    return new Set(ids.filter((id, at) => found[at]?.replacesCopies && !forms.suspects.has(id)));
  }

  /** These blocks were deleted. */
  forget(ids: readonly BlockId[]): void {
    this.#reads.forget(ids);
  }

  /** Deletes the objects that no row names. Throws ObjectStoreError if some may be left. */
  async sweep(): Promise<void> {
    await this.#sweep.wake();
    if (this.#abort.signal.aborted) throw new ObjectStoreError('this node stops');
    const { problem } = this.#sweep;
    if (problem !== undefined) throw new ObjectStoreError(problem);
  }

  /** Like `sweep`, but also throws if deleted blocks stay in the bucket of another owner. */
  async erase(): Promise<void> {
    await this.sweep();
    const { refusal } = this.#parts.forms;
    if (refusal !== undefined) throw new ObjectStoreError(refusal);
  }

  /** Throws ObjectStoreError, BlockRequestError. */
  async serve(call: TierCall, progress?: () => void): Promise<TierCallReply> {
    return { states: [], warnings: [], ...(await this.#withProgress(this.#answer(call), progress, true)) };
  }

  async #answer(call: TierCall): Promise<Partial<TierCallReply>> {
    const { $case, value } = defined(call.body, 'a checked request');
    const parts = this.#parts;
    switch ($case) {
      case 'check': {
        const states = await checkForms(parts, value, (id) => this.#mend(id));
        await this.#suspects.save();
        return { states };
      }
      case 'probe':
        return { warnings: await probeBucket(parts, value, 'add') };
      case 'probeMove':
        return { warnings: await probeBucket(parts, value, 'move') };
      case 'takeOver':
        return { formerOwner: await takeOver(parts, value) };
      case 'sweep':
        await this.sweep();
        return {};
    }
  }

  /** Never rejects. The check that follows tells what is left. */
  async #mend(id: BlockId): Promise<void> {
    await this.#rebuild.block(id, { hurries: true });
    await this.#losses.heal(id).catch((error: unknown) => {
      this.#c.logger.warn({ err: error, block: id }, 'a lost form was not written again');
    });
  }

  /** Undefined without tiers. */
  status(): TierWork | undefined {
    const { view, forms, counts } = this.#parts;
    if (view.row.tiers.length === 0) return undefined;
    const [conversion, rebuild] = [this.#conversion, this.#rebuild];
    const problems = [...forms.buckets, ...this.#chores].map(({ problem }) => problem);
    return {
      ...counts,
      problem: problems.find((problem) => problem !== undefined) ?? forms.refusal ?? '',
      coldReads: this.#reads.reads,
      cacheHits: this.#reads.cacheHits,
      cacheBytes: this.#c.cache.stats().bytes,
      waiting: conversion.last?.left ?? 0,
      thin: rebuild.last?.thin ?? 0,
      lost: Math.max(rebuild.last?.lost ?? 0, this.#losses.count),
      crowded:
        view.active?.code === undefined ? 0 : Math.max(rebuild.last?.crowded ?? 0, this.#rebuild.spreading),
    };
  }

  async stop(): Promise<void> {
    this.#abort.abort();
    this.#parts.forms.close();
    await Promise.all(this.#chores.map((chore) => chore.idle()));
    await this.#suspects.save();
  }

  /**
   * A bucket is slower than a disk, and a client that hears nothing asks other nodes. But it must
   * hear nothing while a bucket fails, so that its time limit runs.
   */
  async #withProgress<T>(
    work: Promise<T>,
    progress: (() => void) | undefined,
    isPatient = false,
  ): Promise<T> {
    const { timers, forms } = this.#parts;
    if (progress === undefined) return await work;
    const endMs = timers.nowMs() + PROGRESS_MS_MAX;
    let timer: TimerHandle | undefined;
    const tell = (): void => {
      const isWorking = timers.nowMs() < endMs && forms.buckets.every(({ problem }) => problem === undefined);
      if (isPatient || isWorking) progress();
      timer = timers.after(PROGRESS_INTERVAL_MS, tell);
    };
    // A report after one interval would reach a reader when it has asked the next node already.
    tell();
    try {
      return await work;
    } finally {
      timer?.cancel();
    }
  }
}
