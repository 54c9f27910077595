import { unreachable } from '../../base/assert.ts';
import { Fingers } from './fingers.ts';
import { addPowerOfTwo, isBetween, type Position } from './identifiers.ts';
import { closestOwn, ownersOf, successorOf } from './owners.ts';
import { type Purpose, Requests, type Via } from './requests.ts';
import { isSufficient, reconcile, type SuccessorList } from './successor-list.ts';
import type { ChordBody, ChordMessage, ChordReply, ChordRequest, Member, OwnersAnswer } from './types.ts';
import { sameMember, type VirtualNode } from './virtual-node.ts';
import { VirtualNodes } from './virtual-nodes.ts';

/**
 * If the peer knows no member after this node, its answer counts as this many failed tries to find
 * the place.
 */
const LAST_KNOWN_TRIES = 3;
const NO_REPLY: ChordReply = { predecessor: undefined, successors: [], done: true, result: undefined };

/**
 * Chord for all virtual nodes of one machine, after Stoica et al. (2001) as corrected by P. Zave
 * ("Reasoning about identifier spaces: how to make Chord correct", 2017). It is pure: the caller
 * brings time (`tick`), carries the messages and reports their outcome.
 *
 * Two things differ from the papers:
 *
 * - Rings merge. The virtual nodes of one machine form a ring of their own from the start.
 *   `contact` looks up the place of each of them in the ring of another machine: its successor
 *   there. Machines join in this way, and the halves of a partitioned ring find each other again.
 * - Liveness belongs to the machine. If it does not answer, all its virtual nodes are dropped at
 *   once. For a while, reports of other machines do not bring them back.
 */
export class ChordNode extends VirtualNodes {
  readonly #requests = new Requests();
  readonly #fingers = new Fingers(this, this.#requests, this.limits);
  #left = false;

  owners(key: Position, count: number): OwnersAnswer {
    return ownersOf(this.virtualNodes, key, count, this.placement);
  }

  /** Takes the messages that have to be sent, in order. */
  takeMessages(): ChordMessage[] {
    return this.#requests.takeMessages();
  }

