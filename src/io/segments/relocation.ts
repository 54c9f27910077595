import type { BlockId } from '../../base/ids.ts';
import { decodeBlock } from '../../content/block-coding.ts';
import type { StoredBlock } from '../../ports/block-store.ts';
import { BlockStoreError } from '../../ports/block-store.ts';
import type { BlockWorkers } from '../../ports/block-workers.ts';
import { BLOCK_BUFFERS } from '../os/block-buffers.ts';
import type { BlockIndex, IndexEntry } from './block-index.ts';
import type { Change } from './committer.ts';
import { RECORD_MOVE, RECORD_TOUCH } from './format.ts';
import type { ScannedRecord } from './scan.ts';
import type { StoreGate } from './store-gate.ts';

interface RelocationComponents {
  readonly index: BlockIndex;
  readonly gate: StoreGate;
  readonly workers: BlockWorkers;
  read(id: BlockId, place: IndexEntry): Promise<StoredBlock>;
  /** Durable and in the index when resolved. */
  append(change: Change, content?: StoredBlock): Promise<void>;
}

/**
 * Copies live records to the end of the store, for compaction and inspection. It copies only
 * content that matches its hash, because a pass of the scrubber ends before the new place.
 */
export class Relocation {
  readonly #c: RelocationComponents;

  constructor(components: RelocationComponents) {
    this.#c = components;
  }

  /**
   * Copies a record to the end of the store if it is live, and tells if it did. A damaged one
   * stays where it is.
   */
  move(segment: number, { id, offset, type }: ScannedRecord): Promise<boolean> {
    return this.#c.gate.exclusive(id, async () => {
      const before = await this.#c.index.get(id);
      if (before === undefined) return false;
      if (type === RECORD_TOUCH) {
        if (before.touchSegment !== segment) return false;
        await this.#c.append({ ...before, type: RECORD_TOUCH, id, before });
        return true;
      }
      if (before.segment !== segment || before.offset !== offset) return false;
      const block = await this.#readable(id, before);
      if (block === undefined) return false;
      await this.#c.append({ ...before, type: RECORD_MOVE, id, before }, block);
      BLOCK_BUFFERS.release(block.bytes);
      return true;
    });
  }

  /**
   * Copies a block, or only its touch record, out of a damaged segment. Resolves with false if the
   * content is not good.
   */
  evacuate(id: BlockId, seen: IndexEntry, what: 'block' | 'touch'): Promise<boolean> {
    return this.#c.gate.exclusive(id, async () => {
      const before = await this.#c.index.get(id);
      if (before?.segment !== seen.segment || before.offset !== seen.offset) return true;
      if (what === 'touch') {
        if (before.touchSegment === seen.touchSegment) {
          await this.#c.append({ ...before, type: RECORD_TOUCH, id, before });
        }
        return true;
      }
      const block = await this.#readable(id, before);
      if (block === undefined) return false;
      await this.#c.append({ ...before, type: RECORD_MOVE, id, before }, block);
      return true;
    });
  }

  /** A block as it lies on the disk. Undefined if its record or its content is damaged. */
  async #readable(id: BlockId, entry: IndexEntry): Promise<StoredBlock | undefined> {
    try {
      const stored = await this.#c.read(id, entry);
      const block = await decodeBlock(this.#c.workers, stored);
      if (block?.compressed !== undefined) BLOCK_BUFFERS.release(block.data);
      return block?.id === id ? { ...stored, bytes: block.compressed ?? block.data } : undefined;
    } catch (error) {
      if (error instanceof BlockStoreError && error.code === 'corrupt') return undefined;
      throw error;
    }
  }
}
