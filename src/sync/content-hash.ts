import { createHash, type Hash } from 'node:crypto';
import { assert } from '../base/assert.ts';
import { Hole, type Part, type Parts } from '../base/parts.ts';
import { isZeros, ZERO_CELL, ZERO_CELL_BYTES } from '../base/zeros.ts';
import type { ReadOptions } from '../ports/local-folder.ts';

const SPARSE_PREFIX = 'sparse:';

/**
 * The hash that the index has of a content (FORMAT.md). It leaves out each cell that has only
 * zeros, and takes the places of these cells instead. So a hole costs no time, and it has the hash
 * of written zeros. Content without such a cell has its plain SHA-256.
 */
export class ContentHash {
  readonly #data = createHash('sha256');
  /** Of the runs of cells that were left out, without the last one. */
  #runs: Hash | undefined;
  #lastRun: { readonly from: number; to: number } | undefined;
  #offset = 0;
  /** The current cell has only zeros so far. `#data` lacks them. */
  #mayBeLeftOut = true;

  update(part: Part): void {
    for (let at = 0; at < part.length; ) {
      const inCell = this.#offset % ZERO_CELL_BYTES;
      const left = part.length - at;
      const isLongHole = part instanceof Hole && inCell === 0 && left >= ZERO_CELL_BYTES;
      const length = isLongHole ? left - (left % ZERO_CELL_BYTES) : Math.min(left, ZERO_CELL_BYTES - inCell);
      const data = part instanceof Hole ? ZERO_CELL.subarray(0, length) : part.subarray(at, at + length);
      if (this.#mayBeLeftOut && !(part instanceof Hole || isZeros(data))) {
        this.#mayBeLeftOut = false;
        if (inCell > 0) this.#data.update(ZERO_CELL.subarray(0, inCell));
      }
      if (!this.#mayBeLeftOut) this.#data.update(data);
      at += length;
      this.#offset += length;
      if (this.#offset % ZERO_CELL_BYTES !== 0) continue;
      if (this.#mayBeLeftOut) this.#leaveOut(this.#offset - length - inCell);
      this.#mayBeLeftOut = true;
    }
  }

  #leaveOut(from: number): void {
    const last = this.#lastRun;
    if (last?.to === from) last.to = this.#offset;
    else {
      this.#runs ??= createHash('sha256');
      if (last !== undefined) this.#runs.update(`${last.from}-${last.to},`);
      this.#lastRun = { from, to: this.#offset };
    }
  }

  /** The hash of the content so far. More may follow. */
  digest(): string {
    const zeros = this.#mayBeLeftOut ? this.#offset % ZERO_CELL_BYTES : 0;
    const data = this.#data.copy().update(ZERO_CELL.subarray(0, zeros)).digest('hex');
    const [runs, last] = [this.#runs, this.#lastRun];
    if (runs === undefined || last === undefined) return data;
    return SPARSE_PREFIX + runs.copy().update(`${last.from}-${last.to},${data}`).digest('hex');
  }
}

export async function hashOf(content: Parts): Promise<string> {
  const hash = new ContentHash();
  for await (const part of content) hash.update(part);
  return hash.digest();
}

/**
 * The hashes of the rows that a local file may equal. A row of 0.4.0 has the plain SHA-256 also of
 * content with zeros. So holes are read as zeros if a row has a plain hash. That row has the same
 * size, so the work is at most what the row has cost.
 */
export class KnownHashes {
  #sparse: Set<string> | undefined;
  #hasPlain = false;

  add(hash: string | undefined): this {
    if (hash?.startsWith(SPARSE_PREFIX) === true) {
      this.#sparse = (this.#sparse ?? new Set<string>()).add(hash);
    } else this.#hasPlain = true;
    return this;
  }

  /** One of the hashes if the content has it, and otherwise none of them. */
  async hashOf(read: (options?: ReadOptions) => Parts): Promise<string> {
    if (this.#sparse !== undefined) {
      const hash = await hashOf(read());
      if (!this.#hasPlain || this.#sparse.has(hash) || !hash.startsWith(SPARSE_PREFIX)) return hash;
    }
    const plain = createHash('sha256');
    for await (const part of read({ fillsHoles: true })) {
      assert(!(part instanceof Hole), 'holes are filled');
      plain.update(part);
    }
    return plain.digest('hex');
  }
}
