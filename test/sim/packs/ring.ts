import { toHex } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { BLOCK_SIZE_BYTES_MAX } from '../../../src/base/limits.ts';
import type { Random } from '../../../src/base/random.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';
import { sealingWith } from '../../../src/content/small-files.ts';
import { BlockLost, type BlockService, idOfName, isSealedPack } from '../../../src/ports/block-service.ts';
import type { Timers } from '../../../src/ports/clock.ts';
import type { DeleteCopies } from '../../../src/server/meta/leader/garbage/garbage-collector.ts';
import { blockIdOf } from '../../support/blocks/test-blocks.ts';

/** Longer than a mount waits for a pack, and than garbage collection needs to delete a block. */
const SLOW_PUT_MS_MAX = 6_000;
/** A block may arrive later than the batch of its change would. */
const LATE_PUT_MS_MAX = 600;

/**
 * The ring as one store, with the upload index of each block. Clients have no cache, so each read
 * of a deleted block fails. test/sim/block simulates the nodes.
 */
export class SimRing {
  readonly blocks = new Map<BlockId, { readonly data: Uint8Array; readonly uploadedAt: number }>();
  /** Shares of the puts that fail, and of those whose answer is late. */
  faults = { failures: 0, delays: 0 };
  /**
   * A second put of these never fails. A mount would report its change as lost, and the model
   * of the files knows no losses.
   */
  readonly #stored = new Set<BlockId>();
  readonly #random: Random;
  readonly #timers: () => Timers;

  constructor(random: Random, timers: () => Timers) {
    this.#random = random;
    this.#timers = timers;
  }

  readonly deleteCopies: DeleteCopies = async (_address, blockIds, before) => {
    for (const id of blockIds.map(toHex) as BlockId[]) {
      if ((this.blocks.get(id)?.uploadedAt ?? 0) < before) this.blocks.delete(id);
    }
  };

  /** The same with the content key. */
  encryptingClient(seenIndex: () => number, cipher: ContentCipher): BlockService {
    const stored = this.client(seenIndex);
    return {
      ...stored,
      encryptedLength: (length) => ContentCipher.lengthOf(length),
      sealing: sealingWith(cipher.secret, stored.put),
      put: (data, ...rest) => stored.put(cipher.encrypt(data), ...rest),
      read: async (name, { offset, length }) => {
        const block = await stored.read(name, { offset: 0, length: BLOCK_SIZE_BYTES_MAX });
        return (isSealedPack(name) ? block : cipher.decrypt(0, block)).subarray(offset, offset + length);
      },
    };
  }

  client(seenIndex: () => number): BlockService {
    const random = this.#random;
    return {
      put: async (data, _signal, onNamed) => {
        const id = blockIdOf(data);
        onNamed?.(id);
        await this.#timers().sleep(random.below(random.next() < this.faults.delays ? LATE_PUT_MS_MAX : 5));
        if (!this.#stored.has(id) && random.next() < this.faults.failures) throw new FsError('ENOSPC');
        this.#stored.add(id);
        const uploadedAt = Math.max(seenIndex(), this.blocks.get(id)?.uploadedAt ?? 0);
        this.blocks.set(id, { data: data.slice(), uploadedAt });
        await this.#timers().sleep(random.below(random.next() < this.faults.delays ? SLOW_PUT_MS_MAX : 20));
        return id;
      },
      read: async (name, { offset, length }) => {
        const id = idOfName(name);
        await this.#timers().sleep(random.below(5));
        const block = this.blocks.get(id);
        if (block === undefined) throw new BlockLost(id);
        return block.data.subarray(offset, offset + length);
      },
      prefetch: async () => undefined,
      prefetchBytesMax: 0,
      expect: () => undefined,
      close: async () => undefined,
    };
  }
}
