import { totalLength } from '../../base/bytes.ts';
import type { BlockId } from '../../base/ids.ts';
import type { JobStatus, ScrubPass, ScrubStatus } from '../../gen/ringfs/v1/block.ts';
import type { DiskPage } from '../../ports/block-store.ts';
import { Chore } from '../../ports/chore.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { JobPace } from '../../ports/long-job.ts';
import {
  SCRUB_BLOCKS_PER_SECOND_MAX,
  SCRUB_EMPTY_PAGE_BYTES,
  SCRUB_INSPECT_INTERVAL_MS,
  SCRUB_LOST_BLOCKS_MAX,
  SCRUB_PAGE_BLOCKS,
  SCRUB_START_DELAY_MS,
} from './limits.ts';
import type { LocalBlocks } from './local-blocks.ts';
import type { Repair } from './repair.ts';
import { ScrubPasses } from './scrub-passes.ts';
import { isRefusal } from './wire.ts';

export interface ScrubComponents {
  readonly local: LocalBlocks;
  readonly repair: Pick<Repair, 'heal'>;
  readonly scrubPace: JobPace;
  readonly timers: Timers;
  readonly logger: Logger;
  /** False while no other node can be asked for a good copy. */
  readonly joined: () => boolean;
}

export interface ScrubOptions {
  /** Pause before each pass over all blocks. Default: a pass begins each week. */
  readonly intervalMs: number | undefined;
}

/** Waits for the turn of one block or fragment. */
export function scrubTurn(pace: JobPace, bytes: number, signal: AbortSignal): Promise<void> {
  return pace.take(Math.max(bytes, pace.rates.full / SCRUB_BLOCKS_PER_SECOND_MAX), signal);
}

/**
 * Finds damaged copies that no reader meets, and has them replaced from other nodes. Every minute
 * it lets the store inspect some of its files. In a pass it reads and hashes all blocks, in the
 * order of the disk. A pass goes on after a restart. Compaction hashes the blocks that it moves,
 * and leaves a damaged one in its place for the pass.
 */
export class Scrub extends Chore {
  readonly #c: ScrubComponents;
  readonly #passes: ScrubPasses;
  #ended = 0;
  #found = 0;
  #healed = 0;
  /** Bad copies that the scrubber has found and could not heal yet. */
  readonly #unhealed = new Set<BlockId>();
  #inspectDueMs = Number.NEGATIVE_INFINITY;

