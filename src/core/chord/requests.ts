import { defined } from '../../base/assert.ts';
import type { Position } from './identifiers.ts';
import type { ChordBody, ChordMessage, Member } from './types.ts';
import type { VirtualNode } from './virtual-node.ts';

/** A machine to ask. Its name may be unknown. */
export type Via = { readonly address: string; readonly nodeId: string | undefined };

/** The purpose of a pending request. */
export type Purpose =
  | { readonly kind: 'stabilize'; readonly node: VirtualNode; readonly asked: Member }
  /**
   * Asks a member that lies closer than the successor. It was found as the successor's predecessor,
   * or by looking up the place of `node`. It becomes the successor when it answers.
   */
  | {
      readonly kind: 'candidate';
      readonly node: VirtualNode;
      readonly asked: Member;
      /**
       * Set if the member was found by looking up the place of `node`: the machine that named it,
       * and the number of lookups so far.
       */
      readonly placing?: { readonly via: Via; readonly hops: number };
    }
  | { readonly kind: 'extend'; readonly node: VirtualNode; readonly asked: Member }
  | { readonly kind: 'check'; readonly node: VirtualNode; readonly asked: Member }
  | { readonly kind: 'notify'; readonly asked: Member }
  | { readonly kind: 'place'; readonly node: VirtualNode; readonly via: Via; readonly hops: number }
  | { readonly kind: 'finger'; readonly node: VirtualNode; readonly bit: number; readonly hops: number }
  | { readonly kind: 'leave' };

/** The requests of one machine that have no outcome yet, and the messages that it has to send. */
export class Requests {
  readonly #pending = new Map<number, Purpose>();
  #outbox: ChordMessage[] = [];
  #nextId = 1;

  /** Returns the number of a new request. It needs no message if this machine answers it. */
  add(purpose: Purpose): number {
    this.#pending.set(this.#nextId, purpose);
    return this.#nextId++;
  }

  send(to: Via, target: Position | undefined, sender: Member, body: ChordBody, purpose: Purpose): void {
    const id = this.add(purpose);
    this.#outbox.push({ id, address: to.address, nodeId: to.nodeId, request: { target, sender, body } });
  }

  /** Asks `via` for the successor of `key`. */
  find(via: Member, node: VirtualNode, key: Position, purpose: Purpose): void {
    this.send(via, via.position, node.self, { kind: 'find', key }, purpose);
  }

  /** Ends a request. */
  take(id: number): Purpose {
    const purpose = defined(this.#pending.get(id), 'pending ring message');
    this.#pending.delete(id);
    return purpose;
  }

  takeMessages(): ChordMessage[] {
    const out = this.#outbox;
    this.#outbox = [];
    return out;
  }
}
