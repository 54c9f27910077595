import { fromBinary } from '../../../../src/base/bytes.ts';
import type { Random } from '../../../../src/base/random.ts';
import { activeTier, isActive } from '../../../../src/core/tiers/tier.ts';
import { type Tier, TierMode } from '../../../../src/gen/ringfs/v1/tiers.ts';
import type { TierAdapters } from '../../../../src/server/block/tiers/tiers.ts';
import { NO_CACHE } from '../../../support/blocks/tier-site.ts';
import { MemoryObjectStore } from '../../../support/objects/memory-object-store.ts';
import { SimProcess, Violation, type World } from '../../harness/world.ts';
import type { SimMetadata } from '../metadata.ts';
import type { SimNode } from '../node.ts';
import type { BlocksCounts, BlocksOptions } from '../options.ts';
import { filesOf, SimBucket } from './stores.ts';

const OUTAGE_MS_MAX = 15_000;
const TAKE_OVER_MS = 5_000;
const CODES = [
  { data: 2, parity: 1 },
  { data: 2, parity: 2 },
  { data: 3, parity: 1 },
];

/** The buckets of a run, and an operator who adds, drains, resumes and removes tiers. */
export class SimTiers {
  readonly buckets = new Map<string, SimBucket>();
  readonly #world: World;
  readonly #metadata: SimMetadata;
  readonly #counts: BlocksCounts;
  readonly #options: BlocksOptions;
  readonly #random: Random;
  readonly #notes = new WeakMap<SimNode['disk'], MemoryObjectStore>();

  constructor(parts: { world: World; metadata: SimMetadata; counts: BlocksCounts }, options: BlocksOptions) {
    this.#world = parts.world;
    this.#metadata = parts.metadata;
    this.#counts = parts.counts;
    this.#options = options;
    this.#random = parts.world.random('tiers');
  }

  adapters(node: SimNode, process: SimProcess, random: Random): TierAdapters {
    const notes = this.#notes.get(node.disk) ?? new MemoryObjectStore();
    this.#notes.set(node.disk, notes);
    return {
      ask: (request) => this.#metadata.forms(process, node.address, request),
      files: filesOf(process, node.disk, () => random.next() * this.#options.diskMs),
      notes,
      openBucket: ({ name }) => this.buckets.get(name)!.clientOf(process),
      cache: NO_CACHE,
      cacheHasRoom: () => true,
    };
  }

  start(): void {
    const process = new SimProcess(this.#world, 'tier operator', { rate: 1, wallMs: 0 });
    const { tierChanges, outages } = this.#options;
    const work = async (): Promise<void> => {
      for (let second = 0; !this.#world.healing; second++) {
        if (second === 0 || this.#random.next() < tierChanges) await this.#change();
        if (this.#random.next() < outages) this.#outage();
        await process.sleep(1_000);
      }
    };
    work().catch((cause: unknown) => this.#world.fail(new Violation('simulation', String(cause), { cause })));
  }

  /** The operator of a restored cluster takes the buckets over, whenever a node asks for that. */
  takeOver(nodes: readonly SimNode[]): void {
    this.#world.queue.after(TAKE_OVER_MS, () => this.takeOver(nodes));
    const tiers = nodes.find(
      ({ serving, server }) => serving && server?.tiers?.status()?.problem.includes('take-over'),
    )?.server?.tiers;
    for (const { id } of this.#metadata.tiers().tiers.filter(({ bucket }) => bucket !== undefined)) {
      void tiers
        ?.serve({ body: { $case: 'takeOver', value: { tier: id, dryRun: false } } })
        .catch(() => undefined);
    }
  }

  #outage(): void {
    const bucket = this.#pick([...this.buckets.values()]);
    if (bucket !== undefined) bucket.awayUntilMs = this.#world.nowMs + this.#random.below(OUTAGE_MS_MAX);
  }

  async #change(): Promise<void> {
    const row = this.#metadata.tiers();
    const active = activeTier(row);
    const other = this.#pick(row.tiers.filter((tier) => !isActive(tier)));
    if (active !== undefined) {
      this.#counts.tierDrains++;
      await this.#set({ ...active, mode: TierMode.DRAINING });
      if (this.#random.below(2) === 0) return;
    }
    const choice = other === undefined ? 0 : this.#random.below(3);
    if (choice === 0) await this.#set(this.#newTier());
    else if (choice === 1) await this.#set({ ...other!, mode: TierMode.UNSPECIFIED });
    else await this.#metadata.manageTiers({ $case: 'remove', value: { id: other!.id } });
  }

  async #set(value: Tier): Promise<void> {
    const refused = await this.#metadata.manageTiers({ $case: 'set', value });
    const { name, code, writeThrough, mode } = value;
    this.#world.trace(`tier ${name} ${JSON.stringify({ code, writeThrough, mode })}: ${refused}`);
  }

  #newTier(): Tier {
    const name = `t${this.#counts.tiers++}`;
    const rest = {
      id: 0,
      name,
      mode: TierMode.UNSPECIFIED,
      modeSince: 0,
      use: undefined,
      code: undefined,
      bucket: undefined,
    };
    const afterSeconds = this.#random.below(2) * 3;
    const { coding, writingThrough } = this.#options;
    if (this.#random.next() < coding) {
      return { ...rest, afterSeconds, writeThrough: false, code: this.#pick(CODES) };
    }
    const writeThrough = this.#random.next() < writingThrough;
    // A block that is written through has nothing but its object.
    const store = new SimBucket(
      this.#world,
      { ...this.#options, ...(writeThrough && { spoiledPuts: 0 }) },
      name,
    );
    store.content.objects.set('ringfs-tier.json', fromBinary(JSON.stringify({ format: 1, identity: 'sim' })));
    this.buckets.set(name, store);
    const bucket = { name, prefix: '', endpoint: '', region: 'sim', profile: '' };
    return { ...rest, bucket, writeThrough, afterSeconds: writeThrough ? 0 : afterSeconds };
  }

  #pick<T>(items: readonly T[]): T | undefined {
    return items[this.#random.below(items.length)];
  }
}
