import { isBetween, type Position } from './identifiers.ts';
import { ANYWHERE, type Placement } from './placement.ts';
import type { ChordLimits, Member } from './types.ts';

/** The members that follow a virtual node, nearest first, without the node itself. */
export interface SuccessorList {
  readonly members: readonly Member[];
  /** True if the list goes round the whole circle, so that there are no other members. */
  readonly whole: boolean;
}

export interface SuccessorListRules {
  readonly limits: ChordLimits;
  /** A list is long enough once it names this many machines. */
  readonly distinctNodes: number;
  /**
   * Only machines that take blocks count. They must belong to as many failure domains as possible.
   * Default: ANYWHERE.
   */
  readonly placement?: Placement;
  /** Members that must be ignored. */
  readonly isExcluded: (member: Member) => boolean;
  /** The virtual nodes of this machine, in any order. They are members for certain. */
  readonly own: readonly Member[];
}

/**
 * Builds the successor list of `self` from `told`: its successor, then the list that this one sent
 * (Zave's reconciliation). An entry that does not lie clockwise of the one before it is stale, and
 * ends the list.
 *
 * The list is cut once it is long enough. Then the first `distinctNodes - 1` machines after any of
 * its first entries can be read off it.
 */
export function reconcile(self: Position, told: readonly Member[], rules: SuccessorListRules): SuccessorList {
  let whole = false;
  const ordered: Member[] = [];
  let previous = self;
  for (const member of told) {
    if (member.position === self) {
      whole = true;
      break;
    }
    if (rules.isExcluded(member)) continue;
    if (previous !== self && !isBetween(previous, member.position, self)) break;
    ordered.push(member);
    previous = member.position;
  }
  const merged = insertOwn(self, ordered, whole, rules);
  const length = sufficientLength(merged, rules);
  return { members: merged.slice(0, length), whole: whole && length === merged.length };
}

/**
 * The part of the circle that one virtual node observes: the members up to the next virtual node of
 * the same machine. That one observes the rest. So news reaches all lists of a machine at once,
 * instead of travelling from member to member.
 */
export interface Segment {
  readonly members: readonly Member[];
  /**
   * `own`: the last member is a virtual node of this machine. `self`: the segment goes round the
   * whole circle. `open`: more members may follow.
   */
  readonly end: 'own' | 'self' | 'open';
}

export function segmentOf(list: SuccessorList, isOwn: (position: Position) => boolean): Segment {
  const at = list.members.findIndex((m) => isOwn(m.position));
  if (at >= 0) return { members: list.members.slice(0, at + 1), end: 'own' };
  return { members: list.members, end: list.whole ? 'self' : 'open' };
}

/** Builds the successor list of `self` from its own segment and those that follow it. */
export function joinSegments(
  self: Position,
  segmentAt: (position: Position) => Segment,
  rules: SuccessorListRules,
): SuccessorList {
  const members: Member[] = [];
  let segment = segmentAt(self);
  let whole = segment.end === 'self';
  while (members.length <= rules.limits.successorsMax) {
    const last = segment.members.at(-1);
    whole ||= segment.end === 'own' && last?.position === self;
    members.push(...(last?.position === self ? segment.members.slice(0, -1) : segment.members));
    if (whole || segment.end !== 'own' || last === undefined) break;
    segment = segmentAt(last.position);
  }
  const length = sufficientLength(members, rules);
  return { members: members.slice(0, length), whole: whole && length === members.length };
}

/** Whether the list is long enough to find all owners of the keys right after its node. */
export function isSufficient(list: SuccessorList, rules: SuccessorListRules): boolean {
  if (list.whole || list.members.length >= rules.limits.successorsMax) return true;
  const coverage = new Coverage(rules);
  for (const member of list.members) coverage.add(member);
  return coverage.enough && list.members.length >= rules.limits.successorsMin;
}

/**
 * Adds the virtual nodes of this machine that lie within the list. The successor may not know them
 * yet.
 */
function insertOwn(
  self: Position,
  ordered: readonly Member[],
  whole: boolean,
  rules: SuccessorListRules,
): Member[] {
  const last = ordered.at(-1)?.position ?? self;
  const known = new Set(ordered.map((m) => m.position));
  const added = rules.own.filter(
    (m) => m.position !== self && !known.has(m.position) && (whole || isBetween(self, m.position, last)),
  );
  if (added.length === 0) return [...ordered];
  const all = [...ordered, ...added];
  return all.sort((a, b) => clockwiseOrder(self, a.position, b.position));
}

/** Compares two points by their distance clockwise from `from`. */
export function clockwiseOrder(from: Position, a: Position, b: Position): number {
  if (a === b) return 0;
  return isBetween(from, a, b) ? -1 : 1;
}

function sufficientLength(members: readonly Member[], rules: SuccessorListRules): number {
  const coverage = new Coverage(rules);
  const max = Math.min(members.length, rules.limits.successorsMax);
  for (let i = 0; i < max; i++) {
    coverage.add(members[i]!);
    if (coverage.enough && i + 1 >= rules.limits.successorsMin) return i + 1;
  }
  return max;
}

/** Counts the machines of a list that may own blocks, and their failure domains. */
class Coverage {
  readonly #distinctNodes: number;
  readonly #placement: Placement;
  readonly #domainsWanted: number;
  readonly #nodes = new Set<string>();
  readonly #domains = new Set<string>();
  /** Machines beyond those that cover the domains. */
  #further = 0;

  constructor(rules: SuccessorListRules) {
    this.#placement = rules.placement ?? ANYWHERE;
    this.#distinctNodes = rules.distinctNodes + this.#placement.spare;
    // Without configured domains, only the number of machines counts.
    this.#domainsWanted = Math.min(rules.distinctNodes, this.#placement.domains ?? 0);
  }

  add({ nodeId }: Member): void {
    if (this.#nodes.has(nodeId) || !this.#placement.takesBlocks(nodeId)) return;
    if (this.#covers) this.#further++;
    this.#nodes.add(nodeId);
    this.#domains.add(this.#placement.domainOf(nodeId));
  }

  get enough(): boolean {
    const { lookahead, machines = 0 } = this.#placement;
    return this.#covers && (this.#further >= lookahead || this.#nodes.size >= machines);
  }

  get #covers(): boolean {
    return this.#nodes.size >= this.#distinctNodes && this.#domains.size >= this.#domainsWanted;
  }
}
