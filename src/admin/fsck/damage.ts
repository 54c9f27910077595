import { toHex } from '../../base/bytes.ts';
import { BLOCK_ID_BYTES } from '../../base/limits.ts';
import {
  type Scratch,
  ScratchWriter,
  scratchKey,
  TAG,
  tagRange,
} from '../../core/namespace/check/scratch.ts';
import { chunkKey, readU32, readU64 } from '../../core/namespace/keys.ts';
import { CHUNK } from '../../core/namespace/rows.ts';
import type { RowSource } from '../../core/namespace/types.ts';
import type { BlockFinding, FormFinding, FoundCopy } from './census.ts';
import { pathOf } from './paths.ts';

/**
 * State of a damaged block. `degraded`: it has too few good copies. `unavailable`: no node that
 * answered has a good copy, and some did not answer. `lost`: no node has a good copy. `repaired`:
 * it was one of these.
 */
export type Verdict = 'repaired' | 'degraded' | 'unavailable' | 'lost';

export interface DamagedBlock extends BlockFinding {
  readonly verdict: Verdict;
}

export interface DamagedRange {
  readonly offset: number;
  readonly length: number;
  readonly block: string;
  readonly verdict: Verdict;
  /** All copies, as they were before the repair. */
  readonly copies: readonly FoundCopy[];
  /** Absent unless the block is in a tier. */
  readonly form?: FormFinding | undefined;
}

export interface DamagedFile {
  readonly ino: number;
  /** Undefined for an unlinked file that is still open. */
  readonly path: string | undefined;
  readonly ranges: readonly DamagedRange[];
}

const BLOCK = 1;
const RANGE = 2;

type BlockRecord = Omit<DamagedBlock, 'id'>;
interface RangeRecord {
  readonly length: number;
  readonly id: string;
}

/**
 * Damaged blocks and files, sorted in a store, because there may be as many as there are blocks.
 */
export class DamageBook {
  readonly #store: Scratch;
  readonly #writer: ScratchWriter;

  /** `store` must be empty. */
  constructor(store: Scratch) {
    this.#store = store;
    this.#writer = new ScratchWriter(store);
  }

  async put({ id, length, copies, form, verdict }: DamagedBlock): Promise<void> {
    await this.#writer.put(blockRowKey(id), encode({ length, copies, form, verdict } satisfies BlockRecord));
  }

  /** All damaged blocks as of this call, in order. */
  async *blocks(): AsyncIterableIterator<DamagedBlock> {
    await this.#writer.flush();
    for await (const [key, value] of this.#store.scan(tagRange(BLOCK))) {
      const record = decode(value) as BlockRecord;
      yield { id: key.slice(1), ...record };
    }
  }

  /** Removes a block that is not damaged after all. */
  async drop(id: Uint8Array): Promise<void> {
    await this.#writer.flush();
    await this.#store.write([{ type: 'del', key: blockRowKey(id) }], { sync: false });
  }

  /**
   * Finds the files and ranges that refer to the damaged blocks, once all of these are known.
   * `sorted` has the output of checkNamespace(). Returns the number of blocks without a file.
   */
  async findRanges(rows: RowSource, sorted: Scratch): Promise<number> {
    let withoutFile = 0;
    for await (const { id } of this.blocks()) {
      const hex = toHex(id);
      let hasFile = false;
      for await (const { ino, chunk } of usesOf(sorted, id)) {
        hasFile = true;
        const row = await rows.get(chunkKey(ino, chunk));
        if (row === undefined) continue;
        for (const extent of CHUNK.decode(row).extents) {
          if (toHex(extent.blockId) !== hex) continue;
          const record: RangeRecord = { length: extent.length, id: hex };
          await this.#writer.put(scratchKey(RANGE, [ino, extent.offset]), encode(record));
        }
      }
      if (!hasFile) withoutFile++;
    }
    await this.#writer.flush();
    return withoutFile;
  }

  /**
   * Damaged files in the order of inode numbers. All ranges of one file are in memory at a time.
   */
  async *files(sorted: Scratch): AsyncIterableIterator<DamagedFile> {
    let ino = -1;
    let ranges: DamagedRange[] = [];
    for await (const [key, value] of this.#store.scan(tagRange(RANGE))) {
      const owner = readU64(key, 1);
      if (owner !== ino && ranges.length > 0) yield { ino, path: await pathOf(sorted, ino), ranges };
      if (owner !== ino) ranges = [];
      ino = owner;
      const { length, id } = decode(value) as RangeRecord;
      const block = await this.#store.get(blockRowKey(Buffer.from(id, 'hex')));
      if (block === undefined) continue;
      const { verdict, copies, form } = decode(block) as BlockRecord;
      ranges.push({ offset: readU64(key, 9), length, block: id, verdict, copies, ...(form && { form }) });
    }
    if (ranges.length > 0) yield { ino, path: await pathOf(sorted, ino), ranges };
  }
}

async function* usesOf(
  sorted: Scratch,
  id: Uint8Array,
): AsyncIterableIterator<{ ino: number; chunk: number }> {
  const range = { gte: useKey(id, 0), lt: useKey(id, Number.MAX_SAFE_INTEGER) };
  for await (const [key] of sorted.scan(range)) {
    yield { ino: readU64(key, 1 + BLOCK_ID_BYTES), chunk: readU32(key, 1 + BLOCK_ID_BYTES + 8) };
  }
}

function useKey(id: Uint8Array, ino: number): Uint8Array {
  const key = new Uint8Array(1 + BLOCK_ID_BYTES + 8);
  key[0] = TAG.blockUse;
  key.set(id, 1);
  key.set(scratchKey(0, [ino]).subarray(1), 1 + BLOCK_ID_BYTES);
  return key;
}

const blockRowKey = (id: Uint8Array): Uint8Array => scratchKey(BLOCK, [], id);

function encode(record: BlockRecord | RangeRecord): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(record));
}

function decode(bytes: Uint8Array): unknown {
  return JSON.parse(new TextDecoder().decode(bytes));
}
