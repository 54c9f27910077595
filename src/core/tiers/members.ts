import { count } from '../../base/counts.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import { BlockNodeMode } from '../../gen/ringfs/v1/namespace.ts';
import type { Code, Tier } from '../../gen/ringfs/v1/tiers.ts';
import { takesBlocks } from '../namespace/block-nodes.ts';

/** Which nodes get the fragments of a form, and how many of them may fail. */

export interface Candidate {
  readonly id: string;
  /** A node without a failure domain is one of its own. */
  readonly domain: string;
  readonly capacityBytes: number;
}

/**
 * Blocks fall into so many groups for each node, and the forms of a group have the same members.
 * With members at random, almost any m + 1 failures in a large cluster would lose some form.
 */
const GROUPS_PER_NODE = 8;
const GROUPS_MIN = 256;

export const candidateOf = ({ info }: BlockNodeState): Candidate => ({
  id: info?.id ?? '',
  domain: info?.domain ? `domain ${info.domain}` : `node ${info?.id}`,
  capacityBytes: Math.max(1, info?.capacityBytes ?? 0),
});

/** The living nodes that take blocks. */
export const candidatesOf = (nodes: readonly BlockNodeState[]): Candidate[] =>
  nodes.filter((node) => node.alive && takesBlocks(node)).map(candidateOf);

/** Why these nodes cannot carry the code, for people. Undefined: they can. */
export function codeRefusal({ data, parity }: Code, candidates: readonly Candidate[]): string | undefined {
  const [name, width] = [`${data}+${parity}`, data + parity];
  if (candidates.length < width) {
    return `${name} needs ${width} living block nodes that take blocks, not ${candidates.length}`;
  }
  const domains = new Map<string, number>();
  for (const { domain } of candidates) count(domains, domain, 1);
  const room = [...domains.values()].reduce((sum, nodes) => sum + Math.min(nodes, parity), 0);
  if (room >= width) return undefined;
  return `${name} outlives the loss of a failure domain only if each has at most ${parity} of its ${width} fragments; the ${domains.size} domains have room for ${room}`;
}

/** A number in (0, 1) that looks random. */
function drawOf(group: number, nodeId: string): number {
  let hash = Math.imul(group + 1, 0x9e3779b1);
  for (let i = 0; i < nodeId.length; i++) {
    hash = Math.imul(hash ^ nodeId.charCodeAt(i), 0x85ebca6b);
    hash ^= hash >>> 15;
  }
  hash = Math.imul(hash, 0xc2b2ae35);
  return (((hash ^ (hash >>> 16)) >>> 0) + 0.5) / 2 ** 32;
}

/**
 * Up to `wanted` nodes for further fragments of a block, beside `kept`. Each comes from a domain
 * with the fewest so far, and no domain gets more than `parity`. Among equals, rendezvous hashing
 * decides, weighted by capacity.
 */
export function chooseMembers(
  blockId: Uint8Array,
  candidates: readonly Candidate[],
  {
    kept,
    wanted,
    parity,
  }: { readonly kept: readonly Candidate[]; readonly wanted: number; readonly parity: number },
): string[] {
  const groups = Math.max(GROUPS_MIN, 2 ** Math.ceil(Math.log2(candidates.length * GROUPS_PER_NODE)));
  const group = (blockId[30]! * 256 + blockId[31]!) % groups;
  const ranked = candidates
    .filter(({ id }) => !kept.some((member) => member.id === id))
    .map((node) => ({ ...node, score: -Math.log(drawOf(group, node.id)) / node.capacityBytes }))
    .sort((a, b) => a.score - b.score);
  const taken = new Map<string, number>();
  for (const { domain } of kept) count(taken, domain, 1);
  const chosen = new Set<string>();
  for (let share = 0; share < parity; share++) {
    for (const { id, domain } of ranked) {
      if (chosen.size === wanted || chosen.has(id) || (taken.get(domain) ?? 0) > share) continue;
      chosen.add(id);
      count(taken, domain, 1);
    }
  }
  return [...chosen];
}

/** The nodes that have fragments of the tier, and do not answer or were removed. */
export function absentHolders({ use }: Tier, nodes: readonly BlockNodeState[]): string[] {
  const present = new Set(
    nodes.flatMap(({ info, alive, mode }) =>
      alive && mode !== BlockNodeMode.REMOVED ? (info?.id ?? []) : [],
    ),
  );
  return (use?.nodes ?? []).map(({ node }) => node).filter((node) => !present.has(node));
}

/**
 * At least so many more nodes may fail. Below 0, some forms may be unreadable. Undefined for a
 * bucket.
 */
export const marginOf = ({ code }: Tier, absent: readonly string[]): number | undefined =>
  code && code.parity - absent.length;

/**
 * The positions whose fragments must move, so that no failure domain has more than `parity`.
 * `members` has the node of each position, or undefined if it is unknown.
 */
export function crowdedPositions(members: readonly (Candidate | undefined)[], parity: number): number[] {
  const taken = new Map<string, number>();
  return members.flatMap((member, at) => {
    if (member === undefined) return [];
    count(taken, member.domain, 1);
    return taken.get(member.domain)! > parity ? [at] : [];
  });
}
