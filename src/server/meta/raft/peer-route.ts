import { isAddress, isWildcard } from '../../../base/address.ts';
import { RAFT_ELECTION_TICKS } from '../limits.ts';

/** An address gets this long to work, and twice as long after each one that did not: 1 to 8 s. */
const PATIENCE_TICKS_MIN = 20;
const PATIENCE_TICKS_MAX = 160;
/** A request waits this long for its answer. A candidate asks again within this time. */
const ANSWER_TICKS = 2 * RAFT_ELECTION_TICKS;

export const isUsable = (address: string | undefined): address is string =>
  address !== undefined && isAddress(address) && !isWildcard(address);

/**
 * The address at which this replica reaches one member. Four sources can disagree, and each can be
 * the stale one: --peers, the configuration, the member's own messages, and a search. So an address
 * stays in use while it works, and the others are tried in turn while it does not.
 */
export class PeerRoute {
  #recorded: string | undefined;
  readonly #given: string | undefined;
  #announced: string | undefined;
  #found: string | undefined;
  #inUse: string | undefined;
  /** The last address that seemed to work, and the last one at which the member answered. */
  #worked: string | undefined;
  #answeredAt: string | undefined;
  #failingTicks = 0;
  /** Since any address last worked. */
  #lostTicks = 0;
  #patienceTicks = PATIENCE_TICKS_MIN;
  #awaitsTicks = 0;

  constructor(given: string | undefined) {
    this.#given = given;
  }

  /** In the configuration. */
  get recorded(): string | undefined {
    return this.#recorded;
  }

  /** An answer from before the change must not undo it. */
  set recorded(address: string | undefined) {
    if (address === this.#recorded) return;
    this.#answeredAt = undefined;
    this.#found = undefined;
    this.#recorded = address;
  }

  /** Messages go there. */
  get inUse(): string | undefined {
    this.#inUse ??= this.#given ?? this.recorded;
    return this.#inUse;
  }

  /** The address for clients and operators. It does not change while others are only tried. */
  get best(): string | undefined {
    return this.#worked ?? this.recorded ?? this.#given;
  }

  get announced(): string | undefined {
    return this.#announced;
  }

  /** The address that the member names and answers at, if the configuration has another. */
  get moved(): string | undefined {
    const address = this.#announced;
    const proved = address === this.#answeredAt && address === this.#worked;
    return proved && this.recorded !== undefined && address !== this.recorded ? address : undefined;
  }

  /** No address has worked for a while. */
  get isLost(): boolean {
    return this.#lostTicks >= PATIENCE_TICKS_MIN;
  }

  /** Only a search has led to the member, so it may not know where this replica is. */
  get isFound(): boolean {
    return this.#found !== undefined && this.#found === this.inUse && this.#found !== this.recorded;
  }

  /** The member has answered at `address`, and not at the one in use. */
  find(address: string): void {
    this.#found = address;
    this.#patienceTicks = PATIENCE_TICKS_MAX;
    this.#use(address);
  }

  /** The member names `address` as its own. News is tried at once if nothing else works. */
  announce(address: string): void {
    if (address === this.#announced || !isUsable(address)) return;
    this.#announced = address;
    this.#patienceTicks = PATIENCE_TICKS_MIN;
    if (this.#failingTicks >= PATIENCE_TICKS_MIN && address !== this.inUse) this.#use(address);
  }

  /** This replica has sent a message that the member must answer. */
  onRequest(): void {
    this.#awaitsTicks = ANSWER_TICKS;
  }

  onAnswer(): void {
    this.#awaitsTicks = 0;
    this.#answeredAt = this.inUse;
  }

  /** The member leads, so it ignores requests for its vote. */
  onLead(): void {
    this.#awaitsTicks = 0;
  }

  /** `connected`: a stream to the address in use is open, and no other server claims it. */
  tick(connected: boolean): void {
    const awaits = this.#awaitsTicks > 0;
    if (awaits) this.#awaitsTicks--;
    if (connected && !awaits) {
      this.#worked = this.inUse;
      this.#lostTicks = 0;
      this.#failingTicks = 0;
      this.#patienceTicks = PATIENCE_TICKS_MIN;
      return;
    }
    this.#lostTicks++;
    if (++this.#failingTicks < this.#patienceTicks) return;
    const all = [...new Set([this.#announced, this.#found, this.recorded, this.#given].filter(isUsable))];
    const next = all[(all.indexOf(this.inUse ?? '') + 1) % all.length];
    if (next === undefined || next === this.inUse) return;
    this.#patienceTicks = Math.min(2 * this.#patienceTicks, PATIENCE_TICKS_MAX);
    this.#use(next);
  }

  #use(address: string): void {
    this.#inUse = address;
    this.#failingTicks = 0;
  }
}