  /** To be called once per unit of time (see CHORD_LIMITS). */
  override tick(): void {
    super.tick();
    if (this.#left) return;
    for (const node of this.virtualNodes) {
      if (node.stabilizeAt <= this.now && !node.stabilizing) this.#stabilize(node);
      if (node.checkPredecessorAt <= this.now) this.#checkPredecessor(node);
      if (node.fixFingerAt <= this.now) this.#fingers.fix(node);
    }
  }

  /**
   * Looks up the places of all virtual nodes in the ring of the machine at `address`. This is cheap
   * if the ring knows them already.
   */
  contact(address: string): void {
    if (this.#left || address === this.address) return;
    for (const node of this.virtualNodes) this.#place(node, { address, nodeId: undefined });
  }

  /** Tells the neighbours that this machine leaves, and stops. */
  leave(): void {
    if (this.#left) return;
    const told = new Set<string>();
    for (const node of this.virtualNodes) {
      const others = node.successors.members.filter((m) => m.nodeId !== this.nodeId);
      const predecessor = node.predecessor?.nodeId === this.nodeId ? undefined : node.predecessor;
      for (const neighbor of [predecessor, others[0]]) {
        if (neighbor === undefined || told.has(neighbor.nodeId)) continue;
        told.add(neighbor.nodeId);
        const body: ChordBody = { kind: 'leave', predecessor, successors: others };
        this.#requests.send(neighbor, neighbor.position, node.self, body, { kind: 'leave' });
      }
    }
    this.#left = true;
  }

  /** Answers the request of another machine. Undefined: this machine has no such virtual node. */
  handle(request: ChordRequest): ChordReply | undefined {
    if (this.#left || request.sender.nodeId === this.nodeId) return undefined;
    const target = request.target === undefined ? this.virtualNodes[0] : this.at(request.target);
    if (target === undefined) return undefined;
    if (request.body.kind === 'leave') {
      this.#handleLeave(request.sender, target, request.body.successors);
      return NO_REPLY;
    }
    this.nodeHeard(request.sender.nodeId);
    switch (request.body.kind) {
      case 'neighbors':
        // A predecessor that stabilizes is alive, and needs no check.
        if (sameMember(target.predecessor, request.sender)) this.#planPredecessorCheck(target);
        return this.#neighborsOf(target, request.sender);
      case 'notify':
        this.#rectify(target, request.sender);
        return NO_REPLY;
      case 'find': {
        const { key } = request.body;
        const closest = closestOwn(this.virtualNodes, key);
        this.#expectJoin(closest, request.sender);
        if (!this.isReliable(closest)) return NO_REPLY;
        const found = successorOf(this.virtualNodes, key);
        return { ...NO_REPLY, done: found.done, result: found.member };
      }
      default:
        return unreachable(request.body);
    }
  }

  /** To be called with the answer to message `id`. */
  reply(id: number, reply: ChordReply): void {
    const purpose = this.#requests.take(id);
    if ('asked' in purpose) this.nodeHeard(purpose.asked.nodeId);
    switch (purpose.kind) {
      case 'stabilize':
        this.#onSuccessor(purpose.node, purpose.asked, reply);
        break;
      case 'candidate':
        this.#onCandidate(purpose, reply);
        break;
      case 'extend':
        this.#onExtension(purpose.node, purpose.asked, reply);
        break;
      case 'place':
        this.#onPlace(purpose, reply);
        break;
      case 'finger':
        this.#fingers.onReply(purpose.node, purpose.bit, purpose.hops, reply);
        break;
      case 'check':
      case 'notify':
      case 'leave':
        break;
      default:
        unreachable(purpose);
    }
  }

  /**
   * To be called if message `id` got no answer. `member-unknown`: the machine answered, but has no
   * such virtual node. `unreachable`: the caller also calls `nodeDown` once it is sure.
   */
  failed(id: number, reason: 'unreachable' | 'member-unknown'): void {
    const purpose = this.#requests.take(id);
    if (purpose.kind === 'stabilize') {
      purpose.node.stabilizing = false;
      purpose.node.stabilizeAt = this.now + 1;
    }
    if (reason === 'member-unknown' && 'asked' in purpose) {
      const { position } = purpose.asked;
      this.drop((member) => member.position === position);
    }
    if (purpose.kind === 'candidate' && purpose.placing !== undefined) {
      this.#placeBehind(purpose, purpose.placing);
    }
  }

  /** Asks `via` for the successor of `behind`. */
  #place(node: VirtualNode, via: Via, behind = node.self, hops = 0): void {
    const body: ChordBody = { kind: 'find', key: justBehind(behind) };
    this.#requests.send(via, undefined, node.self, body, { kind: 'place', node, via, hops });
  }

  /**
   * Handles the loss of `asked`, which was named as the successor of `node`. The member that named
   * it does not contact it itself. It keeps `asked` in its list until `node` sends a list without
   * it. But `node` sends no list before it has found its place. So look up the successor of `asked`
   * instead.
   */
  #placeBehind(
    { node, asked }: { readonly node: VirtualNode; readonly asked: Member },
    { via, hops }: { readonly via: Via; readonly hops: number },
  ): void {
    if (node.placed) return;
    if (hops >= this.limits.hopsMax) {
      node.placeTries++;
      return;
    }
    this.#place(node, via, asked, hops + 1);
  }

  #stabilize(node: VirtualNode): void {
    const others = node.placed ? [] : this.otherMachines();
    if (others.length > 0) {
      // If all machines have lost their places, they wait for each other. After enough tries, the
      // node trusts its own list.
      if (node.placeTries > this.limits.placeTriesMax) this.setPlaced(node);
      else this.#place(node, others[this.now % others.length]!);
    }
    const { stabilizeTicks, stabilizeQuietTicks } = this.limits;
    const pause = node.quietRounds >= 3 ? stabilizeQuietTicks : stabilizeTicks;
    node.stabilizeAt = this.now + (others.length > 0 ? 1 : pause);
    let successor = node.successors.members[0];
    if (successor === undefined && node.predecessor !== undefined) {
      // A ring of one has no successor. The first other member becomes predecessor and successor.
      this.setSuccessors(node, reconcile(node.self.position, [node.predecessor], this.rules));
      successor = node.successors.members[0];
    }
    if (successor === undefined) return;
    node.stabilizing = true;
    this.#askNeighbors(node, successor, { kind: 'stabilize', node, asked: successor });
  }

  #onSuccessor(node: VirtualNode, asked: Member, reply: ChordReply): void {
    node.stabilizing = false;
    const first = node.successors.members[0];
    if (first?.position !== asked.position) return;
    const between = reply.predecessor;
    const { position } = node.self;
    this.setSuccessors(node, this.#listFrom(node, asked, reply));
    if (!isSufficient(node.successors, this.rules)) node.quietRounds = 0;
    this.#extend(node);
    const closer =
      between !== undefined &&
      !this.isExcluded(between) &&
      isBetween(position, between.position, asked.position) &&
      this.at(between.position) === undefined;
    if (closer) this.#askNeighbors(node, between, { kind: 'candidate', node, asked: between });
    else if (between?.position !== position) this.#notify(node, asked);
  }

  /** Adopts a live member between a node and its successor as the new successor. */
  #onCandidate({ node, asked, placing }: Purpose & { kind: 'candidate' }, reply: ChordReply): void {
    const first = node.successors.members[0];
    const { position } = node.self;
    if (first !== undefined && !isBetween(position, asked.position, first.position)) return;
    if (asked.position === position || this.isExcluded(asked)) return;
    if (knowsOnlyItself(asked, reply) && !this.alone) {
      // The machine of `asked` is still joining and knows only its own virtual nodes. As a
      // successor, `asked` would hide all other members.
      this.#notify(node, asked);
      this.wake(node);
      return;
    }
    const list = this.#listFrom(node, asked, reply);
    if (placing !== undefined) this.setPlaced(node);
    this.setSuccessors(node, list);
    if (reply.predecessor?.position !== position) this.#notify(node, asked);
    this.wake(node);
  }

