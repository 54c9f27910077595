import { drawOf, keptParts } from './balance.ts';
import { DOMAIN_LOOKAHEAD, keptPartsInDomains } from './domain-balance.ts';
import type { Position } from './identifiers.ts';

/**
 * Where copies of blocks may lie, according to the registry of block nodes. All nodes need the same
 * rules to name the same owners.
 */
export interface Placement {
  /**
   * Whether the machine may own blocks. True for an unregistered one, because it has just joined.
   */
  takesBlocks(nodeId: string): boolean;
  /** The failure domain of the machine. Machines of one domain can fail together. */
  domainOf(nodeId: string): string;
  /**
   * Whether the machine has too much and leaves the range that ends at `rangeEnd` to the next
   * machines on the ring.
   */
  leaves(nodeId: string, rangeEnd: Position): boolean;
  /**
   * Number of failure domains of the registered machines that may own blocks. Undefined: no domains
   * are configured, and each machine is one of its own.
   */
  readonly domains: number | undefined;
  /** Number of registered machines that may own blocks. Undefined: nothing is registered. */
  readonly machines: number | undefined;
  /** Number of machines that are considered besides one for each copy. */
  readonly spare: number;
  /** With failure domains: machines that are considered after all needed domains were seen. */
  readonly lookahead: number;
}

/**
 * The rules without a registry: every machine may own blocks and is a failure domain of its own.
 */
export const ANYWHERE: Placement = {
  takesBlocks: () => true,
  domainOf: (nodeId) => nodeId,
  leaves: () => false,
  domains: undefined,
  machines: undefined,
  spare: 0,
  lookahead: 0,
};

/** Some machines leave a range to others. So this many more machines than copies are considered. */
const SPARE_MACHINES = 2;

export interface PlacedNode {
  readonly nodeId: string;
  /** The configured failure domain, if there is one. */
  readonly domain: string | undefined;
  readonly takesBlocks: boolean;
  /** Positions of its virtual nodes, for balance. */
  readonly positions?: readonly Position[];
}

/**
 * `replicas` is the number of copies of each block, for balance. If failure domains are configured,
 * balance applies only with `balancesDomains`, which comes with a cluster level.
 */
export function placementOf(nodes: readonly PlacedNode[], replicas = 0, balancesDomains = false): Placement {
  const byId = new Map(nodes.map((node) => [node.nodeId, node]));
  const domainOf = (nodeId: string): string => domainName(nodeId, byId.get(nodeId)?.domain);
  const taking = nodes.filter((node) => node.takesBlocks);
  const given = taking.some((node) => node.domain !== undefined);
  const places = taking.flatMap(({ nodeId, positions = [] }) =>
    positions.map((position) => ({ position, nodeId })),
  );
  let kept: ReadonlyMap<string, number> = new Map();
  if (replicas > 0 && !given) kept = keptParts(places, replicas);
  else if (replicas > 0 && balancesDomains) kept = keptPartsInDomains(places, replicas, domainOf);
  return {
    takesBlocks: (nodeId) => byId.get(nodeId)?.takesBlocks !== false,
    domainOf,
    leaves: (nodeId, rangeEnd) => {
      const part = kept.get(nodeId) ?? 1;
      return part < 1 && drawOf(rangeEnd, nodeId) >= part;
    },
    domains: given ? new Set(taking.map((node) => domainOf(node.nodeId))).size : undefined,
    machines: nodes.length === 0 ? undefined : taking.length,
    spare: kept.size === 0 || given ? 0 : SPARE_MACHINES,
    lookahead: kept.size > 0 && given ? DOMAIN_LOOKAHEAD : 0,
  };
}

/**
 * A machine without a domain is one of its own. The prefixes keep its name apart from all
 * configured ones.
 */
function domainName(nodeId: string, domain: string | undefined): string {
  return domain === undefined ? `node ${nodeId}` : `domain ${domain}`;
}

/**
 * Chooses the owners of a range from the members in ring order. It takes the first machine of each
 * failure domain that does not leave the range to others. If there are too few, skipped machines
 * fill the gaps: first those of further domains.
 */
export class OwnerChoice<M extends { readonly nodeId: string }> {
  readonly #placement: Placement;
  readonly #count: number;
  readonly #rangeEnd: Position;
  readonly #seen = new Set<string>();
  readonly #domains = new Set<string>();
  /** Also those whose machines all leave the range. */
  readonly #domainsSeen = new Set<string>();
  /** Distinct machines that may own blocks, in ring order. */
  readonly #candidates: { readonly member: M; readonly domain: string; readonly leaves: boolean }[] = [];
  /** Candidates since all needed domains were seen. */
  #further = 0;

  constructor(placement: Placement, count: number, rangeEnd: Position) {
    this.#placement = placement;
    this.#count = count;
    this.#rangeEnd = rangeEnd;
  }

  /** Adds the next member clockwise. */
  take(member: M): void {
    const { nodeId } = member;
    if (this.#seen.has(nodeId)) return;
    this.#seen.add(nodeId);
    if (!this.#placement.takesBlocks(nodeId)) return;
    const domain = this.#placement.domainOf(nodeId);
    const leaves = this.#placement.leaves(nodeId, this.#rangeEnd);
    if (this.#hasSeenAllDomains) this.#further++;
    if (!leaves) this.#domains.add(domain);
    this.#domainsSeen.add(domain);
    this.#candidates.push({ member, domain, leaves });
  }

  get #hasSeenAllDomains(): boolean {
    const { domains } = this.#placement;
    const isEnough = domains !== undefined && this.#domainsSeen.size >= Math.min(domains, this.#count);
    return isEnough && this.#candidates.length >= this.#count;
  }

  /** True if no further member can change the choice. */
  get settled(): boolean {
    const { machines, spare, lookahead } = this.#placement;
    const seen = this.#candidates.length;
    if (this.#domains.size >= this.#count) return true;
    if (machines !== undefined && seen >= machines) return true;
    if (spare > 0) return seen >= this.#count + spare;
    return this.#hasSeenAllDomains && this.#further >= lookahead;
  }

  /** In ring order. There are fewer than `count` if there are fewer machines. */
  get owners(): readonly M[] {
    const candidates = this.#candidates;
    const chosen = new Set<(typeof candidates)[number]>();
    const domains = new Set<string>();
    for (const [mayLeave, mayShare] of PASSES) {
      for (const candidate of candidates) {
        if (chosen.size === this.#count) break;
        if ((candidate.leaves && !mayLeave) || (domains.has(candidate.domain) && !mayShare)) continue;
        chosen.add(candidate);
        domains.add(candidate.domain);
      }
    }
    return candidates.filter((candidate) => chosen.has(candidate)).map(({ member }) => member);
  }
}

/**
 * In each pass: whether an owner may be a machine that leaves the range, and whether it may share a
 * domain.
 */
const PASSES = [
  [false, false],
  [true, false],
  [false, true],
  [true, true],
] as const;
