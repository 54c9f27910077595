import { totalLength } from '../../base/bytes.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import type { BlockId } from '../../base/ids.ts';
import type { Member } from '../../core/chord/types.ts';
import type { JobStatus, RepairProgress } from '../../gen/ringfs/v1/block.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import type { DrainProgress } from '../../gen/ringfs/v1/namespace.ts';
import { Chore } from '../../ports/chore.ts';
import { JobProgress } from '../../ports/long-job.ts';
import { Absences } from './absences.ts';
import { differences } from './differences.ts';
import { type Amount, plus, WalkProgress } from './drain.ts';
import {
  DRAIN_WALK_INTERVAL_MS,
  REPAIR_DEBOUNCE_MS,
  REPAIR_DISPUTE_PAUSE_MS,
  REPAIR_INTERVAL_MS,
  REPAIR_PAGE_BLOCKS,
  REPAIR_PAGE_PAUSE_MS,
  REPAIR_QUEUE_MAX,
  REPAIR_RETRY_MS,
} from './limits.ts';
import { OwnersInOrder } from './owners-in-order.ts';
import type { Presence } from './peer-copies.ts';
import { type RepairComponents, RepairCopies, type RepairOptions } from './repair-copies.ts';
import { fractionOf, pauseAfterWalkMs } from './walk.ts';
import { isRefusal } from './wire.ts';

interface Copy {
  readonly id: BlockId;
  readonly length: number;
}

interface PageBlock extends Copy {
  readonly owners: readonly Member[];
}

interface Outcome {
  /** An owner lacks a copy that this node should have made and could not. */
  readonly failed: boolean;
  /** An owner lacks a copy that this node will make later. */
  readonly deferred?: boolean;
  /** All owners have the block now. */
  readonly everywhere: boolean;
}

interface PageOutcome {
  /** Blocks with copies that this node should have made and could not. */
  readonly failed: number;
  readonly deferred: number;
  /** Blocks that are not on all of their owners. */
  readonly left: Amount;
}

/**
 * Brings each block of this node to all of its owners. It walks over the blocks of this node every
 * minute, and after a change of the ring. Where the digests of the other owners differ, it asks
 * which of the blocks they have, and sends what they lack. It also replaces bad copies of this node
 * by good ones from other nodes.
 */
export class Repair extends Chore {
  readonly #components: RepairComponents;
  readonly #options: RepairOptions;
  readonly #copies: RepairCopies;
  readonly #absences: Absences;
  /** Blocks that an owner lacks after a put. */
  readonly #reported = new Set<BlockId>();
  /** Blocks with copies that this node should have made and could not. It tries again soon. */
  readonly #failed = new Set<BlockId>();
  /** Such blocks that found no room in `#failed`. Each walk counts them anew. */
  #failedMore = 0;
  /** Blocks with two copies or more that the last walk has left for later. */
  #deferred = 0;
  /** The next walk copies only the blocks that are down to one copy. */
  #urgent = false;
  #walkDueMs: number;
  /** The walk that follows a change of the ring. */
  #changeDueMs = Number.POSITIVE_INFINITY;
  #retryDueMs = Number.POSITIVE_INFINITY;
  readonly #progress = new WalkProgress();
  /** Of the last walk. Missing copies are spread evenly over the identifiers. */
  #job: JobProgress | undefined;
  /** Owners of each block in a whole ring. A block with fewer owners may lack a copy elsewhere. */
  #ownersExpected = 1;
  /** Reasons to doubt the copies so far, and those that a walk has looked into since. */
  #doubts = 0;
  #doubtsSettled = 0;
  /** The walk that is under way has met missing copies, so it may meet more. */
  #walkRepairs = false;
  /** The walk has met a block with fewer owners than a whole ring has. */
  #walkLacksOwners = false;
  /** When the leader first answered a report of this node. */
  #registeredMs: number | undefined;

