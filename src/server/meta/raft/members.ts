import { isAddress } from '../../../base/address.ts';
import type { ServerId } from '../../../base/ids.ts';
import { isFromLeader } from '../../../core/raft/messages.ts';
import type { MetaMember } from '../../../gen/ringfs/v1/meta.ts';
import { type RaftConfState, type RaftMessage, RaftMessageType } from '../../../gen/ringfs/v1/raft.ts';
import type { RaftTransport } from '../../../ports/raft-transport.ts';
import { RAFT_STRANGER_TICKS_MAX, RAFT_STRANGERS_MAX } from '../limits.ts';
import { isUsable, PeerRoute } from './peer-route.ts';

/** A server that has moved tells all members once a second, until the configuration says so. */
const GREETING_INTERVAL_TICKS = 20;

const { PRE_VOTE, VOTE, HEARTBEAT, PRE_VOTE_RESPONSE, VOTE_RESPONSE, HEARTBEAT_RESPONSE } = RaftMessageType;
const REQUESTS: ReadonlySet<RaftMessageType> = new Set([PRE_VOTE, VOTE, HEARTBEAT]);
const ANSWERS: ReadonlySet<RaftMessageType> = new Set([PRE_VOTE_RESPONSE, VOTE_RESPONSE, HEARTBEAT_RESPONSE]);

export interface MemberAddress {
  readonly id: ServerId;
  readonly address: string;
}

export interface MembersOptions {
  readonly id: ServerId;
  /** The address that this server names as its own. */
  readonly address?: string | undefined;
  /** Addresses from the options of this process. They are tried first. */
  readonly members: readonly MemberAddress[];
}

/** The members of the metadata cluster and their addresses. It follows a member that moves. */
export class Members {
  readonly #self: ServerId;
  readonly #own: string | undefined;
  readonly #transport: RaftTransport;
  readonly #given: ReadonlyMap<string, string>;
  /** All members except this one. */
  readonly #routes = new Map<ServerId, PeerRoute>();
  /**
   * Strangers: connected servers that are not in the configuration known here. `ticks` counts since
   * their last message.
   */
  readonly #strangers = new Map<ServerId, { readonly address: string; ticks: number }>();
  #ownRecorded: string | undefined;
  /**
   * The own address is meant for others. Without --peers it may be only the address that the server
   * listens on, so a message must have come by it first.
   */
  #ownProved: boolean;
  #members: readonly MetaMember[] = [];
  #ticks = 0;

  constructor(transport: RaftTransport, { id, address, members }: MembersOptions) {
    this.#self = id;
    this.#transport = transport;
    this.#given = new Map(members.map((member) => [member.id, member.address]));
    this.#own = isUsable(address) ? address : undefined;
    this.#ownProved = this.#given.has(id);
  }

