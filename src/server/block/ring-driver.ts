import { fromHex } from '../../base/bytes.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { RING_EXCHANGES_PER_CALL_MAX } from '../../base/limits.ts';
import { LruMap } from '../../base/lru-map.ts';
import type { BlockNodePool } from '../../content/ring/block-node-pool.ts';
import { ChordNode } from '../../core/chord/chord-node.ts';
import type { Position } from '../../core/chord/identifiers.ts';
import type {
  ChordConfig,
  ChordMessage,
  ChordReply,
  ChordRequest,
  Member,
  OwnersAnswer,
} from '../../core/chord/types.ts';
import { BlockErrorCode } from '../../gen/ringfs/v1/block.ts';
import type { TimerHandle, Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import { RpcError } from '../../ports/rpc.ts';
import {
  RING_ALONE_AFTER_MS,
  RING_ALONE_WITHOUT_SEEDS_MS,
  RING_CALL_TIMEOUT_MS,
  RING_CONTACTS_MAX,
  RING_LOOKUP_HOPS_MAX,
  RING_RECENT_MS,
  RING_SETTLE_MS,
  RING_STALL_MS,
  RING_TICK_MS,
} from './limits.ts';
import {
  BlockRequestError,
  chordReplyFromWire,
  chordRequestToWire,
  memberFromWire,
  positionFromWire,
} from './wire.ts';

export interface RingDriverComponents {
  readonly pool: BlockNodePool;
  readonly timers: Timers;
  readonly logger: Logger;
}

export interface RingDriverOptions extends ChordConfig {
  /** Addresses where other nodes may be. Called often, because they can change. */
  readonly seeds: () => readonly string[];
  /** Seeds that this node waits for, but does not contact. */
  readonly avoids?: (address: string) => boolean;
  /** The ring around this node has changed. Called at most once per tick. */
  readonly onChange: () => void;
}

export type DoneAnswer = Extract<OwnersAnswer, { done: true }>;

/**
 * Ticks between two attempts to find another part of the ring. A young node tries often. Later,
 * addresses without a known member are tried more often than the others.
 */
const CONTACT_TICKS_YOUNG = 3;
const CONTACT_TICKS_AWAY = 20;
const CONTACT_TICKS = 100;
const YOUNG_TICKS = 50;

/** Runs the Chord core: gives it ticks and carries its messages. */
export class RingDriver {
  readonly #components: RingDriverComponents;
  readonly #options: RingDriverOptions;
  /** Replaced when this node comes back to the ring. */
  #core: ChordNode;
  /** The versions of the earlier cores, and one for each replacement. */
  #formerVersions = 0;
  /** Addresses at which members of the ring were seen, the least recently seen first. */
  readonly #contacts = new LruMap<string, true>(RING_CONTACTS_MAX);
  /** Nodes in the ring when it changed last. */
  #present: ReadonlySet<string> = new Set();
  /** Nodes that have dropped out of the ring, and when. */
  readonly #lost = new Map<string, number>();
  #lastTickMs = 0;
  /** When this process was last found to have stalled. */
  #stalledAtMs = Number.NEGATIVE_INFINITY;
  #timer: TimerHandle | undefined;
  #ticks = 0;
  #nextContact = 0;
  #seenVersion = -1;
  #joined = false;
  #startedAtMs = 0;
  #running = false;
  #isOutside = false;

  constructor(components: RingDriverComponents, options: RingDriverOptions) {
    this.#components = components;
    this.#options = options;
    this.#core = new ChordNode(this.#options);
  }

  /** True once this node has found its ring, or has waited long enough to begin one. */
  get joined(): boolean {
    return this.#joined;
  }

  get core(): ChordNode {
    return this.#core;
  }

  /** Grows with each change of the ring around this node. */
  get version(): number {
    return this.#formerVersions + this.#core.version;
  }

  /** True from `stepOut` until `stepIn`. */
  get isOutside(): boolean {
    return this.#isOutside;
  }

  /**
   * Leaves the ring, to which this node is then like a dead one. It can still look up owners, by
   * asking the other nodes.
   */
  stepOut(): void {
    void this.leave();
    this.stop();
    this.#isOutside = true;
    const { placement } = this.#core;
    this.#formerVersions = this.version + 1;
    this.#core = new ChordNode(this.#options);
    this.#core.place(placement);
  }

  /** Joins the ring again, as after a restart. */
  stepIn(): void {
    this.#isOutside = false;
    this.#ticks = 0;
    this.#seenVersion = -1;
    this.start();
  }

  start(): void {
    this.#running = true;
    this.#startedAtMs = this.#components.timers.nowMs();
    this.#lastTickMs = this.#startedAtMs;
    this.#tick();
  }

  /** Tells the neighbours that this node leaves. A dead one delays it by RING_CALL_TIMEOUT_MS. */
  async leave(): Promise<void> {
    if (!this.#running) return;
    this.#core.leave();
    await this.#flush();
  }

  stop(): void {
    this.#running = false;
    this.#joined = false;
    this.#timer?.cancel();
  }

  /** The former address of a node that has moved is still tried, and never answers. */
  nodeDown(nodeId: string, address: string): void {
    if (!this.#running) return;
    const members = this.#core.knownMembers().filter((member) => member.nodeId === nodeId);
    if (members.length > 0 && members.every((member) => member.address !== address)) return;
    this.#core.nodeDown(nodeId);
    void this.#flush();
  }

  /** Answers messages of the ring. Undefined for one whose virtual node is not here. */
  handle(requests: readonly ChordRequest[]): (ChordReply | undefined)[] {
    const replies = requests.map((request) => {
      if (!this.#running) return undefined;
      this.#components.pool.heardFrom(request.sender.address);
      return this.#core.handle(request);
    });
    void this.#flush();
    return replies;
  }

  /**
   * The owners for a put. If the ring has just lost so many nodes that a majority of the owners may
   * be missing, this waits up to RING_SETTLE_MS: two rings may be merging, or stalled nodes may
   * come back. Otherwise a node that is cut off would take itself for the only owner. Throws
   * BlockRequestError UNAVAILABLE.
   */
  async settledOwners(key: Position, count: number): Promise<DoneAnswer> {
    const { timers } = this.#components;
    const deadline = timers.nowMs() + RING_SETTLE_MS;
    for (;;) {
      const answer = await this.lookup(key, count);
      const isMajorityOf = (nodes: number): boolean => answer.owners.length > nodes / 2;
      // Counting the nodes passes all successor lists, so an ordinary put does not.
      if (isMajorityOf(count) || isMajorityOf(this.#recentNodes())) return answer;
      if (timers.nowMs() >= deadline) return answer;
      await timers.sleep(RING_TICK_MS);
    }
  }

  /** The owners of a key. Asks other nodes if necessary. Throws BlockRequestError UNAVAILABLE. */
  async lookup(key: Position, count: number): Promise<DoneAnswer> {
    let answer = this.#isOutside ? await this.#askAny(key, count) : this.#core.owners(key, count);
    for (let hops = 0; !answer.done; hops++) {
      if (hops >= RING_LOOKUP_HOPS_MAX) {
        throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'ring lookup takes too many hops');
      }
      answer = await this.#ask(answer.nextHop, key, count);
    }
    return answer;
  }

  /**
   * The first step of a lookup from outside the ring. The node that answered last is asked first.
   */
  async #askAny(key: Position, count: number): Promise<OwnersAnswer> {
    const addresses = this.#addresses();
    for (let left = addresses.length; left > 0; left--, this.#nextContact++) {
      const address = addresses[this.#nextContact % addresses.length]!;
      const answer = await this.#ask({ address, nodeId: address }, key, count).catch(() => undefined);
      if (answer !== undefined) return answer;
    }
    throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, 'no node of the ring answers');
  }

  async #ask(
    member: Pick<Member, 'address' | 'nodeId'>,
    key: Position,
    count: number,
  ): Promise<OwnersAnswer> {
    const body = { $case: 'findOwners', value: { key: fromHex(key), count } } as const;
    try {
      const reply = await this.#components.pool.call(member.address, body, {
        promptMs: RING_CALL_TIMEOUT_MS,
      });
      if (reply.$case === 'owners') {
        const { done, owners, nextHop, rangeStart, rangeEnd } = reply.value;
        if (!done && nextHop !== undefined) return { done: false, nextHop: memberFromWire(nextHop) };
        if (done && owners.length > 0) {
          return {
            done: true,
            owners: owners.map(memberFromWire),
            rangeStart: positionFromWire(rangeStart),
            rangeEnd: positionFromWire(rangeEnd),
          };
        }
      }
    } catch (error) {
      this.#components.logger.debug({ err: error, address: member.address }, 'ring lookup failed');
    }
    throw new BlockRequestError(BlockErrorCode.UNAVAILABLE, `${member.nodeId} did not answer a ring lookup`);
  }

  /** The nodes that have dropped out of the ring in the last RING_RECENT_MS, and are not back. */
  lostNodes(): string[] {
    this.#expireLost();
    return [...this.#lost.keys()];
  }

  /** Number of nodes that take blocks and were in the ring in the last RING_RECENT_MS. */
  #recentNodes(): number {
    this.#expireLost();
    const known = this.#core.knownMembers().map((m) => m.nodeId);
    const recent = new Set([...known, ...this.#present, ...this.#lost.keys()]);
    return [...recent].filter((nodeId) => this.#core.placement.takesBlocks(nodeId)).length;
  }

  #expireLost(): void {
    const now = this.#components.timers.nowMs();
    for (const [nodeId, lostAtMs] of this.#lost) {
      if (now - lostAtMs > RING_RECENT_MS) this.#lost.delete(nodeId);
    }
  }

  /** True if this process has just stalled. A missing answer then says nothing about a node. */
  #hasStalled(): boolean {
    this.#noteStall();
    return this.#components.timers.nowMs() - this.#stalledAtMs < RING_CALL_TIMEOUT_MS;
  }

  /** A late tick means that this process has stalled. */
  #noteStall(): void {
    const now = this.#components.timers.nowMs();
    if (now - this.#lastTickMs > RING_STALL_MS) this.#stalledAtMs = now;
  }

  #tick(): void {
    if (!this.#running) return;
    this.#noteStall();
    this.#lastTickMs = this.#components.timers.nowMs();
    this.#timer = this.#components.timers.after(RING_TICK_MS, () => this.#tick());
    this.#ticks++;
    this.#core.tick();
    const young = this.#ticks < YOUNG_TICKS || !this.#joined;
    if (this.#ticks % (young ? CONTACT_TICKS_YOUNG : CONTACT_TICKS) === 1) this.#contact(this.#addresses());
    else if (this.#ticks % CONTACT_TICKS_AWAY === 1) this.#contact(this.#awayAddresses());
    void this.#flush();
    if (this.#core.version !== this.#seenVersion) {
      this.#seenVersion = this.#core.version;
      this.#remember();
      this.#options.onChange();
    }
    this.#checkJoined();
  }

  #addresses(): string[] {
    const { seeds, avoids } = this.#options;
    const all = new Set([
      ...seeds().filter((address) => avoids?.(address) !== true),
      ...this.#contacts.keys(),
    ]);
    all.delete(this.#options.address);
    return [...all];
  }

  /** Addresses without a member of this ring: a dead node, or the other side of a partition. */
  #awayAddresses(): string[] {
    const present = new Set(this.#core.knownMembers().map((m) => m.address));
    return this.#addresses().filter((address) => !present.has(address));
  }

  /** Looks for another part of the ring at one of these addresses, each time at the next one. */
  #contact(addresses: readonly string[]): void {
    if (addresses.length > 0) this.#core.contact(addresses[this.#nextContact++ % addresses.length]!);
  }

  #remember(): void {
    const members = this.#core.knownMembers();
    for (const { address } of members) this.#contacts.set(address, true);
    const present = new Set(members.map((m) => m.nodeId));
    const now = this.#components.timers.nowMs();
    for (const nodeId of this.#present) if (!present.has(nodeId)) this.#lost.set(nodeId, now);
    for (const nodeId of present) this.#lost.delete(nodeId);
    this.#expireLost();
    this.#present = present;
  }

  #checkJoined(): void {
    if (this.#joined) return;
    const { timers, logger } = this.#components;
    const { nodeId, address } = this.#options;
    const others = [...this.#core.machines].some((other) => other !== nodeId);
    const seeds = this.#options.seeds().some((seed) => seed !== address);
    // With incomplete successor lists, this node would name too few owners.
    if (others && this.#core.settled) this.#joined = true;
    const patienceMs = seeds || others ? RING_ALONE_AFTER_MS : RING_ALONE_WITHOUT_SEEDS_MS;
    if (!this.#joined && timers.nowMs() - this.#startedAtMs < patienceMs) return;
    this.#joined = true;
    logger.info({ nodeId, alone: !others }, 'joined the ring');
  }

  /** Never rejects. Resolves when all waiting messages of the core have an outcome. */
  async #flush(): Promise<void> {
    const byAddress = new Map<string, ChordMessage[]>();
    for (const message of this.#core.takeMessages()) {
      getOrInsert(byAddress, message.address, () => []).push(message);
    }
    const calls: Promise<void>[] = [];
    for (const [address, messages] of byAddress) {
      for (let i = 0; i < messages.length; i += RING_EXCHANGES_PER_CALL_MAX) {
        calls.push(this.#send(address, messages.slice(i, i + RING_EXCHANGES_PER_CALL_MAX)));
      }
    }
    await Promise.all(calls);
  }

  /** Never rejects. The core learns the outcome of each message. */
  async #send(address: string, messages: readonly ChordMessage[]): Promise<void> {
    const { pool, logger } = this.#components;
    const core = this.#core;
    let replies: (ChordReply | undefined)[] | undefined;
    try {
      const exchanges = messages.map(({ request }) => chordRequestToWire(request));
      const body = { $case: 'ring', value: { exchanges } } as const;
      const reply = await pool.call(address, body, { promptMs: RING_CALL_TIMEOUT_MS });
      if (reply.$case === 'ring') replies = reply.value.replies.map(chordReplyFromWire);
      // The node is stopping or belongs to another cluster, so it is no member of this ring.
      else receiversDown(core, messages);
    } catch (error) {
      logger.debug({ err: error, address, messages: messages.length }, 'ring messages failed');
      const late = error instanceof RpcError && error.code === 'deadline';
      if (!late || !this.#hasStalled()) {
        pool.giveUp(address);
        receiversDown(core, messages);
      }
    }
    const answeredBy = pool.nodeAt(address);
    messages.forEach(({ id, nodeId }, i) => {
      // Another node may have taken over the address. Its answer does not count.
      const reply = nodeId === undefined || nodeId === answeredBy ? replies?.[i] : undefined;
      if (reply !== undefined) core.reply(id, reply);
      else core.failed(id, replies === undefined ? 'unreachable' : 'member-unknown');
    });
    void this.#flush();
  }
}

function receiversDown(core: ChordNode, messages: readonly ChordMessage[]): void {
  for (const nodeId of new Set(messages.map((message) => message.nodeId))) {
    if (nodeId !== undefined) core.nodeDown(nodeId);
  }
}
