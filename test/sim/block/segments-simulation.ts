import assert from 'node:assert/strict';
import type { BlockId } from '../../../src/base/ids.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { openSegmentStore } from '../../../src/io/segments/segment-store.ts';
import type { BlockStore } from '../../../src/ports/block-store.ts';
import { assertSummaryIsRight } from '../../support/blocks/index-summary.ts';
import { compressibleBlock, contentIn, type TestBlock, testBlock } from '../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import { CrashDisk } from '../../support/disk/crash-disk.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

/** The expected state of one block. */
interface Expected {
  /** Undefined: a call failed, and the block may exist or not. */
  present: boolean | undefined;
  /** The minimum upload index if the block exists. */
  uploadedAt: number;
}

/** A failed put leaves no block, but one may appear after a restart. */
function absent(before: boolean | undefined): boolean | undefined {
  return before === undefined ? undefined : false;
}

export interface SegmentsRun {
  readonly crashes: number;
  readonly steps: number;
  readonly full: number;
  readonly syncFailures: number;
}

const BLOCKS = 24;

/**
 * Puts, deletes, touches and compactions of a store. The disk loses power at numbered steps, or
 * only the process is killed. The disk is sometimes full, and syncs sometimes fail. A map has the
 * expected blocks.
 */
export class SegmentsSimulation {
  readonly #random: Random;
  readonly #disk: CrashDisk;
  readonly #timers = new VirtualTimers();
  readonly #blocks: readonly TestBlock[];
  readonly #expected = new Map<BlockId, Expected>();
  /** Half of the blocks then take turns, and mostly get padding. */
  readonly #hasLargeRecords: boolean;
  #store: BlockStore | undefined;
  #index = 1;
  #full = 0;

