import { toBinary } from '../../../../src/base/bytes.ts';
import { activeTier } from '../../../../src/core/tiers/tier.ts';
import { TierMode } from '../../../../src/gen/ringfs/v1/tiers.ts';
import type { ObjectStore } from '../../../../src/ports/object-store.ts';
import { type SimProcess, Violation } from '../../harness/world.ts';
import { SimMetadata } from '../metadata.ts';
import { SimNode, type SimNodeComponents } from '../node.ts';
import { type BlocksOptions, noCounts } from '../options.ts';
import type { SimTiers } from './sim-tiers.ts';

const WATCH_MS = 500;

export interface SecondClusterComponents
  extends Pick<SimNodeComponents, 'world' | 'network' | 'processes' | 'tampering' | 'seeds'> {
  readonly original: SimMetadata;
  readonly tiers: SimTiers;
  readonly onStart: () => void;
}

/**
 * A restore drill beside the running cluster: one server from a dump or a cloned disk, in the same
 * network and with the keys of the buckets. It must join no ring, and change no bucket.
 */
export class SecondCluster {
  readonly #c: SecondClusterComponents;
  readonly #options: BlocksOptions;

  constructor(components: SecondClusterComponents, options: BlocksOptions) {
    this.#c = components;
    this.#options = options;
  }

  /** Decides whether this run has a drill, and when. */
  plan(): void {
    const { world } = this.#c;
    const random = world.random('second cluster');
    if (random.next() >= this.#options.secondClusters) return;
    const [isClone, drains] = [random.below(2) === 0, random.below(2) === 0];
    world.queue.after(random.below(this.#options.seconds * 500), () =>
      this.#start(isClone && this.#haveOwners(), drains),
    );
  }

  /**
   * The buckets begin as those of RingFS 0.2.0, whose markers cannot tell a clone from the owner.
   */
  #haveOwners(): boolean {
    return [...this.#c.tiers.buckets.values()].every(({ content }) =>
      toBinary(content.objects.get('ringfs-tier.json')!).includes('owner'),
    );
  }

  #start(isClone: boolean, drains: boolean): void {
    const { world, network, original } = this.#c;
    world.trace(`a second cluster starts from a ${isClone ? 'clone' : 'dump'}`);
    this.#c.onStart();
    const processes = new Map<string, SimProcess>();
    const metadata = new SimMetadata(
      { world, network, processes, counts: noCounts(), reachable: () => true },
      this.#options,
    );
    this.#c.processes.set('second meta', processes.get('meta')!);
    metadata.copyFrom(original, isClone ? '' : 'drill');
    const node = this.#nodeOf(metadata, isClone);
    node.start();
    const active = activeTier(metadata.tiers());
    if (drains && active !== undefined) {
      void metadata.manageTiers({ $case: 'set', value: { ...active, mode: TierMode.DRAINING } });
    }
    this.#watch(node, processes.get('meta')!);
  }

  #nodeOf(metadata: SimMetadata, isClone: boolean): SimNode {
    const { tiers, seeds } = this.#c;
    let registered: string[] = [];
    return new SimNode(
      {
        ...this.#c,
        lineage: () => metadata.lineage,
        // The operator of the dump has also left the original in --peers.
        seeds: () => (isClone ? registered : seeds()),
        reconcile: (process, copies) => metadata.reconcile(process, copies),
        report: async (...report) => {
          const reply = await metadata.report(...report);
          registered = reply.nodes.flatMap(({ info }) => info?.address || []);
          return reply;
        },
        onDrop: () => undefined,
        tiers: {
          adapters: (node, process, random) => {
            const adapters = tiers.adapters(node, process, random);
            return {
              ...adapters,
              ask: (request) => metadata.forms(process, node.address, request),
              openBucket: (bucket) => this.#readOnly(adapters.openBucket(bucket)),
            };
          },
        },
      },
      { ...this.#options, diskFaults: 0 },
      { name: isClone ? 'n1' : 'spare', address: 'spare:1', virtualNodes: 1, domain: undefined },
    );
  }

  #readOnly(store: ObjectStore): ObjectStore {
    const fail = async (what: string): Promise<void> =>
      this.#c.world.fail(new Violation('copy', `the second cluster ${what}`));
    return {
      ...store,
      put: (name) => fail(`writes ${name}`),
      delete: (names) => fail(`deletes ${names[0]}`),
    };
  }

  #watch(node: SimNode, leader: SimProcess): void {
    const { world } = this.#c;
    const ring = node.server!.ringNodes();
    if (ring.length > 1) {
      world.fail(new Violation('copy', `the second cluster is in a ring of ${ring.join()}`));
    }
    if (!world.healing) return void world.queue.after(WATCH_MS, () => this.#watch(node, leader));
    node.kill();
    leader.alive = false;
  }
}
