import type { BlockId } from '../../base/ids.ts';
import { BLOCK_ID_BYTES, KIB } from '../../base/limits.ts';
import type { Random } from '../../base/random.ts';
import type { ScrubStatus } from '../../gen/ringfs/v1/block.ts';
import type { BlockEntry } from '../../ports/block-store.ts';
import { Chore } from '../../ports/chore.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import {
  SCRUB_INSPECT_INTERVAL_MS,
  SCRUB_LOST_BLOCKS_MAX,
  SCRUB_PAGE_BLOCKS,
  SCRUB_START_DELAY_MS,
} from './limits.ts';
import type { LocalBlocks } from './local-blocks.ts';
import type { Repair } from './repair.ts';
import { pagesOf } from './walk.ts';
import { blockIdFromWire, isRefusal } from './wire.ts';

export interface ScrubComponents {
  readonly local: LocalBlocks;
  readonly repair: Pick<Repair, 'heal'>;
  readonly timers: Timers;
  readonly random: Random;
  readonly logger: Logger;
  /** False while no other node can be asked for a good copy. */
  readonly joined: () => boolean;
}

export interface ScrubOptions {
  /** Pause before each pass over all blocks. */
  readonly intervalMs: number;
  readonly bytesPerSecond: number;
}

/** The pause after a read. It counts 64 KiB more, because a small read costs a seek too. */
export const scrubPauseMs = (bytes: number, { bytesPerSecond }: ScrubOptions): number =>
  ((bytes + 64 * KIB) * 1000) / bytesPerSecond;

interface Pass {
  blocks: number;
  bytes: number;
  bad: number;
  /** Part of all identifiers that the pass has covered, 0 to 1. */
  position: number;
}

const NO_PASS: Readonly<Pass> = { blocks: 0, bytes: 0, bad: 0, position: 0 };

/**
 * Finds damaged copies that no reader meets, and has them replaced from other nodes. Every minute
 * it lets the store inspect its files. In a pass it reads and hashes all blocks, slowly. A pass
 * begins at a random identifier. So even if the process restarts before a pass ends, each block has
 * its turn in the long run.
 */
export class Scrub extends Chore {
  readonly #c: ScrubComponents;
  readonly #options: ScrubOptions;
  #pass: Pass | undefined;
  #last = { ...NO_PASS, tookMs: 0, endedSec: 0 };
  #passes = 0;
  #found = 0;
  #healed = 0;
  /** Bad copies that the scrubber has found and could not heal yet. */
  readonly #unhealed = new Set<BlockId>();
  #passDueMs: number;
  #inspectDueMs = Number.NEGATIVE_INFINITY;

  constructor(components: ScrubComponents, options: ScrubOptions) {
    const failure = (error: unknown): number => this.#interrupted(error);
    // The first inspection comes before the first pass. It heals the blocks of a damaged file
    // together, not one by one.
    const intervalMs = Math.min(SCRUB_START_DELAY_MS, options.intervalMs);
    super(components, { intervalMs, failure, run: () => this.#run() });
    this.#c = components;
    this.#options = options;
    this.#passDueMs = components.timers.nowMs() + options.intervalMs;
  }

  status(): ScrubStatus {
    const pass = this.#pass ?? NO_PASS;
    return {
      running: this.#pass !== undefined,
      position: pass.position,
      passBlocks: pass.blocks,
      passBytes: pass.bytes,
      passes: this.#passes,
      found: this.#found,
      healed: this.#healed,
      lastPassBlocks: this.#last.blocks,
      lastPassBad: this.#last.bad,
      lastPassTookMs: Math.round(this.#last.tookMs),
      lastPassEndedSec: this.#last.endedSec,
      rateBytesPerSecond: this.#options.bytesPerSecond,
    };
  }

  async #run(): Promise<number> {
    const { timers } = this.#c;
    await this.#inspectIfDue();
    if (timers.nowMs() >= this.#passDueMs) {
      await this.#passOver().finally(() => {
        this.#pass = undefined;
      });
      this.#passDueMs = timers.nowMs() + this.#options.intervalMs;
    }
    return this.#pauseMs;
  }

  #interrupted(error: unknown): number {
    const { timers, logger } = this.#c;
    if (!isRefusal(error)) logger.warn({ err: error }, 'scrub was interrupted');
    this.#passDueMs = Math.max(this.#passDueMs, timers.nowMs() + SCRUB_INSPECT_INTERVAL_MS);
    return this.#pauseMs;
  }

  get #pauseMs(): number {
    return Math.min(this.#passDueMs, this.#inspectDueMs) - this.#c.timers.nowMs();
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
    const { local, timers } = this.#c;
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
      if (inspection.unread) this.#passDueMs = timers.nowMs();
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
    const { local, timers, random, logger } = this.#c;
    const pass: Pass = { ...NO_PASS };
    this.#pass = pass;
    const startMs = timers.nowMs();
    const start = blockIdFromWire(random.bytes(BLOCK_ID_BYTES));
    for (const half of [{ after: start }, { until: start }]) {
      for await (const page of pagesOf(local.store, SCRUB_PAGE_BLOCKS, half)) {
        for (const entry of page) await this.#check(entry, pass, start);
      }
    }
    const tookMs = timers.nowMs() - startMs;
    this.#passes++;
    this.#last = { ...pass, tookMs, endedSec: timers.wallTime().sec };
    const { blocks, bytes, bad } = pass;
    logger.info({ blocks, bytes, bad, tookMs }, 'scrubbed all blocks');
  }

  async #check({ id, length }: BlockEntry, pass: Pass, start: BlockId): Promise<void> {
    const { local, timers } = this.#c;
    // Inspections take care of known bad copies.
    if (!local.isBad(id) && (await local.verify(id)) === 'corrupt') {
      pass.bad++;
      await this.#heal(id);
    }
    pass.blocks++;
    pass.bytes += length;
    pass.position = (fractionOf(id) - fractionOf(start) + 1) % 1;
    await timers.sleep(scrubPauseMs(length, this.#options), this.signal);
    await this.#inspectIfDue();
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

/** Place of an identifier among all identifiers, 0 to 1. */
function fractionOf(id: BlockId): number {
  return Number.parseInt(id.slice(0, 12), 16) / 2 ** 48;
}
