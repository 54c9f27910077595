import { assert, defined } from '../../base/assert.ts';
import { arcFraction, type Position } from './identifiers.ts';
import { ANYWHERE, type Placement } from './placement.ts';
import {
  isSufficient,
  joinSegments,
  reconcile,
  type Segment,
  type SuccessorList,
  type SuccessorListRules,
  segmentOf,
} from './successor-list.ts';
import { CHORD_LIMITS, type ChordConfig, type ChordLimits, type Member } from './types.ts';
import { sameMembers, type VirtualNode, virtualNode } from './virtual-node.ts';

const NO_SEGMENT: Segment = { members: [], end: 'open' };

/**
 * The virtual nodes of one machine, with their neighbours and the machines that do not answer.
 * ChordNode adds the messages by which it learns them.
 */
export class VirtualNodes {
  readonly nodeId: string;
  readonly address: string;
  protected readonly limits: ChordLimits;
  #rules: SuccessorListRules & { readonly placement: Placement };
  /** Sorted by position. */
  readonly virtualNodes: readonly VirtualNode[];
  readonly #byPosition: ReadonlyMap<Position, VirtualNode>;
  /** Machines that did not answer. Each is suspected until the given tick. */
  readonly #suspects = new Map<string, number>();
  /** Machines with members in the segments. */
  #machines: ReadonlySet<string> = new Set();
  #now = 0;
  #version = 0;

