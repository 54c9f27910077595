import { virtualPositions } from '../../content/ring/virtual-positions.ts';
import { type Placement, placementOf } from '../../core/chord/placement.ts';
import { takesBlocks } from '../../core/namespace/block-nodes.ts';
import { type Lineage, ringRefusal } from '../../core/namespace/cluster-copies.ts';
import { balancesDomains } from '../../core/namespace/level.ts';
import type { NodeOrigin } from '../../gen/ringfs/v1/block.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import type { Logger } from '../../ports/logger.ts';

export interface RegistryViewOptions {
  readonly nodeId: string;
  readonly replicas: number;
  readonly lineage?: Lineage | undefined;
}

/** The registry of block nodes, as the metadata leader sent it last. */
export class RegistryView {
  readonly #logger: Logger;
  readonly #options: RegistryViewOptions;
  /** The last placement, as text to compare with. */
  #placed = '';
  #nodes: readonly BlockNodeState[] = [];
  /** The last start of each node that a leader has told. */
  readonly #startIds = new Map<string, number>();
  /** Nodes that a leader has called alive since the start of this one. */
  readonly #seenAlive = new Set<string>();
  /** The addresses of all others. In a clone of a cluster, nodes of the original listen there. */
  unconfirmed: ReadonlySet<string> = new Set();
  /** There are fewer failure domains than copies. */
  #domainsShared = false;
  /** Undefined until a leader has accepted this node for the first time. */
  lineage: Lineage | undefined;

  constructor(components: { readonly logger: Logger }, options: RegistryViewOptions) {
    this.#logger = components.logger;
    this.#options = options;
    this.lineage = options.lineage;
  }

  /** What this node says of itself in a hello. */
  originAt(address: string): NodeOrigin {
    return { identity: this.lineage?.identity ?? '', epoch: this.lineage?.epoch ?? '', address };
  }

  /** Why the node `id` is no member of this ring. Undefined if it may be one. */
  refusalOf(id: string, origin: NodeOrigin): string | undefined {
    return ringRefusal(id, origin, this.lineage, this.#nodes);
  }

  /** Returns the new placement if it has changed. */
  update(nodes: readonly BlockNodeState[], level?: number): Placement | undefined {
    this.#nodes = nodes;
    this.#noteLiving();
    this.#checkDomains();
    const placed = nodes.flatMap((node) => {
      if (node.info === undefined) return [];
      const { id, virtualNodes } = node.info;
      return [{ nodeId: id, domain: domainOf(node), takesBlocks: takesBlocks(node), virtualNodes }];
    });
    placed.sort((a, b) => (a.nodeId < b.nodeId ? -1 : 1));
    const isBalanced = balancesDomains(level) && placed.some(({ domain }) => domain !== undefined);
    const text = JSON.stringify([isBalanced, placed.map((node) => Object.values(node))]);
    if (text === this.#placed) return undefined;
    this.#placed = text;
    const located = placed.map(({ virtualNodes, ...node }) => ({
      ...node,
      positions: node.takesBlocks ? virtualPositions(node.nodeId, virtualNodes) : [],
    }));
    return placementOf(located, this.#options.replicas, isBalanced);
  }

  /** Whether a node has restarted since the last call. Its disk may be older or empty now. */
  takeRestarts(): boolean {
    let restarted = false;
    for (const { info, startId } of this.#nodes) {
      if (info === undefined || startId === undefined) continue;
      restarted ||= startId !== (this.#startIds.get(info.id) ?? startId);
      this.#startIds.set(info.id, startId);
    }
    return restarted;
  }

  /** The highest `placed_at` of the rows. It tells the leader which rows this node uses. */
  get placedAt(): number {
    return this.#nodes.reduce((max, node) => Math.max(max, node.placedAt ?? 0), 0);
  }

  get own(): BlockNodeState | undefined {
    return this.#nodes.find((node) => node.info?.id === this.#options.nodeId);
  }

  idAt(address: string): string | undefined {
    return this.#nodes.find((node) => node.info?.address === address && takesBlocks(node))?.info?.id;
  }

  /** True if the node was alive and its copies counted when the leader answered the last report. */
  serves(nodeId: string): boolean {
    const node = this.#nodes.find(({ info }) => info?.id === nodeId);
    return node?.alive === true && takesBlocks(node);
  }

  /** True once the registry has been received since the start. */
  get known(): boolean {
    return this.#nodes.length > 0;
  }

  get living(): number {
    return this.#nodes.filter(({ alive }) => alive).length;
  }

  /** Owners of each block when the ring is whole. */
  get ownersExpected(): number {
    return Math.min(this.#options.replicas, this.#taking().length);
  }

  /** Failure domains of the living nodes that take blocks. Undefined if none of them has a name. */
  get domains(): number | undefined {
    const taking = this.#taking();
    if (!taking.some((node) => domainOf(node) !== undefined)) return undefined;
    return new Set(taking.map((node) => domainOf(node) ?? `\n${node.info?.id}`)).size;
  }

  #noteLiving(): void {
    for (const { info, alive } of this.#nodes) if (alive && info !== undefined) this.#seenAlive.add(info.id);
    const infos = this.#nodes.flatMap(({ info }) => info ?? []);
    const addresses = new Set(infos.map(({ address }) => address));
    for (const { id, address } of infos) if (this.#seenAlive.has(id)) addresses.delete(address);
    this.unconfirmed = addresses;
  }

  #taking(): BlockNodeState[] {
    return this.#nodes.filter((node) => node.alive && takesBlocks(node));
  }

  #checkDomains(): void {
    const { domains } = this;
    const shared = domains !== undefined && domains < this.#options.replicas;
    if (shared === this.#domainsShared) return;
    this.#domainsShared = shared;
    const fields = { domains, replicas: this.#options.replicas };
    if (shared) this.#logger.warn(fields, 'fewer failure domains than copies: some copies share a domain');
    else this.#logger.info(fields, 'copies are in different failure domains');
  }
}

function domainOf({ info }: BlockNodeState): string | undefined {
  return info?.domain === '' ? undefined : info?.domain;
}