  constructor(components: ScrubComponents, options: ScrubOptions) {
    const failure = (error: unknown): number => this.#interrupted(error);
    // The first inspection comes before the first pass. It heals the blocks of a damaged file
    // together, not one by one.
    const intervalMs = Math.min(SCRUB_START_DELAY_MS, options.intervalMs ?? SCRUB_START_DELAY_MS);
    super(components, { intervalMs, failure, run: () => this.#run() });
    this.#c = components;
    this.#passes = new ScrubPasses({ ...components, positions: components.local.store }, options.intervalMs);
  }

  override start(): void {
    super.start();
    // The status shows the stored position from the start. The first run meets a failure again.
    this.#passes.load().catch(() => undefined);
  }

  override async stop(): Promise<void> {
    await super.stop();
    if (this.#passes.present !== undefined) await this.#passes.save();
  }

  status(): ScrubStatus {
    const { present, last } = this.#passes;
    return {
      running: present !== undefined,
      position: present === undefined ? 0 : Math.min(1, present.bytes / Math.max(1, present.totalBytes)),
      passBlocks: present?.blocks ?? 0,
      passBytes: present?.bytes ?? 0,
      passes: this.#ended,
      found: this.#found,
      healed: this.#healed,
      lastPassBlocks: last?.blocks ?? 0,
      lastPassBad: last?.bad ?? 0,
      lastPassTookMs: last?.tookMs ?? 0,
      lastPassEndedSec: last?.endedSec ?? 0,
      rateBytesPerSecond: this.#c.scrubPace.bytesPerSecond,
    };
  }

  /** Undefined between two passes. */
  job(): JobStatus | undefined {
    return this.#passes.job(this.#c.scrubPace.isSlowed);
  }

  async #run(): Promise<number> {
    const { timers } = this.#c;
    await this.#passes.load();
    await this.#inspectIfDue();
    if (timers.nowMs() >= this.#passes.dueMs) await this.#passOver();
    return Math.min(this.#passes.dueMs, this.#inspectDueMs) - timers.nowMs();
  }

  #interrupted(error: unknown): number {
    if (!isRefusal(error)) this.#c.logger.warn({ err: error }, 'scrub was interrupted');
    return SCRUB_INSPECT_INTERVAL_MS;
  }

  async #inspectIfDue(): Promise<void> {
    const { timers, joined } = this.#c;
    if (timers.nowMs() < this.#inspectDueMs) return;
    if (!joined()) {
      this.#inspectDueMs = timers.nowMs() + SCRUB_START_DELAY_MS;
      return;
    }
    try {
      await this.#inspect();
    } finally {
      // Counted from the end. Otherwise a long inspection would follow each block of a pass.
      this.#inspectDueMs = timers.nowMs() + SCRUB_INSPECT_INTERVAL_MS;
    }
  }

  /** Tries again to heal known bad copies, then heals blocks that were lost with their files. */
  async #inspect(): Promise<void> {
    const { local } = this.#c;
    for (const id of local.badIds()) {
      await this.#c.repair.heal(id);
      this.signal.throwIfAborted();
    }
    for (const id of this.#unhealed) {
      if (local.isBad(id)) continue;
      this.#unhealed.delete(id);
      // A reader or another node has replaced it. A copy that is gone was garbage.
      if ((await local.store.has([id]))[0] === true) this.#healed++;
    }
    // A round without success ends the loop: the other lost blocks wait for the next inspection.
    for (let healed = 1, more = true; more && healed > 0; ) {
      const inspection = await local.store.inspect(SCRUB_LOST_BLOCKS_MAX);
      // The index was rebuilt without a look at the content: read it all now.
      if (inspection.unread) this.#passes.beginAnew();
      const unknown = inspection.lost.filter((id) => !local.isBad(id));
      if (unknown.length > 0) {
        this.#c.logger.error({ blocks: unknown.length }, 'blocks were lost with their files');
      }
      healed = 0;
      for (const id of unknown) healed += await this.#heal(id);
      more = inspection.more;
    }
  }

  async #passOver(): Promise<void> {
    const { local, logger } = this.#c;
    const pass = this.#passes.open((await local.stats()).storedBytes);
    for (;;) {
      const page = await local.store.listInDiskOrder(pass.cursor, SCRUB_PAGE_BLOCKS);
      await this.#check(page, pass);
      if (page.next === undefined) break;
      await this.#passes.advanced(pass);
      await this.#inspectIfDue();
      // The inspection has asked for a new pass.
      if (this.#passes.present !== pass) return;
    }
    await this.#passes.end(pass);
    this.#ended++;
    const { blocks, bytes, bad, tookMs } = pass;
    logger.info({ blocks, bytes, bad, tookMs }, 'scrubbed all blocks');
  }

  /** The counts of the pass move with its cursor, so a page that is repeated counts once. */
  async #check({ blocks, next }: DiskPage, pass: ScrubPass): Promise<void> {
    const { local, scrubPace } = this.#c;
    // A page of deleted blocks has cost a read too.
    if (blocks.length === 0 && next !== undefined) {
      await scrubTurn(scrubPace, SCRUB_EMPTY_PAGE_BYTES, this.signal);
    }
    for (const { id, length } of blocks) {
      await scrubTurn(scrubPace, length, this.signal);
      this.signal.throwIfAborted();
      // Inspections take care of known bad copies.
      if (local.isBad(id) || (await local.verify(id)) !== 'corrupt') continue;
      pass.bad++;
      await this.#heal(id);
    }
    pass.blocks += blocks.length;
    pass.bytes += totalLength(blocks);
    pass.cursor = next;
  }

  /** Resolves with the number of healed copies, 0 or 1. */
  async #heal(id: BlockId): Promise<0 | 1> {
    this.signal.throwIfAborted();
    this.#found++;
    if (await this.#c.repair.heal(id)) {
      this.#healed++;
      return 1;
    }
    if (this.#c.local.isBad(id)) this.#unhealed.add(id);
    return 0;
  }
}
