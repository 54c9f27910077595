import { toHex } from '../../../src/base/bytes.ts';
import { FsError } from '../../../src/base/errno.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { hashBlock } from '../../../src/content/block-hash.ts';
import { type BlockService, idOfName } from '../../../src/ports/block-service.ts';
import type { DeleteCopies } from '../../../src/server/meta/leader/garbage/garbage-collector.ts';
import type { SimProcess } from '../harness/world.ts';
import type { BlockMachine } from './block-machine.ts';
import type { MetaDisk } from './meta-disk.ts';
import type { OperatorWorld } from './world.ts';

const RETRY_MS = 200;

/**
 * Three block nodes, each of which owns all blocks. Clients have no cache, so each read of a
 * deleted block fails. test/sim/block simulates placement and repair.
 */
export class Ring {
  readonly nodes: readonly BlockMachine[];
  readonly #world: OperatorWorld;
  /** Blocks that the right metadata has deleted. A dump from before may still refer to them. */
  readonly collected = new Set<BlockId>();
  /** The disks with the right metadata, while the servers run with others. */
  disksAside: readonly MetaDisk[] = [];

  constructor(world: OperatorWorld, nodes: readonly BlockMachine[]) {
    this.#world = world;
    this.nodes = nodes;
  }

  get #running(): BlockMachine[] {
    return this.nodes.filter((node) => node.runs);
  }

  /** `onMissing` is told of each block that no node has. */
  client(process: SimProcess, seenIndex: () => number, onMissing?: (id: BlockId) => void): BlockService {
    const random = this.#world.random(`blocks ${this.#world.moment()}`);
    return {
      put: async (data) => {
        const [block, uploadedAt] = [hashBlock(new Uint8Array(data)), seenIndex()];
        await process.sleep(random.below(5));
        while (this.#running.length <= this.nodes.length / 2) await process.sleep(RETRY_MS);
        await Promise.all(this.#running.map(({ disk }) => disk.store.put(block, uploadedAt)));
        await process.sleep(random.below(5));
        return block.id;
      },
      read: async (name, { offset, length }) => {
        const id = idOfName(name);
        await process.sleep(1);
        const data = this.#running.find(({ disk }) => disk.store.blocks.has(id))?.disk.store.blocks.get(id);
        if (data !== undefined) return data.subarray(offset, offset + length);
        onMissing?.(id);
        throw new FsError('EIO', `no node has block ${id}`);
      },
      prefetch: async () => undefined,
      prefetchBytesMax: 0,
      expect: () => undefined,
      close: async () => undefined,
    };
  }

  /** The deletes of the leader that runs with `disk`. */
  deletesOf(process: SimProcess, disk: MetaDisk): DeleteCopies {
    return async (address, blockIds, before) => {
      await process.sleep(1);
      const node = this.#running.find((each) => each.address === address);
      if (node === undefined) throw new Error(`connection refused by ${address}`);
      for (const id of blockIds.map(toHex) as BlockId[]) {
        if ((await node.disk.store.delete(id, before)) === 'deleted') this.#checkDeletion(node, id, disk);
      }
    };
  }

  #checkDeletion(node: BlockMachine, id: BlockId, by: MetaDisk): void {
    const world = this.#world;
    world.trace(`${node.id} deletes ${id.slice(0, 8)}`);
    world.counts.deletedCopies++;
    const isUsed = (disk: MetaDisk): boolean => (disk.referencesTo(id) ?? 0) > 0;
    if (by.isWrong) {
      world.expect(
        !this.disksAside.some(isUsed),
        'wrong-delete',
        `wrong metadata has deleted ${id} on ${node.id}`,
      );
      return;
    }
    const isLeft = this.nodes.some(({ disk }) => disk.store.blocks.has(id));
    world.expect(
      isLeft || !isUsed(by),
      'live-delete',
      `the last copy of ${id} is deleted, which a file uses`,
    );
    this.collected.add(id);
  }

  /** Gives each node the copies that only others have, with their upload indexes. */
  repair(): void {
    const stores = this.nodes.map(({ disk }) => disk.store);
    for (const source of stores) {
      for (const [id, data] of source.blocks) {
        for (const store of stores.filter(({ blocks }) => !blocks.has(id))) {
          store.blocks.set(id, data);
          store.uploadedAt.set(id, source.uploadedAt.get(id) ?? 0);
        }
      }
    }
  }
}