  constructor(components: RepairComponents, options: RepairOptions) {
    const failure = (error: unknown): number => this.#interrupted(error);
    super(components, { intervalMs: REPAIR_DEBOUNCE_MS, failure, run: () => this.#run() });
    this.#absences = new Absences(components.timers, options.delayMs);
    this.#components = components;
    this.#options = options;
    this.#copies = new RepairCopies(components, options, this.signal);
    this.#walkDueMs = components.timers.nowMs() + REPAIR_DEBOUNCE_MS;
  }

  /** Copies made since the start, on this node or on others. */
  get repaired(): number {
    return this.#copies.repaired;
  }

  /** Blocks known to lack a copy. */
  get underReplicated(): number {
    return this.#reported.size + this.#failed.size + this.#failedMore + this.#deferred;
  }

  /**
   * `draining`: this node has to hand over its blocks. `agreed`: all living nodes place blocks
   * without it. `ownersExpected`: owners of each block in a whole ring.
   */
  setDrain(draining: boolean, agreed: boolean, ownersExpected: number): void {
    this.#ownersExpected = Math.max(1, ownersExpected);
    this.#registeredMs ??= this.#components.timers.nowMs();
    if (this.#progress.set(draining, agreed)) this.#scheduleWalk(0);
  }

  /** Takes the rows of the registry. */
  setNodes(nodes: readonly BlockNodeState[]): void {
    if (!this.#absences.update(nodes)) return;
    this.#urgent = true;
    this.#scheduleWalk(0);
  }

  /** Undefined unless this node drains. */
  async drainProgress(): Promise<DrainProgress | undefined> {
    if (!this.#progress.draining) return undefined;
    const { blocks, storedBytes } = await this.#components.local.store.stats();
    return this.#progress.progress({ blocks, bytes: storedBytes });
  }

  progress(): Omit<RepairProgress, 'droppedBlocks' | 'droppedBytes' | 'excessReplicas'> {
    const { walking, checked, total } = this.#progress;
    return {
      walking,
      checkedBlocks: checked,
      totalBlocks: total,
      copiedBlocks: this.#copies.sent.blocks,
      copiedBytes: this.#copies.sent.bytes,
      bytesPerSecondMax: this.#components.rateLimiter.bytesPerSecond,
      // The others report every second, and so hear of this start within the debounce time.
      justStarted:
        this.#components.timers.nowMs() - (this.#registeredMs ?? Number.POSITIVE_INFINITY) <
        REPAIR_DEBOUNCE_MS,
      unsettled: this.#doubts > this.#doubtsSettled || (walking && this.#walkRepairs),
    };
  }

  /** Undefined unless a walk makes copies. */
  job(): JobStatus | undefined {
    const isCopying = this.#progress.walking && this.#walkRepairs;
    return isCopying ? this.#job?.status('repair', this.#components.rateLimiter.isSlowed) : undefined;
  }

  override async stop(): Promise<void> {
    await super.stop();
    await this.#copies.healed();
  }

  /** Blocks may have new owners. Repeated changes put the walk off. */
  ringChanged(): void {
    this.#absences.ringChanged();
    this.#putWalksOff(REPAIR_DEBOUNCE_MS);
    this.runAfter(this.#pauseMs);
  }

  #putWalksOff(delayMs: number): void {
    this.#changeDueMs = this.#components.timers.nowMs() + delayMs;
    this.#walkDueMs = Math.max(this.#walkDueMs, this.#changeDueMs);
  }

  /** Owners may lack copies: a node has restarted, or the registry has other owners. */
  copiesInDoubt(): void {
    const doubts = ++this.#doubts;
    this.#scheduleWalk(REPAIR_DEBOUNCE_MS);
    // An empty node has nothing to doubt. So the first files of a new cluster do not look at risk.
    this.#components.local.store.stats().then(
      ({ blocks }) => {
        if (blocks === 0) this.#doubtsSettled = Math.max(this.#doubtsSettled, doubts);
      },
      () => undefined,
    );
  }

  /** Reports a block that one of its owners lacks. */
  missingCopy(id: BlockId): void {
    if (this.#reported.size >= REPAIR_QUEUE_MAX) {
      this.#scheduleWalk(REPAIR_DEBOUNCE_MS);
      return;
    }
    this.#failed.delete(id);
    this.#reported.add(id);
    this.#scheduleRetry(REPAIR_DEBOUNCE_MS);
  }

  /** See RepairCopies.heal. */
  heal(id: BlockId): Promise<boolean> {
    return this.#copies.heal(id);
  }

  #scheduleWalk(delayMs: number): void {
    this.#walkDueMs = Math.min(this.#walkDueMs, this.#components.timers.nowMs() + delayMs);
    this.runAfter(this.#pauseMs);
  }

  #scheduleRetry(delayMs: number): void {
    this.#retryDueMs = Math.min(this.#retryDueMs, this.#components.timers.nowMs() + delayMs);
    this.runAfter(this.#pauseMs);
  }

  get #pauseMs(): number {
    return Math.min(this.#walkDueMs, this.#changeDueMs, this.#retryDueMs) - this.#components.timers.nowMs();
  }

  async #run(): Promise<number> {
    const { timers } = this.#components;
    if (timers.nowMs() >= this.#retryDueMs) await this.#retry();
    const nowMs = timers.nowMs();
    if (nowMs >= this.#walkDueMs) await this.#walk();
    else if (nowMs >= this.#changeDueMs) await this.#walkAfterChange();
    return this.#pauseMs;
  }

  /** A node that the registry still hears may only be slow, so its copies are not replaced yet. */
  async #walkAfterChange(): Promise<void> {
    const isDisputed = this.#components.ring.lostNodes().some((id) => this.#absences.isAlive(id));
    if (isDisputed) this.#putWalksOff(REPAIR_DISPUTE_PAUSE_MS);
    else await this.#walk();
  }

  #interrupted(error: unknown): number {
    const { ring, timers, logger } = this.#components;
    this.#progress.abandon();
    if (isRefusal(error) || ring.isOutside) this.#forgetMissing();
    else logger.warn({ err: error }, 'block repair was interrupted');
    this.#walkDueMs = timers.nowMs() + REPAIR_INTERVAL_MS / 4;
    this.#planRetry(0);
    return this.#pauseMs;
  }

  /**
   * This node cannot make copies now. The other owners find what is missing, and so does its next
   * walk.
   */
  #forgetMissing(): void {
    this.#reported.clear();
    this.#failed.clear();
    this.#failedMore = 0;
    this.#deferred = 0;
    this.#doubtsSettled = this.#doubts;
  }

  /** Repairs the blocks that are known to lack a copy. */
  async #retry(): Promise<void> {
    const { local, timers } = this.#components;
    const startMs = timers.nowMs();
    this.#retryDueMs = Number.POSITIVE_INFINITY;
    const ids = [...new Set([...this.#reported, ...this.#failed])].sort();
    for (let i = 0; i < ids.length; i += REPAIR_PAGE_BLOCKS) {
      const page = ids.slice(i, i + REPAIR_PAGE_BLOCKS);
      const reported = new Set(page.filter((id) => this.#reported.delete(id)));
      for (const id of reported) {
        if (this.#failed.size < REPAIR_QUEUE_MAX) this.#failed.add(id);
        else this.#failedMore++;
      }
      const good = await local.has(page);
      const held = await local.store.stat(page.filter((_, k) => good[k]));
      const absent = page.filter((_, k) => !good[k]);
      // Only reported blocks are fetched. The others were here before, so they were deleted since
      // or have other owners now.
      await Promise.all(absent.filter((id) => reported.has(id)).map((id) => this.heal(id)));
      for (const id of absent) this.#failed.delete(id);
      await this.#repairPage(held.filter((entry) => entry !== undefined));
      await timers.sleep(REPAIR_PAGE_PAUSE_MS, this.signal);
    }
    this.#planRetry(timers.nowMs() - startMs);
  }

  /** `tookMs`: duration of the last retry. */
  #planRetry(tookMs: number): void {
    const known = this.#reported.size + this.#failed.size;
    if (known > 0) this.#scheduleRetry(Math.max(REPAIR_RETRY_MS, 4 * tookMs));
    else if (this.#failedMore > 0) this.#scheduleWalk(0);
  }

  async #walk(): Promise<void> {
    const { local, ring, timers, logger } = this.#components;
    const startMs = timers.nowMs();
    this.#changeDueMs = Number.POSITIVE_INFINITY;
    this.#walkDueMs = Number.POSITIVE_INFINITY;
    const doubts = this.#doubts;
    this.#walkRepairs = false;
    const urgent = this.#urgent;
    this.#urgent = false;
    let failedBlocks = 0;
    let deferredBlocks = 0;
    this.#walkLacksOwners = false;
    const repairedBefore = this.#copies.repaired;
    const stats = await local.stats();
    const job = new JobProgress(timers, stats.storedBytes);
    this.#job = job;
    this.#progress.begin({ blocks: stats.blocks, bytes: stats.storedBytes });
    let [blocks, listed] = [0, 0];
    let copyingMs = 0;
    const components = { store: local.store, ring, peers: this.#copies };
    const options = { ...this.#options, ownersExpected: (): number => this.#ownersExpected };
    for await (const { agreed, lackingOwners, page } of differences(components, options)) {
      blocks += agreed.blocks + page.length;
      listed += page.length;
      this.#walkLacksOwners ||= lackingOwners.blocks > 0;
      const lastCopiesOnly = urgent || this.#absences.expectedUntilMs !== undefined;
      const [pageStartMs, sentBefore] = [timers.nowMs(), this.#copies.sent.blocks];
      const { failed, deferred, left } = await this.#repairPage(page, lastCopiesOnly);
      if (this.#copies.sent.blocks > sentBefore) copyingMs += timers.nowMs() - pageStartMs;
      deferredBlocks += deferred;
      failedBlocks += failed;
      const checked = plus(agreed, { blocks: page.length, bytes: totalLength(page) });
      this.#progress.page(checked, plus(left, lackingOwners));
      const reached = page.length === 0 ? 0 : fractionOf(page.at(-1)!.id);
      job.doneBytes = Math.max(job.doneBytes, Math.floor(reached * job.totalBytes));
      await timers.sleep(REPAIR_PAGE_PAUSE_MS, this.signal);
      // A further loss has planned the next walk.
      if (this.#urgent) return this.#progress.abandon();
    }
    this.#progress.end();
    if (this.#walkLacksOwners) {
      // The ring lacks a living node, so this walk has not asked it.
      const pauseMs = pauseAfterWalkMs(timers.nowMs() - startMs, REPAIR_RETRY_MS);
      this.#walkDueMs = Math.min(this.#walkDueMs, timers.nowMs() + pauseMs);
    } else this.#doubtsSettled = Math.max(this.#doubtsSettled, doubts);
    this.#deferred = deferredBlocks;
    if (deferredBlocks === 0) this.#absences.replaced(startMs);
    else this.#walkDueMs = Math.min(this.#walkDueMs, this.#absences.expectedUntilMs ?? 0);
    const full = this.#failed.size >= REPAIR_QUEUE_MAX;
    this.#failedMore = full ? Math.max(0, failedBlocks - this.#failed.size) : 0;
    this.#planRetry(0);
    const tookMs = timers.nowMs() - startMs;
    const repaired = this.#copies.repaired - repairedBefore;
    logger.info({ blocks, listed, repaired, failed: failedBlocks, tookMs }, 'walked over all blocks');
    this.#planWalk(tookMs - copyingMs);
  }

  #planWalk(comparingMs: number): void {
    const { timers } = this.#components;
    // While this node drains, walks may take half of the time.
    const watched = this.#progress.draining && !this.#progress.done;
    const delayMs = watched
      ? Math.max(DRAIN_WALK_INTERVAL_MS, comparingMs)
      : pauseAfterWalkMs(comparingMs, REPAIR_INTERVAL_MS);
    this.#walkDueMs = Math.min(this.#walkDueMs, timers.nowMs() + delayMs);
  }

  /**
   * `copies` are in the order of their identifiers. `lastCopiesOnly`: blocks that two owners have
   * are left for later.
   */
  async #repairPage(copies: readonly Copy[], lastCopiesOnly = false): Promise<PageOutcome> {
    const { nodeId } = this.#options;
    const blocks: PageBlock[] = [];
    const owners = new OwnersInOrder(this.#components.ring, this.#options.replicas);
    for (const { id, length } of copies) blocks.push({ id, length, owners: await owners.of(id) });
    const asked = new Map<string, { readonly member: Member; readonly ids: BlockId[] }>();
    for (const { id, owners } of blocks) {
      for (const member of owners) {
        if (member.nodeId !== nodeId) {
          getOrInsert(asked, member.nodeId, () => ({ member, ids: [] })).ids.push(id);
        }
      }
    }
    const presence = new Map<string, Presence>();
    await Promise.all(
      [...asked].map(async ([other, entry]) =>
        presence.set(other, await this.#copies.presence(entry.member, entry.ids)),
      ),
    );
    // Otherwise the owners of a cold block would restore each other's copies.
    const lacking = blocks.filter(({ id, owners }) =>
      owners.some((owner) => owner.nodeId !== nodeId && presence.get(owner.nodeId)?.get(id) !== true),
    );
    const { replaced } = this.#components;
    const cold = replaced && lacking.length > 0 ? await replaced(lacking.map(({ id }) => id)) : undefined;
    const outcomes = await Promise.all(
      blocks.map(
        async (block): Promise<Outcome> =>
          cold?.has(block.id)
            ? { failed: false, everywhere: true }
            : await this.#repairBlock(block, presence, lastCopiesOnly),
      ),
    );
    const left = blocks.filter((_, i) => !outcomes[i]!.everywhere);
    blocks.forEach(({ id }, i) => {
      if (!outcomes[i]!.failed) this.#failed.delete(id);
      else if (this.#failed.size < REPAIR_QUEUE_MAX) this.#failed.add(id);
    });
    return {
      failed: outcomes.filter(({ failed }) => failed).length,
      deferred: outcomes.filter(({ deferred }) => deferred).length,
      left: { blocks: left.length, bytes: totalLength(left) },
    };
  }

  async #repairBlock(
    { id, length, owners }: PageBlock,
    presence: ReadonlyMap<string, Presence>,
    lastCopiesOnly: boolean,
  ): Promise<Outcome> {
    const { nodeId } = this.#options;
    this.#walkLacksOwners ||= owners.length < this.#ownersExpected;
    // The first owner that has the block sends it. If none has it, each node with a copy does.
    const has = (member: Member): boolean =>
      member.nodeId === nodeId || presence.get(member.nodeId)?.get(id) === true;
    const sender = owners.find(has);
    const missing = owners.filter((member) => !has(member));
    if (sender !== undefined && sender.nodeId !== nodeId && missing.length > 0) {
      return { failed: false, everywhere: false };
    }
    this.#walkRepairs ||= missing.length > 0;
    if (lastCopiesOnly && missing.length > 0 && owners.length - missing.length > 1) {
      return { failed: false, deferred: true, everywhere: false };
    }
    let failed = false;
    for (const member of missing) {
      const answered = presence.get(member.nodeId) !== undefined;
      if (!answered || this.signal.aborted || !(await this.#copies.copyTo(member, id, length))) {
        failed = true;
      }
    }
    return { failed, everywhere: !failed && owners.length >= this.#ownersExpected };
  }
}