  constructor({ nodeId, address, positions, replicas, ...config }: ChordConfig) {
    const limits = { ...CHORD_LIMITS, ...config.limits };
    assert(positions.length > 0, 'a ring node has at least one virtual node');
    assert(new Set(positions).size === positions.length, 'two virtual nodes have the same position');
    this.nodeId = nodeId;
    this.address = address;
    this.limits = limits;
    const own = [...positions].sort().map((position): Member => ({ position, nodeId, address }));
    this.#rules = {
      limits,
      distinctNodes: replicas + 1,
      placement: ANYWHERE,
      isExcluded: (member) => this.isExcluded(member),
      own,
    };
    const step = limits.stabilizeTicks / own.length;
    this.virtualNodes = own.map((self, i) => virtualNode(self, 0, Math.floor(i * step)));
    this.#byPosition = new Map(this.virtualNodes.map((node) => [node.self.position, node]));
    this.virtualNodes.forEach((node, i) => {
      node.segment = this.#ownSegment(node);
      node.predecessor = own.length > 1 ? own[(i + own.length - 1) % own.length] : undefined;
    });
    this.#deriveLists();
  }

  /** Changes with every change of a successor list or a predecessor. */
  get version(): number {
    return this.#version;
  }

  /** Ticks since the start. */
  get now(): number {
    return this.#now;
  }

  protected get rules(): SuccessorListRules & { readonly placement: Placement } {
    return this.#rules;
  }

  get ownMembers(): readonly Member[] {
    return this.#rules.own;
  }

  get placement(): Placement {
    return this.#rules.placement;
  }

  /** The virtual node at this position, if it is one of this machine. */
  protected at(position: Position): VirtualNode | undefined {
    return this.#byPosition.get(position);
  }

  /** Machines among the successors of the own virtual nodes. This machine may be one of them. */
  get machines(): ReadonlySet<string> {
    return this.#machines;
  }

  /** True once every virtual node has found its place and has a long enough successor list. */
  get settled(): boolean {
    return this.virtualNodes.every(
      (node) => this.isReliable(node) && isSufficient(node.successors, this.#rules),
    );
  }

  /** Whether the machine was reported down and not heard of since. */
  isSuspected(nodeId: string): boolean {
    return this.#suspects.has(nodeId);
  }

  /** All members that this machine knows of, its own included, sorted by position. */
  knownMembers(): Member[] {
    const known = new Map<Position, Member>();
    for (const node of this.virtualNodes) {
      for (const member of node.successors.members) known.set(member.position, member);
      if (node.predecessor !== undefined) known.set(node.predecessor.position, node.predecessor);
      for (const member of node.fingers.values()) known.set(member.position, member);
    }
    for (const member of this.#rules.own) known.set(member.position, member);
    return [...known.values()].sort((a, b) => (a.position < b.position ? -1 : 1));
  }

  /** Fraction of the circle whose keys have this machine as their first successor. */
  ringShare(): number {
    let share = 0;
    for (const { self, predecessor } of this.virtualNodes) {
      if (predecessor !== undefined) share += arcFraction(predecessor.position, self.position);
      else if (this.virtualNodes.length === 1) share += 1;
    }
    return Math.min(1, share);
  }

  /** Sets where blocks may lie. Owners change, and successor lists may have to reach further. */
  place(placement: Placement): void {
    this.#rules = { ...this.#rules, placement };
    this.#deriveLists();
    for (const node of this.virtualNodes) this.wake(node);
  }

  tick(): void {
    this.#now++;
    for (const [nodeId, until] of this.#suspects) if (until <= this.#now) this.#suspects.delete(nodeId);
  }

  /** The machine does not answer. Drops its members, and ignores reports about them for a while. */
  nodeDown(nodeId: string): void {
    if (nodeId === this.nodeId) return;
    this.#suspects.set(nodeId, this.#now + this.limits.suspectTicks);
    this.drop((member) => member.nodeId === nodeId);
  }

  /** The machine has sent a message, so it is alive. */
  nodeHeard(nodeId: string): void {
    this.#suspects.delete(nodeId);
  }

  protected setPredecessor(node: VirtualNode, member: Member): void {
    node.predecessor = member;
    this.#version++;
  }

  /** True if this machine knows of no other. */
  protected get alone(): boolean {
    return this.otherMachines().length === 0;
  }

  /** Members of other machines in the segments. */
  protected otherMachines(): Member[] {
    return this.virtualNodes.flatMap(({ segment }) =>
      segment.members.filter((m) => m.nodeId !== this.nodeId),
    );
  }

  /**
   * Whether the successor list of `node` may be given to others. Before the node has found its
   * place, the list may skip members.
   */
  protected isReliable(node: VirtualNode): boolean {
    return node.placed || this.alone;
  }

  /** Whether nothing may be told about the member: it does not answer, or it is gone. */
  isExcluded(member: Member): boolean {
    // An unknown position under our own name is a virtual node that this machine had before a
    // restart.
    if (member.nodeId === this.nodeId) return !this.#byPosition.has(member.position);
    return this.#suspects.has(member.nodeId);
  }

  protected setSuccessors(node: VirtualNode, list: SuccessorList): void {
    this.#setSegment(
      node,
      segmentOf(list, (position) => this.#byPosition.has(position)),
    );
  }

  protected setPlaced(node: VirtualNode): void {
    if (node.placed) return;
    node.placed = true;
    this.#deriveLists();
  }

  /** Schedules the next stabilization soon, because something near the node has changed. */
  protected wake(node: VirtualNode): void {
    node.quietRounds = 0;
    node.stabilizeAt = Math.min(node.stabilizeAt, this.#now + 1);
  }

  /** Forgets these members. */
  protected drop(isGone: (member: Member) => boolean): void {
    let changed = false;
    for (const node of this.virtualNodes) {
      if (node.predecessor !== undefined && isGone(node.predecessor)) {
        node.predecessor = undefined;
        this.#version++;
      }
      for (const [bit, member] of node.fingers) if (isGone(member)) node.fingers.delete(bit);
      const { members, end } = node.segment;
      if (!members.some(isGone)) continue;
      const rest = members.filter((m) => !isGone(m));
      // Without other members, the node still knows the virtual nodes of its own machine.
      node.segment = rest.length === 0 ? this.#ownSegment(node) : { members: rest, end };
      this.wake(node);
      changed = true;
    }
    if (changed) this.#deriveLists();
  }

  #setSegment(node: VirtualNode, segment: Segment): void {
    if (node.segment.end === segment.end && sameMembers(node.segment.members, segment.members)) {
      node.quietRounds++;
      return;
    }
    node.segment = segment;
    this.wake(node);
    this.#deriveLists();
  }

  #deriveLists(): void {
    this.#version++;
    const alone = this.alone;
    for (const node of this.virtualNodes) {
      // The segment of a node without a place may skip members. So only its own list uses it.
      const segmentAt = (position: Position): Segment => {
        const at = defined(this.#byPosition.get(position), 'own node');
        return alone || at.placed || at === node ? at.segment : NO_SEGMENT;
      };
      node.successors = joinSegments(node.self.position, segmentAt, this.#rules);
    }
    this.#wakeIfMachinesChanged();
  }

  /**
   * A machine has virtual nodes all over the circle. So if one comes or goes, all our virtual nodes
   * have to look for changes.
   */
  #wakeIfMachinesChanged(): void {
    const machines = new Set<string>();
    for (const node of this.virtualNodes) {
      for (const member of node.segment.members) machines.add(member.nodeId);
    }
    if (machines.size === this.#machines.size && [...machines].every((m) => this.#machines.has(m))) return;
    this.#machines = machines;
    this.virtualNodes.forEach((node, i) => {
      node.quietRounds = 0;
      node.stabilizeAt = Math.min(node.stabilizeAt, this.#now + 1 + (i % this.limits.stabilizeTicks));
    });
    if (!this.alone) return;
    for (const node of this.virtualNodes) {
      node.placed = false;
      node.placeTries = 0;
    }
  }

  #ownSegment(node: VirtualNode): Segment {
    const list = reconcile(node.self.position, [node.self], this.#rules);
    return segmentOf(list, (position) => this.#byPosition.has(position));
  }
}
