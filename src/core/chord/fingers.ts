import { addPowerOfTwo, isBetween } from './identifiers.ts';
import { successorOf } from './owners.ts';
import type { Requests } from './requests.ts';
import type { ChordLimits, ChordReply, Member } from './types.ts';
import type { VirtualNode } from './virtual-node.ts';
import type { VirtualNodes } from './virtual-nodes.ts';

/** Keeps the finger tables of one machine up to date. They only shorten lookups. */
export class Fingers {
  readonly #own: VirtualNodes;
  readonly #requests: Requests;
  readonly #limits: ChordLimits;

  constructor(own: VirtualNodes, requests: Requests, limits: ChordLimits) {
    this.#own = own;
    this.#requests = requests;
    this.#limits = limits;
  }

  /**
   * Looks up one finger per call, from the farthest down to those that the successor list covers.
   */
  fix(node: VirtualNode): void {
    node.fixFingerAt = this.#own.now + this.#limits.fixFingerTicks;
    const last = node.successors.members.at(-1);
    if (node.successors.whole || last === undefined) {
      node.fingers.clear();
      return;
    }
    const bit = node.nextFinger;
    const start = addPowerOfTwo(node.self.position, bit);
    if (isBetween(node.self.position, start, last.position) || bit === 0) {
      for (const known of node.fingers.keys()) if (known <= bit) node.fingers.delete(known);
      node.nextFinger = 255;
      return;
    }
    node.nextFinger = bit - 1;
    const found = successorOf(this.#own.virtualNodes, start);
    if (found.done) this.#set(node, bit, found.member);
    else this.#requests.find(found.member, node, start, { kind: 'finger', node, bit, hops: 0 });
  }

  onReply(node: VirtualNode, bit: number, hops: number, reply: ChordReply): void {
    const { result } = reply;
    if (result === undefined || this.#own.isExcluded(result)) return;
    if (reply.done) this.#set(node, bit, result);
    else if (hops < this.#limits.hopsMax && result.nodeId !== node.self.nodeId) {
      const start = addPowerOfTwo(node.self.position, bit);
      this.#requests.find(result, node, start, { kind: 'finger', node, bit, hops: hops + 1 });
    }
  }

  #set(node: VirtualNode, bit: number, member: Member): void {
    if (member.nodeId === node.self.nodeId) node.fingers.delete(bit);
    else node.fingers.set(bit, member);
  }
}