  /** The successor list of `node`: `asked`, followed by the list that `asked` sent. */
  #listFrom(node: VirtualNode, asked: Member, reply: ChordReply): SuccessorList {
    const { position } = node.self;
    // A machine that has just started knows only its own virtual nodes. Its list skips all other
    // members and is ignored.
    const successors = knowsOnlyItself(asked, reply) ? [] : reply.successors;
    const told = reconcile(position, [asked, ...successors], this.rules);
    const last = told.members.at(-1);
    const hasSegment = told.members.some((m) => m.nodeId === this.nodeId);
    if (last === undefined || hasSegment || isSufficient(told, this.rules)) return told;
    // A short list shows that the peer has not found all its places yet. If this node has found its
    // own, its old list still holds for the members after the last one in the new list.
    const known = node.placed ? node.successors.members : [];
    const behind = known.filter((m) => isBetween(last.position, m.position, position));
    return {
      members: reconcile(position, [...told.members, ...behind], this.rules).members,
      whole: false,
    };
  }

  #extend(node: VirtualNode): void {
    const last = node.segment.members.at(-1);
    if (last === undefined || node.segment.end !== 'open' || isSufficient(node.successors, this.rules)) {
      return;
    }
    this.#askNeighbors(node, last, { kind: 'extend', node, asked: last });
  }

  #onExtension(node: VirtualNode, asked: Member, reply: ChordReply): void {
    if (node.segment.members.at(-1)?.position !== asked.position) return;
    const told = [...node.segment.members, ...reply.successors];
    this.setSuccessors(node, reconcile(node.self.position, told, this.rules));
  }

  #notify(node: VirtualNode, successor: Member): void {
    const local = this.at(successor.position);
    if (local !== undefined) this.#rectify(local, node.self);
    else {
      this.#requests.send(
        successor,
        successor.position,
        node.self,
        { kind: 'notify' },
        { kind: 'notify', asked: successor },
      );
    }
  }

  /**
   * Zave's `rectify`: a closer predecessor replaces the present one. If there is none, any member
   * is adopted.
   */
  #rectify(node: VirtualNode, candidate: Member): void {
    const { position } = node.self;
    if (candidate.position === position || this.isExcluded(candidate)) return;
    const present = node.predecessor;
    const renewed = present?.position === candidate.position && !sameMember(present, candidate);
    if (present !== undefined && !renewed && !isBetween(present.position, candidate.position, position)) {
      return;
    }
    this.setPredecessor(node, candidate);
    if (this.alone) this.contact(candidate.address);
    if (node.successors.members.length === 0) this.wake(node);
    // If the former predecessor is one of our virtual nodes, its successor has changed.
    const former = present === undefined ? undefined : this.at(present.position);
    if (former !== undefined) this.wake(former);
  }

  /**
   * A member that looks up its own place may become the successor of `node`. The present successor
   * names it as soon as it has heard of it, so ask soon.
   */
  #expectJoin(node: VirtualNode, sender: Member): void {
    const first = node.successors.members[0];
    if (first !== undefined && isBetween(node.self.position, sender.position, first.position)) {
      this.wake(node);
    }
  }

  #planPredecessorCheck(node: VirtualNode): void {
    node.checkPredecessorAt = this.now + this.limits.checkPredecessorTicks;
  }

  #checkPredecessor(node: VirtualNode): void {
    this.#planPredecessorCheck(node);
    const { predecessor } = node;
    if (predecessor === undefined || this.at(predecessor.position) !== undefined) return;
    this.#askNeighbors(node, predecessor, { kind: 'check', node, asked: predecessor });
  }

  #onPlace({ node, via, hops }: Purpose & { kind: 'place' }, reply: ChordReply): void {
    const { result } = reply;
    if (result === undefined) {
      node.placeTries++;
      return;
    }
    if (!reply.done) {
      // If the next hop is this node itself, it is the last member that the peer knows. So the peer
      // cannot name our successor, and learns it from us.
      node.placeTries += result.position === node.self.position ? LAST_KNOWN_TRIES : 0;
      if (this.isExcluded(result)) node.placeTries++;
      if (hops >= this.limits.hopsMax || this.isExcluded(result) || result.nodeId === this.nodeId) {
        return;
      }
      this.#requests.find(result, node, justBehind(node.self), {
        kind: 'place',
        node,
        via: result,
        hops: hops + 1,
      });
      return;
    }
    const first = node.successors.members[0];
    const { position } = node.self;
    // The successor is known already, or it is a virtual node of this machine, perhaps from before
    // a restart. So no other machine lies in between.
    if (first?.position === result.position || result.nodeId === this.nodeId) {
      this.setPlaced(node);
      return;
    }
    // `result` is asked even if it is suspected. An old suspicion must not keep two rings apart.
    if (first === undefined || isBetween(position, result.position, first.position)) {
      this.#askNeighbors(node, result, { kind: 'candidate', node, asked: result, placing: { via, hops } });
    } else {
      // The other ring has no member between this node and `result`. So this node may be a closer
      // predecessor of `result`.
      this.setPlaced(node);
      this.#notify(node, result);
    }
  }

  #handleLeave(sender: Member, target: VirtualNode, successors: readonly Member[]): void {
    this.nodeDown(sender.nodeId);
    if (target.successors.members.length > 0 && !isOnlyOwn(target, this.nodeId)) return;
    const others = successors.filter((m) => m.nodeId !== sender.nodeId);
    if (others.length > 0) {
      this.setSuccessors(target, reconcile(target.self.position, others, this.rules));
    }
  }

  #askNeighbors(node: VirtualNode, member: Member, purpose: Purpose): void {
    const local = this.at(member.position);
    if (local === undefined) {
      this.#requests.send(member, member.position, node.self, { kind: 'neighbors' }, purpose);
      return;
    }
    this.reply(this.#requests.add(purpose), this.#neighborsOf(local, node.self));
  }

  /** The list ends with the next virtual node of the sender's machine, as its segment does. */
  #neighborsOf(node: VirtualNode, sender: Member): ChordReply {
    const all = this.isReliable(node) ? node.successors.members : [];
    const last = all.findIndex((m) => m.nodeId === sender.nodeId);
    const successors = last < 0 ? all : all.slice(0, last + 1);
    return { ...NO_REPLY, predecessor: node.predecessor, successors };
  }
}

/**
 * Whether the list names no other machine. Then the peer knows none, or has not found the place of
 * the asked node.
 */
function knowsOnlyItself(asked: Member, reply: ChordReply): boolean {
  return reply.successors.every((m) => m.nodeId === asked.nodeId);
}

/**
 * The key right after `member`. Its successor is the successor of `member`, even in a ring that has
 * `member`.
 */
function justBehind({ position }: Member): Position {
  return addPowerOfTwo(position, 0);
}

function isOnlyOwn(node: VirtualNode, nodeId: string): boolean {
  return node.successors.members.every((m) => m.nodeId === nodeId);
}
