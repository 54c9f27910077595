import { toHex } from '../../../base/bytes.ts';
import { BLOCK_ID_BYTES, CHUNK_SIZE_BYTES } from '../../../base/limits.ts';
import type { Chunk, Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { BlockRow } from '../../../gen/ringfs/v1/rows.ts';
import { withBit } from '../bitmap.ts';
import { sealProblem } from '../content.ts';
import { endOf, storedLength } from '../extents.ts';
import { readU32, readU64, TABLE } from '../keys.ts';
import { EXTENTS_PER_LONG_CHUNK_MAX } from '../limits.ts';
import { isSparse } from '../packs.ts';
import { BITMAP, BLOCK, CHUNK, CONDEMNED, SPARSE_PACK } from '../rows.ts';
import type { CheckContext, OnFinding } from './finding.ts';
import { type Scratch, type ScratchWriter, scratchKey, TAG, tagRange, u32s } from './scratch.ts';
import { fold, join, type Keyed, rowsOf, taggedRows } from './streams.ts';

/** Checks chunk rows, their index, and the blocks to which they refer. */

/** The total content of one inode. */
export interface ContentSum {
  allocatedBytes: number;
  /** End of the last extent. */
  end: number;
}

const CHUNKS_PER_PAGE = 1024;
const INO_BYTES = 8;

/**
 * The total content of each inode that has any. Also writes to scratch what the block rows and the
 * index rows must contain.
 */
export async function* contentByInode({
  source,
  writer,
  onFinding,
}: CheckContext): AsyncIterableIterator<Keyed<ContentSum>> {
  const index = new IndexBuilder(writer);
  const checked = async function* (): AsyncIterableIterator<Keyed<Chunk>> {
    for await (const row of rowsOf(source, TABLE.chunk, CHUNK, onFinding)) {
      const ino = readU64(row.key, 0);
      const chunk = readU32(row.key, INO_BYTES);
      checkChunk(ino, chunk, row.value, onFinding);
      await noteBlocks(ino, chunk, row.value.extents, writer);
      await index.add(ino, chunk);
      yield row;
    }
    await index.finish();
  };
  yield* fold(
    checked(),
    INO_BYTES,
    (): ContentSum => ({ allocatedBytes: 0, end: 0 }),
    (sum, { value }) => {
      for (const extent of value.extents) {
        sum.allocatedBytes += extent.length;
        sum.end = Math.max(sum.end, endOf(extent));
      }
    },
  );
}

export function checkChunk(ino: number, index: number, chunk: Chunk, onFinding: OnFinding): void {
  const report = (detail: string): void =>
    onFinding({ check: 'bad-chunk', ino, detail: `chunk ${index} ${detail}` });
  if (chunk.ino !== ino || chunk.index !== index) report(`claims to be chunk ${chunk.index} of ${chunk.ino}`);
  if (chunk.extents.length === 0) report('has no extents');
  if (chunk.extents.length > EXTENTS_PER_LONG_CHUNK_MAX) report(`has ${chunk.extents.length} extents`);
  let end = index * CHUNK_SIZE_BYTES;
  for (const extent of chunk.extents) {
    if (extent.offset < end) report(`has extents that overlap or are out of order at ${extent.offset}`);
    end = endOf(extent);
    if (extent.length < 1 || end > (index + 1) * CHUNK_SIZE_BYTES) {
      report(`has an extent at ${extent.offset} that reaches beyond the chunk`);
    }
    const wrong = extentProblem(extent);
    if (wrong !== undefined) report(`has an extent at ${extent.offset} ${wrong}`);
  }
}

function extentProblem(extent: Extent): string | undefined {
  const [wrong, length] = [sealProblem(extent), storedLength(extent)];
  if (wrong !== undefined) return wrong;
  if (extent.blockId.length === 0) {
    return extent.inline.length === length ? undefined : 'with inline bytes of another length';
  }
  if (extent.blockId.length !== BLOCK_ID_BYTES) return 'with an invalid block id';
  return extent.blockOffset + length > extent.blockLength ? 'beyond the end of its block' : undefined;
}

async function noteBlocks(
  ino: number,
  chunk: number,
  extents: readonly Extent[],
  writer: ScratchWriter,
): Promise<void> {
  const uses = new Map<string, BlockUse & { id: Uint8Array }>();
  for (const extent of extents) {
    const { blockId, blockLength, packable } = extent;
    if (blockId.length !== BLOCK_ID_BYTES) continue;
    const id = toHex(blockId);
    const use = uses.get(id) ?? {
      id: blockId,
      refs: 0,
      shortest: blockLength,
      longest: blockLength,
      packedBytes: 0,
    };
    use.refs++;
    if (packable === true) use.packedBytes += storedLength(extent);
    use.shortest = Math.min(use.shortest, blockLength);
    use.longest = Math.max(use.longest, blockLength);
    uses.set(id, use);
  }
  for (const { id, refs, shortest, longest, packedBytes } of uses.values()) {
    const place = scratchKey(0, [ino], u32s(chunk)).subarray(1);
    const key = new Uint8Array(1 + BLOCK_ID_BYTES + place.length);
    key[0] = TAG.blockUse;
    key.set(id, 1);
    key.set(place, 1 + BLOCK_ID_BYTES);
    await writer.put(key, u32s(refs, shortest, longest, packedBytes));
  }
}

/** Computes the index rows of a file from its chunks (see ../chunk-index.ts). */
class IndexBuilder {
  readonly #writer: ScratchWriter;
  #ino = -1;
  #page = -1;
  #bits = new Uint8Array(0) as Uint8Array;
  #pages = new Uint8Array(0) as Uint8Array;

  constructor(writer: ScratchWriter) {
    this.#writer = writer;
  }

  /** Must be called in the order of the chunk keys. */
  async add(ino: number, chunk: number): Promise<void> {
    const page = Math.floor(chunk / CHUNKS_PER_PAGE);
    if (ino !== this.#ino || page !== this.#page) await this.#endPage();
    if (ino !== this.#ino) await this.#endInode();
    this.#ino = ino;
    this.#page = page;
    if (chunk === 0) return;
    this.#bits = withBit(this.#bits, chunk % CHUNKS_PER_PAGE);
    if (page > 0) this.#pages = withBit(this.#pages, page);
  }

  async finish(): Promise<void> {
    await this.#endPage();
    await this.#endInode();
  }

  async #endPage(): Promise<void> {
    if (this.#bits.length === 0) return;
    await this.#writer.put(scratchKey(TAG.chunkPage, [this.#ino], u32s(this.#page)), this.#bits);
    this.#bits = new Uint8Array(0);
  }

  async #endInode(): Promise<void> {
    if (this.#pages.length === 0) return;
    await this.#writer.put(scratchKey(TAG.chunkPages, [this.#ino]), this.#pages);
    this.#pages = new Uint8Array(0);
  }
}

/**
 * Compares the index rows with the chunks. Call it after contentByInode has streamed to its end.
 */
export async function checkChunkIndex({ source, scratch, onFinding }: CheckContext): Promise<void> {
  const tables = [
    { table: TABLE.chunkPage, tag: TAG.chunkPage },
    { table: TABLE.chunkPages, tag: TAG.chunkPages },
  ];
  for (const { table, tag } of tables) {
    const rows = join({
      stored: rowsOf(source, table, BITMAP, onFinding),
      wanted: taggedRows(scratch, tagRange(tag)),
    });
    for await (const { key, stored, wanted } of rows) {
      if (
        toHex(stored?.bits ?? new Uint8Array(0)) === toHex(wanted ?? new Uint8Array(0)) &&
        stored !== undefined
      ) {
        continue;
      }
      const ino = readU64(key, 0);
      const what =
        stored === undefined ? 'lacks a row' : wanted === undefined ? 'has a superfluous row' : 'is wrong';
      onFinding({
        check: 'chunk-index',
        ino,
        detail: `the index of the chunks of the file ${what} (table ${table.toString(16)})`,
      });
    }
  }
}

interface BlockUse {
  refs: number;
  shortest: number;
  longest: number;
  packedBytes: number;
}

/**
 * Checks reference counts and condemned blocks. Call it after contentByInode has streamed to its
 * end. Returns the number of blocks with references, the sum of their lengths, and that of the
 * blocks that have only holds.
 */
export async function checkBlocks(
  ctx: CheckContext,
): Promise<{ readonly blocks: number; readonly blockBytes: number; readonly heldBytes: number }> {
  const { source, scratch, writer, onFinding } = ctx;
  const uses = fold(
    taggedRows(scratch, tagRange(TAG.blockUse)),
    BLOCK_ID_BYTES,
    (): BlockUse => ({ refs: 0, shortest: Number.MAX_SAFE_INTEGER, longest: 0, packedBytes: 0 }),
    (sum, { value }) => {
      sum.refs += readU32(value, 0);
      sum.packedBytes += readU32(value, 12);
      sum.shortest = Math.min(sum.shortest, readU32(value, 4));
      sum.longest = Math.max(sum.longest, readU32(value, 8));
    },
  );
  let blocks = 0;
  let blockBytes = 0;
  let heldBytes = 0;
  for await (const { key, row, use, held, sparse } of join({
    row: rowsOf(source, TABLE.block, BLOCK, onFinding),
    use: uses,
    held: holdsByBlock(scratch),
    sparse: rowsOf(source, TABLE.sparsePack, SPARSE_PACK, onFinding),
  })) {
    const report = (check: string, detail: string): void => onFinding({ check, block: toHex(key), detail });
    const holds = held?.count ?? 0;
    if (use !== undefined || holds > 0) {
      blocks++;
      blockBytes += use?.longest ?? row?.length ?? 0;
      if (use === undefined) heldBytes += row?.length ?? 0;
    }
    if (row === undefined) {
      report('block-unknown', `${(use?.refs ?? 0) + holds} extents refer to the block, which has no row`);
      continue;
    }
    checkBlockRow(row, use, holds, report);
    const problem = packProblem(row, use?.packedBytes ?? 0, sparse !== undefined);
    if (problem !== undefined) report('pack-use', problem);
    if (row.condemnedAt !== 0) {
      await writer.put(scratchKey(TAG.condemned, [row.condemnedAt], key), u32s(row.length));
    }
  }
  await writer.flush();
  await checkCondemned(ctx);
  return { blocks, blockBytes, heldBytes };
}

/** The blocks that snapshots hold. `scratch` has the output of checkPast(). */
export const holdsByBlock = (
  scratch: Scratch,
  range = tagRange(TAG.hold),
): AsyncIterable<Keyed<{ count: number; length: number }>> =>
  fold(
    taggedRows(scratch, range),
    BLOCK_ID_BYTES,
    () => ({ count: 0, length: 0 }),
    (sum, { value }) => {
      sum.count++;
      sum.length = readU32(value, 0);
    },
  );

function checkBlockRow(
  row: BlockRow,
  use: BlockUse | undefined,
  holds: number,
  report: (check: string, detail: string) => void,
): void {
  const [refs, counted] = [use?.refs ?? 0, row.refs - (row.holds ?? 0)];
  if (counted !== refs) {
    report('block-references', `${refs} extents refer to the block, but its row counts ${counted}`);
  }
  if ((row.holds ?? 0) !== holds) {
    report(
      'block-holds',
      `${holds} files hold the block for snapshots, but its row counts ${row.holds ?? 0}`,
    );
  }
  if (use !== undefined && (use.shortest !== row.length || use.longest !== row.length)) {
    report(
      'block-length',
      `its length is ${use.shortest} to ${use.longest} in extents, but ${row.length} in its row`,
    );
  }
  if ((row.refs === 0) !== (row.condemnedAt !== 0)) {
    report('block-condemned', `${row.refs} references, condemned at ${row.condemnedAt}`);
  }
}

function packProblem({ pack, length }: BlockRow, packedBytes: number, isListed: boolean): string | undefined {
  const counted = pack?.usedBytes ?? 0;
  if (counted !== packedBytes) {
    return `files use ${packedBytes} bytes of the pack, but its row counts ${counted}`;
  }
  if (isSparse(pack, length) === isListed) return undefined;
  return `${counted} of ${length} bytes are used, and it is ${isListed ? '' : 'not '}listed as sparse`;
}

async function checkCondemned({ source, scratch, onFinding }: CheckContext): Promise<void> {
  const rows = join({
    stored: rowsOf(source, TABLE.condemned, CONDEMNED, onFinding),
    wanted: taggedRows(scratch, tagRange(TAG.condemned)),
  });
  for await (const { key, stored, wanted } of rows) {
    if (stored !== undefined && wanted !== undefined && stored.length === readU32(wanted, 0)) continue;
    const at = readU64(key, 0);
    const what =
      stored === undefined
        ? 'is not in the list of condemned blocks'
        : wanted === undefined
          ? 'is in the list of condemned blocks, but not condemned in its row'
          : `is ${stored.length} bytes long in the list of condemned blocks, but ${readU32(wanted, 0)} in its row`;
    onFinding({
      check: 'condemned-list',
      block: toHex(key.subarray(INO_BYTES)),
      detail: `condemned at ${at}, it ${what}`,
    });
  }
}