  constructor(seed: number, hasLargeRecords: boolean) {
    this.#hasLargeRecords = hasLargeRecords;
    this.#random = seededRandom(seed);
    this.#disk = new CrashDisk(seededRandom(seed + 1));
    this.#blocks = Array.from({ length: BLOCKS }, (_, i) =>
      (i % 2 === 0 ? testBlock : compressibleBlock)(i, 100 + this.#random.below(3000)),
    );
    for (const { id } of this.#blocks) this.#expected.set(id, { present: false, uploadedAt: 0 });
  }

  /** Runs the rounds and resolves with their counts. Virtual time passes as needed. */
  run(rounds: number): Promise<SegmentsRun> {
    return this.#timers.resolve(this.#run(rounds), 24 * 3600_000);
  }

  async #run(rounds: number): Promise<SegmentsRun> {
    for (let round = 0; round < rounds; round++) {
      this.#disk.fullChance = this.#random.below(3) === 0 ? 0.05 : 0;
      this.#disk.syncFailureChance = this.#random.below(3) === 0 ? 0.1 : 0;
      this.#disk.keepsPower = this.#random.below(3) === 0;
      this.#disk.stepsLeft = this.#random.below(4) === 0 ? undefined : this.#random.below(250);
      if (await this.#open()) await this.#work();
      const cleanly = !this.#disk.crashed && this.#random.below(2) === 0;
      if (!cleanly) this.#disk.crash();
      await this.#store?.close().catch(() => {});
      this.#disk.crash();
      this.#disk.fullChance = 0;
      this.#disk.syncFailureChance = 0;
      const indexLost = this.#random.below(6) === 0;
      if (indexLost) this.#disk.loseIndex();
      await this.#check(indexLost);
    }
    await this.#emptied();
    const { crashes, steps, syncFailures } = this.#disk;
    return { crashes, steps, syncFailures, full: this.#full };
  }

  /** Returns false if the power failed meanwhile. */
  async #open(): Promise<boolean> {
    const components = {
      ...this.#disk.open(),
      timers: this.#timers,
      random: seededRandom(3),
      logger: new RecordingLogger(),
    };
    const options = {
      clusterId: 'test',
      nodeId: 'n',
      segmentSizeBytesMax: 12 * 1024,
      reserveBytes: 0,
      ...(this.#hasLargeRecords && { largeRecordBytesMin: 1500, padsRecords: () => this.#index % 4 > 0 }),
    };
    this.#store = undefined;
    try {
      this.#store = await openSegmentStore(components, options);
      return true;
    } catch (error) {
      if (this.#disk.crashed || this.#disk.fullChance > 0 || this.#disk.syncFailureChance > 0) return false;
      throw error;
    }
  }

  async #work(): Promise<void> {
    for (let turn = 0; turn < 30 && !this.#disk.crashed; turn++) {
      this.#index++;
      const count = 1 + this.#random.below(6);
      const busy = new Set<BlockId>();
      const calls: Promise<void>[] = [];
      for (let i = 0; i < count; i++) {
        const block = this.#blocks[this.#random.below(BLOCKS)]!;
        if (busy.has(block.id)) continue;
        busy.add(block.id);
        calls.push(this.#change(block));
      }
      if (this.#random.below(4) === 0) calls.push(this.#reclaim());
      await Promise.all(calls);
    }
  }

  async #reclaim(): Promise<void> {
    await this.#store?.reclaim().catch(() => this.#full++);
  }

  async #change(block: TestBlock): Promise<void> {
    const store = this.#store!;
    const expected = this.#expected.get(block.id)!;
    const { present, uploadedAt } = expected;
    const index = this.#index;
    expected.present = undefined;
    try {
      switch (this.#random.below(5)) {
        case 0:
        case 1:
          await store.put(block, index);
          this.#expected.set(block.id, { present: true, uploadedAt: index });
          return;
        case 2: {
          const [there] = await store.touch([block.id], index);
          if (present !== undefined) assert.equal(there, present, 'touch reports whether the block exists');
          expected.present = there === true ? true : absent(present);
          expected.uploadedAt = there === true ? index : 0;
          return;
        }
        case 3: {
          // A delete with an earlier index must not delete a later upload.
          const outcome = await store.delete(block.id, uploadedAt);
          if (present === true) assert.equal(outcome, 'kept', 'a delete of an earlier upload');
          if (present === false) assert.equal(outcome, 'missing', 'a delete of nothing');
          if (outcome === 'missing') expected.present = absent(present);
          else if (outcome === 'deleted') expected.present = false;
          // An earlier delete that failed may have taken effect.
          else expected.present = present === undefined ? undefined : true;
          return;
        }
        default: {
          const outcome = await store.delete(block.id, index + 1);
          assert.notEqual(outcome, 'kept');
          expected.present = outcome === 'missing' ? absent(present) : false;
        }
      }
    } catch (error) {
      if (error instanceof assert.AssertionError) throw error;
      this.#full++;
      // A failed put or touch keeps the block. A failed delete may not.
      if (present === true) expected.uploadedAt = 0;
    }
  }

  /** Checks after a power failure that every acknowledged change survived. */
  async #check(indexLost: boolean): Promise<void> {
    assert.ok(await this.#open(), 'the store opens');
    const store = this.#store!;
    let blocks = 0;
    let bytes = 0;
    for (const block of this.#blocks) {
      const expected = this.#expected.get(block.id)!;
      const data = await contentIn(store, block.id);
      if (data !== undefined) assert.ok(Buffer.from(block.data).equals(data), 'the content of a block');
      const [entry] = await store.stat([block.id]);
      if (expected.present === true) {
        assert.ok(data !== undefined, `block ${block.id} is lost`);
        assert.ok((entry?.uploadedAt ?? -1) >= expected.uploadedAt, 'the later upload index survives');
      }
      // A store that lost its index may also have lost deletions, so an old copy can reappear.
      if (expected.present === false && !indexLost) assert.equal(data, undefined, `${block.id} is back`);
      expected.present = data !== undefined;
      expected.uploadedAt = entry?.uploadedAt ?? 0;
      blocks += data === undefined ? 0 : 1;
      bytes += data?.length ?? 0;
    }
    await assertSummaryIsRight(store);
    const stats = await store.stats();
    assert.deepEqual([stats.blocks, stats.storedBytes], [blocks, bytes], `the counters, ${indexLost}`);
    await store.close();
  }

  async #emptied(): Promise<void> {
    assert.ok(await this.#open());
    const store = this.#store!;
    for (const { id } of this.#blocks) await store.delete(id);
    await store.reclaim();
    const stats = await store.stats();
    assert.deepEqual([stats.blocks, stats.storedBytes], [0, 0]);
    assert.ok(
      this.#disk.usedBytes < 2 * 12 * 1024,
      `an empty store still uses ${this.#disk.usedBytes} bytes`,
    );
    await store.close();
  }
}
