import assert from 'node:assert/strict';
import { spawnSync } from 'node:child_process';
import { cp, mkdtemp, readdir, rm, stat } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { setImmediate } from 'node:timers/promises';
import type { BlockId } from '../../../src/base/ids.ts';
import { type Random, seededRandom } from '../../../src/base/random.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { openDerivedKv } from '../../../src/io/rocksdb/derived-kv.ts';
import { BlockIndex } from '../../../src/io/segments/block-index.ts';
import { storedLength } from '../../../src/io/segments/format.ts';
import { openBlockStore } from '../../../src/io/segments/open-block-store.ts';
import type { BlockStore } from '../../../src/ports/block-store.ts';
import { LocalBlocks } from '../../../src/server/block/local-blocks.ts';
import { Scrub } from '../../../src/server/block/scrub.ts';
import { fixedPace } from '../../support/blocks/fixed-pace.ts';
import { compressibleBlock, type TestBlock, testBlock } from '../../support/blocks/test-blocks.ts';
import { flipByte } from '../../support/disk/flip-byte.ts';
import { RecordingLogger } from '../../support/output/recording-logger.ts';

const SEGMENT_HEADER_BYTES = 256;
const RECORD_HEADER_BYTES = 64;
const BLOCKS = 60;

export interface FlipOutcome {
  /** Number of blocks fetched from another node. */
  readonly healed: number;
  readonly setAside: number;
  readonly rebuilt: boolean;
}

/** The scrubber's pauses are shorter than a timer can measure. */
class ImpatientTimers extends SystemTimers {
  override sleep(ms: number, signal?: AbortSignal): Promise<void> {
    return ms < 1 ? setImmediate() : super.sleep(ms, signal);
  }
}

/** Seed and length of a test block. Every third one is compressed. */
type Recipe = readonly [seed: number, length: number];

const made = ([seed, length]: Recipe): TestBlock =>
  (seed % 3 === 0 ? compressibleBlock : testBlock)(seed, length);

export interface Truth {
  readonly blocks: readonly Recipe[];
  readonly deleted: readonly Recipe[];
}

interface Opened {
  readonly store: BlockStore;
  readonly logger: RecordingLogger;
  /** Whether the index has reported damage. */
  damaged(): boolean;
}

/**
 * A small block store on a real disk. Puts, touches, deletes and a compaction left live and dead
 * records in several segments. The index has tables and a log.
 *
 * Each trial copies the store and flips bits of one byte. It then starts the copy, scrubs it and
 * checks the outcome.
 */
export class FlippedBytes {
  readonly #random: Random;
  readonly #root: string;
  readonly #blocks = new Map<BlockId, Recipe>();
  /** The byte ranges with live blocks in each segment file. */
  readonly #live = new Map<string, { from: number; to: number; compressed: boolean }[]>();
  readonly #deleted = new Map<BlockId, Recipe>();
  #trial = 0;
  files: { readonly segments: readonly string[]; readonly index: readonly string[] } = {
    segments: [],
    index: [],
  };

  private constructor(seed: number, root: string) {
    this.#random = seededRandom(seed);
    this.#root = root;
  }

  static async make(seed: number): Promise<FlippedBytes> {
    const trials = new FlippedBytes(seed, await mkdtemp(path.join(tmpdir(), 'flipped-')));
    await trials.#fill();
    return trials;
  }

