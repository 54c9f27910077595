import { msOfInstant } from '../../../../base/instant.ts';
import { availableBytes } from '../../../../core/namespace/block-nodes.ts';
import type { BlockNodeState, RegistryUpdate, RegistryVersion } from '../../../../gen/ringfs/v1/meta.ts';
import type { Clock } from '../../../../ports/clock.ts';
import type { BlockNodeRegistry, Pass } from './block-node-registry.ts';

/** The usage of a node is told again when its free space has changed by this part. */
const AVAILABLE_CHANGE_PART = 1 / 8;

export interface RegistryFeedComponents {
  readonly registry: Pick<BlockNodeRegistry, 'states' | 'beginPass' | 'isRecent'>;
  readonly timers: Clock;
}

export interface RegistryAnswer {
  readonly nodes: BlockNodeState[];
  readonly registry: RegistryUpdate;
}

/**
 * Tells block nodes and clients what has changed in the registry, for one term. A change of a row
 * is in the next answer. News of reports, such as a silent node, may be half a second late among
 * 1,000 nodes.
 */
export class RegistryFeed {
  readonly #c: RegistryFeedComponents;
  readonly #leader: number;
  /** What was told of each node, and the version that has brought it. */
  readonly #told = new Map<string, { readonly state: BlockNodeState; readonly number: number }>();
  #number = 0;
  #compared: Pass | undefined;

  constructor(components: RegistryFeedComponents) {
    this.#c = components;
    this.#leader = msOfInstant(components.timers.wallTime());
  }

  /** Rejects with the errors of the store. */
  async since(seen: RegistryVersion): Promise<RegistryAnswer> {
    await this.#compare();
    const isWhole = seen.leader !== this.#leader || seen.number > this.#number;
    const nodes: BlockNodeState[] = [];
    if (isWhole || seen.number < this.#number) {
      for (const { state, number } of this.#told.values()) {
        if (isWhole || number > seen.number) nodes.push(state);
      }
    }
    return { nodes, registry: { version: { leader: this.#leader, number: this.#number }, isWhole } };
  }

  async #compare(): Promise<void> {
    const { registry } = this.#c;
    if (registry.isRecent(this.#compared)) return;
    const pass = registry.beginPass();
    const states = await registry.states();
    const changed = states.filter((state) => differ(this.#told.get(state.info!.id)?.state, state));
    if (changed.length > 0) this.#number++;
    for (const state of changed) this.#told.set(state.info!.id, { state, number: this.#number });
    this.#compared = pass;
  }
}

function differ(told: BlockNodeState | undefined, now: BlockNodeState): boolean {
  if (told === undefined) return true;
  const [a, b] = [told.info!, now.info!];
  return (
    told.alive !== now.alive ||
    told.mode !== now.mode ||
    told.placedAt !== now.placedAt ||
    told.agreed !== now.agreed ||
    told.startId !== now.startId ||
    told.drain?.done !== now.drain?.done ||
    a.address !== b.address ||
    a.domain !== b.domain ||
    a.virtualNodes !== b.virtualNodes ||
    a.capacityBytes !== b.capacityBytes ||
    Math.abs(availableBytes(a) - availableBytes(b)) > availableBytes(a) * AVAILABLE_CHANGE_PART
  );
}
