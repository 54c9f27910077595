import assert from 'node:assert/strict';
import { EMPTY_BYTES, fromHex } from '../../../src/base/bytes.ts';
import { decompressed, receivedContent } from '../../../src/content/compressed-block.ts';
import { stampOf } from '../../../src/core/namespace/identity.ts';
import { listBlockNodes, readCluster } from '../../../src/core/namespace/read.ts';
import { readTiers } from '../../../src/core/namespace/tiers/read.ts';
import type { Extent } from '../../../src/gen/ringfs/v1/namespace.ts';
import {
  type Bucket,
  type FormState,
  Tier,
  type TierCall,
  type TierCallReply,
  type TierWork,
} from '../../../src/gen/ringfs/v1/tiers.ts';
import { systemRandom } from '../../../src/io/os/system-random.ts';
import type { LeafCache } from '../../../src/ports/leaf-cache.ts';
import type { Tiers } from '../../../src/server/block/tiers/tiers.ts';
import { BlockNodeRegistry } from '../../../src/server/meta/leader/block-nodes/block-node-registry.ts';
import { FormService } from '../../../src/server/meta/leader/form-service.ts';
import { Timeline } from '../../../src/server/meta/leader/timeline.ts';
import { MemoryReplica } from '../meta/memory-replica.ts';
import { copyMachine } from '../namespace/copy-machine.ts';
import { NamespaceFixture } from '../namespace/namespace-fixture.ts';
import { NamespaceMachine } from '../namespace/namespace-machine.ts';
import { mkfile, write } from '../namespace/namespace-ops.ts';
import { MemoryObjectStore } from '../objects/memory-object-store.ts';
import { RecordingLogger } from '../output/recording-logger.ts';
import { BlockCluster } from './block-cluster.ts';
import type { TestBlock } from './test-blocks.ts';

export const BUCKET: Bucket = { name: 'b', prefix: '', endpoint: '', region: 'r', profile: '' };

export const NO_CACHE: LeafCache = {
  read: async () => undefined,
  write: () => undefined,
  drop: () => undefined,
  stats: () => ({ hits: 0, hitBytes: 0, bytes: 0, failures: 0 }),
  flush: async () => undefined,
};

export function wholeBlock({ id, data }: TestBlock): Extent {
  const { length } = data;
  const blockId = fromHex(id);
  return { offset: 0, length, blockId, blockOffset: 0, blockLength: length, inline: EMPTY_BYTES };
}

/**
 * Block nodes with tiers and their leader, in virtual time. The first node gets all requests but
 * puts.
 */
export class TierSite {
  readonly machine: NamespaceMachine;
  readonly ring: BlockCluster;
  readonly bucket: MemoryObjectStore;
  /** By endpoint. All others lead to `bucket`. */
  readonly stores = new Map<string, MemoryObjectStore>();
  readonly domains = new Map<string, string>();
  /** Of the first node. They outlast its restart. */
  readonly notes = new MemoryObjectStore();
  readonly #first: string;
  readonly #fs: NamespaceFixture;
  readonly #registry: BlockNodeRegistry;
  readonly #forms: FormService;

  constructor(names = ['a'], bucket = new MemoryObjectStore(), machine = new NamespaceMachine()) {
    this.machine = machine;
    this.bucket = bucket;
    this.#first = names[0]!;
    this.#fs = new NamespaceFixture({}, machine);
    this.ring = new BlockCluster({
      virtualNodes: 1,
      replicas: 1,
      scrubIntervalMs: 5_000,
      tiers: (name) => ({
        ask: (request) => this.#forms.answer(request),
        files: new MemoryObjectStore(),
        notes: name === this.#first ? this.notes : new MemoryObjectStore(),
        openBucket: ({ endpoint }) => this.stores.get(endpoint) ?? bucket,
        cache: NO_CACHE,
        cacheHasRoom: () => true,
      }),
    });
    const [replica, { timers }] = [new MemoryReplica('m', machine), this.ring];
    replica.becomeLeader();
    this.#registry = new BlockNodeRegistry({
      replica,
      timers,
      listBlockNodes: () => listBlockNodes(replica.state),
    });
    this.#forms = new FormService({
      replica,
      timers,
      logger: new RecordingLogger(),
      timeline: new Timeline({ replica, random: systemRandom }),
      brake: undefined,
      graceMs: () => 1_000,
    });
    this.ring.start(...names);
  }

  /** A cluster of the node `name`, from a dump if it gets an epoch, and else from a disk image. */
  copy(name: string, epoch = ''): TierSite {
    const machine = new NamespaceMachine();
    copyMachine(this.machine, machine, epoch);
    return new TierSite([name], this.bucket, machine);
  }

  /** Each node reports once a second. */
  async pass(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      for (const { name: id, address, server } of this.ring.nodes.values()) {
        await this.#registry.report({
          id,
          address,
          virtualNodes: 1,
          capacityBytes: 2 ** 30,
          usedBytes: 0,
          domain: this.domains.get(id),
        });
        const cluster = stampOf((await readCluster(this.machine.store))!, this.machine.index);
        server.setRegistry(await this.#registry.states(), { cluster, tiers: await this.#forms.state() });
      }
      await this.ring.timers.advance(1_000);
    }
  }

  async addTier(more: Partial<Tier> = {}): Promise<void> {
    await this.pass(2);
    const value = {
      ...Tier.decode(EMPTY_BYTES),
      name: 'cold',
      bucket: more.code ? undefined : BUCKET,
      ...more,
    };
    if (value.bucket !== undefined) await this.call({ $case: 'probe', value: value.bucket });
    this.machine.apply({ body: { $case: 'setTier', value } });
    await this.pass(1);
  }

  async setTier(changes: Partial<Tier>): Promise<void> {
    const [tier] = (await readTiers(this.machine.store)).tiers;
    this.machine.apply({ body: { $case: 'setTier', value: { ...tier!, ...changes } } });
  }

  async put(block: TestBlock): Promise<void> {
    const [owner] = await this.ring.owners(this.#first, block, 1);
    assert.equal((await this.ring.put(owner!, block)).$case, 'put');
  }

  /** Makes a file of the block. */
  async write(block: TestBlock): Promise<void> {
    await this.put(block);
    this.#fs.ok(write(this.#fs.ino(mkfile(1, block.id)), [wholeBlock(block)]));
  }

  async reads(block: TestBlock): Promise<boolean> {
    const reply = await this.ring.get(this.#first, block);
    const data = reply.$case === 'get' ? decompressed(receivedContent(reply.value)) : undefined;
    return data !== undefined && Buffer.from(block.data).equals(data);
  }

  call(body: TierCall['body']): Promise<TierCallReply> {
    return this.ring.timers.resolve(this.tiers.serve({ body }));
  }

  /** As fsck asks. */
  async check({ id }: TestBlock, heal = false): Promise<FormState | undefined> {
    const value = { blockIds: [fromHex(id)], read: true, heal, domains: true };
    return (await this.call({ $case: 'check', value })).states[0];
  }

  get tiers(): Tiers {
    return this.ring.node(this.#first).server.tiers!;
  }

  get work(): TierWork {
    return this.tiers.status()!;
  }

  get formNames(): string[] {
    return [...this.bucket.objects.keys()].filter((name) => name.startsWith('forms/'));
  }
}