  async close(): Promise<void> {
    await rm(this.#root, { recursive: true, force: true });
  }

  async #fill(): Promise<void> {
    const folder = path.join(this.#root, 'original');
    const random = this.#random;
    // The store is opened twice. The writes of the first life are then in a table of the index,
    // those of the second in its log.
    for (let life = 0; life < 2; life++) {
      const { store } = await openFlipped(folder);
      for (let i = 0; i < BLOCKS / 2; i++) {
        const recipe: Recipe = [1000 * life + i, 100 + random.below(5000)];
        const block = made(recipe);
        await store.put(block, i);
        this.#blocks.set(block.id, recipe);
        if (random.below(4) === 0) await store.touch([block.id], 100 + i);
      }
      for (const [id, recipe] of [...this.#blocks]) {
        if (random.below(5) > 0) continue;
        await store.delete(id);
        this.#blocks.delete(id);
        this.#deleted.set(id, recipe);
      }
      await store.close();
    }
    await this.#learnLive(folder);
    const names = await readdir(folder);
    const index = await readdir(path.join(folder, 'index'));
    // LOCK is empty, and LOG files are only for people.
    const own = index.filter((name) => !/^LO(CK|G.*)$/.test(name)).map((name) => path.join('index', name));
    this.files = { segments: names.filter((name) => name.startsWith('seg-')).sort(), index: own.sort() };
  }

  /** Reads a copy, because opening an index changes it. */
  async #learnLive(folder: string): Promise<void> {
    const copy = path.join(this.#root, 'learned');
    await cp(folder, copy, { recursive: true });
    const kv = await openDerivedKv(path.join(copy, 'index'), {
      logger: new RecordingLogger(),
      onDamaged: (reason) => assert.fail(reason),
    });
    for await (const entry of new BlockIndex({ kv }).entries()) {
      const { segment, offset, compressedLength } = entry;
      const name = `seg-${String(segment).padStart(8, '0')}.dat`;
      const ranges = this.#live.get(name) ?? [];
      this.#live.set(name, ranges);
      const to = offset + RECORD_HEADER_BYTES + storedLength(entry);
      ranges.push({ from: offset, to, compressed: compressedLength > 0 });
    }
    await kv.close();
  }

  /** Throws if a block is lost or wrong, or if the damage is not noticed. */
  async run(file: string): Promise<FlipOutcome> {
    const folder = path.join(this.#root, `trial-${this.#trial++}`);
    await cp(path.join(this.#root, 'original'), folder, { recursive: true });
    const { size } = await stat(path.join(folder, file));
    if (size === 0) return { healed: 0, setAside: 0, rebuilt: false };
    // Headers are a small part of a segment, so they are chosen more often than by chance.
    const inHeader = file.startsWith('seg-') && this.#random.below(4) === 0;
    const offset = this.#random.below(inHeader ? SEGMENT_HEADER_BYTES : size);
    const mask = 1 + this.#random.below(255);
    await flipByte(path.join(folder, file), offset, mask);
    try {
      const truth = { blocks: [...this.#blocks.values()], deleted: [...this.#deleted.values()] };
      if (file.startsWith('seg-')) {
        const outcome = await scrubbed(folder, truth);
        this.#checkSegmentFlip(file, offset, outcome);
        return outcome;
      }
      const outcome = scrubbedApart(folder, truth);
      assert.equal(outcome.healed, 0, 'the index needs no other node');
      return outcome;
    } catch (error) {
      const why = error instanceof Error ? error.message : String(error);
      throw new Error(`${file}: byte ${offset} of ${size}, mask ${mask}: ${why}`, { cause: error });
    } finally {
      await rm(folder, { recursive: true, force: true });
    }
  }

  #checkSegmentFlip(file: string, offset: number, { healed, setAside, rebuilt }: FlipOutcome): void {
    assert.equal(rebuilt, false);
    const ranges = this.#live.get(file) ?? [];
    const hit = ranges.find(({ from, to }) => offset >= from && offset < to);
    // Other compressed bytes can have the same content.
    const harmless = hit?.compressed === true && offset >= hit.from + RECORD_HEADER_BYTES && healed === 0;
    assert.equal(healed, hit && !harmless ? 1 : 0, 'exactly the damaged block is found and healed');
    assert.equal(setAside, offset < SEGMENT_HEADER_BYTES ? 1 : 0, 'segments set aside');
  }
}

async function openFlipped(folder: string): Promise<Opened> {
  const logger = new RecordingLogger();
  let damaged = false;
  const onIndexDamaged = (): void => {
    damaged = true;
  };
  const store = await openBlockStore(
    folder,
    { timers: new SystemTimers(), random: seededRandom(1), logger, onIndexDamaged },
    { clusterId: 'test', nodeId: 'n1', segmentSizeBytesMax: 24 * 1024, reserveBytes: 0 },
  );
  return { store, logger, damaged: () => damaged };
}

/**
 * Starts the store in this process and scrubs it. Starts it again if the index asks for it. Throws
 * if a block is wrong afterwards.
 */
export async function scrubbed(folder: string, truth: Truth): Promise<FlipOutcome> {
  const blocks = new Map(truth.blocks.map(made).map((block) => [block.id, block]));
  const deleted = truth.deleted.map(made);
  let healed = 0;
  let rebuilt = false;
  for (let start = 0; ; start++) {
    assert.ok(start < 3, 'a start that needs another one');
    const { store, logger, damaged } = await openFlipped(folder);
    const local = new LocalBlocks({ store, logger });
    // Fetches copies from other nodes.
    const heal = async (id: BlockId): Promise<boolean> => {
      const block = blocks.get(id);
      if ((await local.verify(id)) === 'good') return true;
      if (block === undefined) return false;
      await local.replace(block, 1);
      healed++;
      return true;
    };
    const timers = new ImpatientTimers();
    const scrub = new Scrub(
      {
        local,
        repair: { heal },
        scrubPace: fixedPace(timers, Number.MAX_SAFE_INTEGER),
        timers,
        logger,
        joined: () => true,
      },
      { intervalMs: 1 },
    );
    scrub.start();
    while (scrub.status().passes === 0 && !damaged()) await setImmediate();
    await scrub.stop();
    rebuilt ||= logger.has('block index is missing or stale: rebuilding it');
    if (damaged()) {
      await store.close();
      continue;
    }
    const { found, healed: byScrub } = scrub.status();
    assert.deepEqual(
      [found, byScrub, local.corruptFound],
      [healed, healed, healed],
      'every healed block is counted',
    );
    await checkContent(local, [...blocks.values()], deleted);
    // A write in progress can delay the quarantine of a segment until the second scrub.
    assert.deepEqual((await store.inspect(100)).lost, []);
    const { quarantinedSegments: setAside } = await store.stats();
    await store.close();
    return { healed, setAside, rebuilt };
  }
}

async function checkContent(
  local: LocalBlocks,
  blocks: readonly TestBlock[],
  deleted: readonly TestBlock[],
): Promise<void> {
  for (const { id, data } of blocks) {
    const found = await local.getVerified(id);
    assert.ok(typeof found !== 'string', `block ${id} is ${String(found)}`);
    assert.ok(Buffer.from(data).equals(found.data));
  }
  // A deleted block may reappear as garbage, but only with its right content.
  for (const { id } of deleted) assert.notEqual(await local.verify(id), 'corrupt');
}

/**
 * Runs a trial in its own process, because RocksDB may abort. Starts it again after an abort, as a
 * supervisor does.
 */
function scrubbedApart(folder: string, truth: Truth): FlipOutcome {
  const child = path.join(import.meta.dirname, 'flipped-child.js');
  for (let start = 0; start < 4; start++) {
    const { status, signal, stdout, stderr } = spawnSync(process.execPath, [child, folder], {
      input: JSON.stringify(truth),
      encoding: 'utf8',
    });
    if (status === 0) return JSON.parse(stdout) as FlipOutcome;
    assert.ok(signal === 'SIGABRT' || signal === 'SIGSEGV', `ended with ${signal ?? status}: ${stderr}`);
  }
  return assert.fail('no start succeeded');
}