  address(id: ServerId): string | undefined {
    if (id !== this.#self) return this.#routes.get(id)?.best ?? this.#given.get(id);
    return (this.#ownProved ? this.#own : undefined) ?? this.#given.get(id) ?? this.#ownRecorded;
  }

  isMember(id: string): boolean {
    return this.#members.some((member) => member.id === id);
  }

  list(): readonly MetaMember[] {
    return this.#members;
  }

  /** A member that works at another address than the configuration has. */
  moved(): MemberAddress | undefined {
    if (this.#ownProved && this.#own !== undefined && this.#hasMoved()) {
      return { id: this.#self, address: this.#own };
    }
    for (const [id, { moved }] of this.#routes) if (moved !== undefined) return { id, address: moved };
    return undefined;
  }

  /** The address of this server in the configuration, if it has another now and is not alone. */
  formerAddress(): string | undefined {
    return this.#hasMoved() && this.#routes.size > 0 ? this.#ownRecorded : undefined;
  }

  /** The members that this replica does not reach. */
  lost(): MemberAddress[] {
    return [...this.#routes].flatMap(([id, { isLost }]) =>
      isLost ? [{ id, address: this.#shown(id) }] : [],
    );
  }

  /** After a move, even an open connection may lead to another server than the member. */
  needsSearch(): boolean {
    return this.formerAddress() !== undefined || this.lost().length > 0;
  }

  /** The addresses at which other members may be. */
  candidates(): string[] {
    return [...this.#routes.values()].flatMap(({ inUse, announced }) => [inUse, announced].filter(isUsable));
  }

  inUse(id: ServerId): string | undefined {
    return this.#routes.get(id)?.inUse;
  }

  /** The server `id` has answered at `address`. Returns whether it is another member. */
  found(id: ServerId, address: string): boolean {
    const route = this.#routes.get(id);
    route?.find(address);
    return route !== undefined;
  }

  #hasMoved(): boolean {
    return this.#own !== undefined && this.#ownRecorded !== undefined && this.#own !== this.#ownRecorded;
  }

  /**
   * Describes a member without a valid address, and how to remove it. Undefined if there is none.
   */
  alarm(): string | undefined {
    const lost = this.#members.find(({ address }) => address !== '' && !isAddress(address));
    if (lost === undefined) return undefined;
    const { id, address } = lost;
    return `member ${id} cannot be reached, since '${address}' is not an address: ringfs cluster remove ${id}`;
  }

  /**
   * A server that names `address` as its own has sent an envelope to `reachedAt`.
   *
   * Connects to it even if it is not a known member. Two cases need this. This replica may have
   * missed the addition of a server that leads now, and learns of it only from the messages after
   * its answer. A joining replica knows no members at all.
   */
  meet(id: ServerId, address: string, reachedAt?: string): void {
    if (reachedAt !== undefined && reachedAt === this.#own) this.#ownProved = true;
    const route = this.#routes.get(id);
    if (route !== undefined) {
      route.announce(address);
      return;
    }
    const room = this.#strangers.has(id) || this.#strangers.size < RAFT_STRANGERS_MAX;
    if (id === this.#self || !isAddress(address) || !room) return;
    this.#transport.setPeer(id, address);
    this.#strangers.set(id, { address, ticks: 0 });
  }

  onSend({ type, to }: RaftMessage): void {
    if (REQUESTS.has(type)) this.#routes.get(to as ServerId)?.onRequest();
  }

  onReceive({ type, from }: RaftMessage): void {
    if (ANSWERS.has(type)) this.#routes.get(from as ServerId)?.onAnswer();
    else if (isFromLeader(type)) this.#routes.get(from as ServerId)?.onLead();
  }

  tick(): void {
    // Removed servers are strangers that fall silent.
    for (const [id, stranger] of this.#strangers) {
      if (stranger.ticks++ < RAFT_STRANGER_TICKS_MAX) continue;
      this.#strangers.delete(id);
      this.#transport.removePeer(id);
    }
    const greets = this.#ticks++ % GREETING_INTERVAL_TICKS === 0;
    for (const [id, route] of this.#routes) {
      route.tick(this.#transport.isConnected(id) && !this.#isTaken(route));
      this.#connect(id, route);
      if (greets && (this.#hasMoved() || route.isFound)) this.#transport.greet(id);
    }
    if (this.#members.every(({ id, address }) => address === this.#shown(id))) return;
    this.#members = this.#members.map((member) => ({ ...member, address: this.#shown(member.id) }));
  }

  /** Another server is at the address in use, as when two servers have swapped theirs. */
  #isTaken({ inUse, announced }: PeerRoute): boolean {
    if (inUse === announced) return false;
    return inUse === this.#own || [...this.#routes.values()].some((other) => other.announced === inUse);
  }

  #shown(id: string): string {
    return this.address(id as ServerId) ?? '';
  }

  #connect(id: ServerId, { inUse }: PeerRoute): void {
    if (inUse !== undefined && isAddress(inUse)) this.#transport.setPeer(id, inUse);
  }

  /**
   * Connects to all members in `confState`. Disconnects all other servers until they send a message
   * again.
   */
  update(confState: RaftConfState): void {
    const voters = new Set([...confState.voters, ...confState.votersOutgoing]);
    const all = [...new Set([...voters, ...confState.learners, ...confState.learnersNext])] as ServerId[];
    const recorded = new Map(confState.addresses.map(({ id, address }) => [id, address]));
    this.#ownRecorded = recorded.get(this.#self);
    for (const id of [...this.#routes.keys(), ...this.#strangers.keys()]) {
      if (all.includes(id)) continue;
      this.#routes.delete(id);
      this.#transport.removePeer(id);
    }
    for (const id of all.filter((each) => each !== this.#self)) {
      const route = this.#routes.get(id) ?? this.#newRoute(id, recorded.get(id));
      route.recorded = recorded.get(id);
      this.#routes.set(id, route);
      this.#connect(id, route);
    }
    this.#strangers.clear();
    this.#members = all.sort().map((id) => ({ id, address: this.#shown(id), voter: voters.has(id) }));
  }

  /** A member that was added while this replica ran is newer than --peers. */
  #newRoute(id: ServerId, recorded: string | undefined): PeerRoute {
    const route = new PeerRoute((this.#ticks > 0 ? recorded : undefined) ?? this.#given.get(id));
    const stranger = this.#strangers.get(id);
    if (stranger !== undefined) route.announce(stranger.address);
    return route;
  }
}
