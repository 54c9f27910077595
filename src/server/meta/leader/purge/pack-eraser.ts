import { concatBytes, toBinary, toHex } from '../../../../base/bytes.ts';
import type { BlockId } from '../../../../base/ids.ts';
import { storePack } from '../../../../content/block-upload.ts';
import { isPacked, storedRange } from '../../../../core/namespace/extents.ts';
import { blockIdOfHoldKey } from '../../../../core/namespace/history/keys.ts';
import { lifetimeOf } from '../../../../core/namespace/history/lifetime.ts';
import { readRow } from '../../../../core/namespace/history/read.ts';
import { blockKey, TABLE, tableRange } from '../../../../core/namespace/keys.ts';
import {
  allChunks,
  extentsInBlocks,
  isWhole,
  type Piece,
  pagesOf,
  rowsOfInode,
  unionOf,
} from '../../../../core/namespace/purge/scans.ts';
import { BLOCK } from '../../../../core/namespace/rows.ts';
import type { ForgottenRow, MovedRange } from '../../../../gen/ringfs/v1/namespace.ts';
import { proposeOrFail } from '../../replica/propose.ts';
import { isTransient } from '../../replica/replica.ts';
import type { RepackerComponents } from '../garbage/repacker.ts';
import { ERASE_ROUNDS_MAX, MOVED_CHUNKS_MAX, PACK_EXTENTS_MAX } from './limits.ts';

/** A pack, and all that refers to it. */
interface Use {
  readonly blockId: Uint8Array;
  readonly blockLength: number;
  readonly pieces: Piece[];
  readonly keys: Uint8Array[];
}

/** Packs are taken in slices, by the first two bytes of their names. */
const SLICES = 0x1_0000;
const sliceOf = (blockId: Uint8Array): number => blockId[0]! * 0x100 + blockId[1]!;

/**
 * Rewrites each pack that has bytes to which no chunk refers, of the present or of the past. No row
 * says whose bytes these were, so it cannot choose among the packs.
 */
export class PackEraser {
  readonly #c: RepackerComponents;
  readonly #extentsMax: number;

  constructor(components: RepackerComponents, extentsMax = PACK_EXTENTS_MAX) {
    this.#c = components;
    this.#extentsMax = extentsMax;
  }

  /** Returns the number of such packs that are still in use. Throws what Replica.propose throws. */
  run(): Promise<number> {
    return this.#c.packLock.run(() => this.#rewriteAll());
  }

  async #rewriteAll(): Promise<number> {
    let left = 0;
    for (let from = 0; from < SLICES; ) {
      const { uses, to } = await this.#usesIn(from, SLICES);
      let due = uses.filter(({ pieces, blockLength }) => !isWhole(pieces, blockLength));
      for (let round = 1; ; round++) {
        for (const use of due) await this.#rewrite(use);
        await this.#forgetUnusedHolds();
        // A chunk may have been copied since the scan.
        due = await this.#stillUsed(due);
        if (due.length === 0 || round === ERASE_ROUNDS_MAX) break;
        const now = new Map((await this.#usesIn(from, to)).uses.map((use) => [toBinary(use.blockId), use]));
        due = due.map((use) => now.get(toBinary(use.blockId)) ?? { ...use, keys: [] });
      }
      left += due.length;
      from = to;
    }
    return left;
  }

  /** The packs in the slices from `from` on, as far as they fit into memory. */
  async #usesIn(from: number, end: number): Promise<{ readonly uses: Use[]; readonly to: number }> {
    const uses = new Map<string, Use>();
    let [to, count] = [end, 0];
    for await (const page of allChunks(this.#c.replica.state)) {
      this.#c.signal.throwIfAborted();
      for (const [key, value] of page) {
        for (const extent of extentsInBlocks(value).filter(isPacked)) {
          const { blockId, blockLength } = extent;
          if (sliceOf(blockId) < from || sliceOf(blockId) >= to) continue;
          const id = toBinary(blockId);
          const use = uses.get(id) ?? { blockId: blockId.slice(), blockLength, pieces: [], keys: [] };
          uses.set(id, use);
          use.pieces.push(storedRange(extent));
          if (use.keys.at(-1) !== key) use.keys.push(key);
          count++;
        }
      }
      while (count > this.#extentsMax && to - from > 1) {
        to = from + Math.ceil((to - from) / 2);
        for (const [id, { blockId, pieces }] of uses) {
          if (sliceOf(blockId) >= to && uses.delete(id)) count -= pieces.length;
        }
      }
    }
    return { uses: [...uses.values()], to };
  }

  /** A pack that cannot be read or stored must not keep all others. */
  async #rewrite({ blockId, blockLength, pieces, keys }: Use): Promise<void> {
    const { replica, blocks, logger, signal } = this.#c;
    if (keys.length === 0) return;
    try {
      const old = await blocks.read(toHex(blockId) as BlockId, { offset: 0, length: blockLength }, signal);
      // The length of a block in the rows is only the word of a client.
      if (old.length !== blockLength) throw new Error('the pack is shorter than its row says');
      const ranges: MovedRange[] = [];
      for (const piece of unionOf(pieces)) {
        const { newOffset = 0, length = 0 } = ranges.at(-1) ?? {};
        ranges.push({ ...piece, blockId, newOffset: newOffset + length });
      }
      const data = concatBytes(ranges.map(({ blockOffset: at, length }) => old.subarray(at, at + length)));
      const pack = await storePack(
        { meta: { seenIndex: () => replica.appliedIndex() }, blocks },
        data,
        signal,
      );
      for (let at = 0; at < keys.length; at += MOVED_CHUNKS_MAX) {
        const value = { ...pack, ranges, keys: keys.slice(at, at + MOVED_CHUNKS_MAX) };
        await proposeOrFail(replica, { $case: 'movePack', value });
      }
    } catch (error) {
      signal.throwIfAborted();
      if (isTransient(error)) throw error;
      logger.warn({ err: error, block: toHex(blockId) }, 'a pack with deleted bytes could not be rewritten');
    }
  }

  /**
   * Ends the holds on blocks to which no past chunk of their file refers. A chunk that is copied
   * after the hold was read keeps its reference in the present, or renews the hold.
   */
  async #forgetUnusedHolds(): Promise<void> {
    const { replica, signal } = this.#c;
    for await (const page of pagesOf(replica.state, tableRange(TABLE.hold))) {
      const rows: ForgottenRow[] = [];
      let used: { readonly ino: number; readonly ids: ReadonlySet<string> } | undefined;
      for (const [key, value] of page) {
        const { ino, died } = lifetimeOf(key, value);
        if (used?.ino !== ino) used = { ino, ids: await this.#pastBlocksOf(ino) };
        if (!used.ids.has(toBinary(blockIdOfHoldKey(key)))) rows.push({ key, died });
      }
      signal.throwIfAborted();
      if (rows.length > 0) await proposeOrFail(replica, { $case: 'forget', value: { rows } });
    }
  }

  async #pastBlocksOf(ino: number): Promise<Set<string>> {
    const ids = new Set<string>();
    for await (const [, value] of rowsOfInode(this.#c.replica.state, TABLE.pastChunk, ino)) {
      for (const { blockId } of extentsInBlocks(value)) ids.add(toBinary(blockId));
    }
    return ids;
  }

  async #stillUsed(uses: readonly Use[]): Promise<Use[]> {
    const used: Use[] = [];
    for (const use of uses) {
      const row = await readRow(this.#c.replica.state, blockKey(use.blockId), BLOCK);
      if ((row?.refs ?? 0) > 0) used.push(use);
    }
    return used;
  }
}
