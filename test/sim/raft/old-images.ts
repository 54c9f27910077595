import { EntryType, type RaftMessage, RaftMessageType } from '../../../src/gen/ringfs/v1/raft.ts';
import { SafetyViolation } from './oracle.ts';
import type { SimNode } from './sim-node.ts';
import type { World } from './world.ts';

/**
 * An operator who starts nodes from older images of their disks. No protocol survives that in every
 * case, so this one keeps to the case for which Raft here promises safety:
 *
 * - The first message that the node gets is a heartbeat of the newest leader, which has committed.
 * - The node stays up until it has caught up. Only then is the next one set back.
 * - No change of members is under way, which could leave the node as a majority by itself.
 * - The messages of its former life have arrived or are lost.
 */
export class OldImages {
  lossesFound = 0;
  readonly #world: World;
  readonly #nodes: readonly SimNode[];
  readonly #isolate: (id: string) => void;
  readonly #images = new Map<SimNode, () => void>();
  /** How often each node was set back, and that number for the sender of each message. */
  readonly #lives = new Map<string, number>();
  readonly #sentIn = new WeakMap<RaftMessage, number>();
  #planned: SimNode | undefined;
  #recovering: { readonly node: SimNode; readonly index: number } | undefined;

  constructor(world: World, nodes: readonly SimNode[], isolate: (id: string) => void) {
    this.#world = world;
    this.#nodes = nodes;
    this.#isolate = isolate;
  }

  /** Takes an image of the node. If there is one, the node's next heartbeat sets it back. */
  planSetBack(node: SimNode): void {
    if (this.#images.has(node)) this.#planned = node;
    else this.#images.set(node, node.image());
  }

  isRecovering(node: SimNode): boolean {
    return this.#recovering?.node === node && node.applied < this.#recovering.index;
  }

  isObsolete(message: RaftMessage): boolean {
    return (this.#sentIn.get(message) ?? 0) < (this.#lives.get(message.from) ?? 0);
  }

  /** Sets nodes back only during `chaos`. Returns true if it has delivered the message. */
  onSend(message: RaftMessage, chaos: boolean): boolean {
    const life = this.#lives.get(message.from);
    if (life !== undefined) this.#sentIn.set(message, life);
    const node = this.#planned;
    const due = chaos && node?.id === message.to && this.#maySetBack(message);
    if (message.type === RaftMessageType.HEARTBEAT && this.#world.bug === 'no-vote-floor') {
      Object.assign(message, { logTerm: 0, rejectHintTerm: 0 });
    }
    if (due) this.#setBack(node, message);
    return due;
  }

  #maySetBack({ type, term, from, to, index, rejectHint, rejectHintTerm }: RaftMessage): boolean {
    if (type !== RaftMessageType.HEARTBEAT || rejectHintTerm !== term) return false;
    if (this.#recovering !== undefined && this.isRecovering(this.#recovering.node)) return false;
    if (this.#nodes.some((node) => Math.max(node.term, node.stored.hardState.term) > term)) return false;
    // The heartbeat has waited for a disk. Its leader must have learned nothing meanwhile.
    const leader = this.#nodes.find((node) => node.id === from);
    const { commit, progress = [] } = leader?.status ?? {};
    if (commit !== rejectHint || progress.find(({ id }) => id === to)?.match !== index) return false;
    return leader !== undefined && !changesMembers(leader);
  }

  #setBack(node: SimNode, heartbeat: RaftMessage): void {
    this.#world.trace('set back', node.id);
    this.#planned = undefined;
    this.#recovering = { node, index: Math.max(heartbeat.index, heartbeat.rejectHint) };
    node.crash();
    this.#lives.set(node.id, (this.#lives.get(node.id) ?? 0) + 1);
    this.#images.get(node)?.();
    if (this.#world.random.below(2) === 0) this.#images.delete(node);
    node.start();
    node.receive(heartbeat);
    if (node.status?.lost !== undefined) this.lossesFound += 1;
    // The worst moment for the loss of the leader: it may be the only node with some entries.
    if (this.#world.random.below(2) === 0) this.#isolate(heartbeat.from);
  }

  checkNoFalseAlarm(): void {
    const wrong = this.#nodes.find((node) => node.status?.lost !== undefined && !this.#lives.has(node.id));
    if (wrong !== undefined) throw new SafetyViolation(`${wrong.id} reports a loss that did not happen`);
  }
}

function changesMembers({ stored, applied, confState }: SimNode): boolean {
  const pending = stored.entries.some(({ index, type }) => index > applied && type === EntryType.CONF_CHANGE);
  return pending || confState.votersOutgoing.length > 0;
}
