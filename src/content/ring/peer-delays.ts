import { backoffMs } from '../../base/backoff.ts';
import { getOrInsert } from '../../base/get-or-insert.ts';
import { isSlowBeside, SLOW_FLOOR_MS } from '../../core/health/slow.ts';
import type { Clock } from '../../ports/clock.ts';
import { type Outcome, PeerDelay } from './peer-delay.ts';

/** A comparison is repeated after this time, because it passes all peers. */
const COMPARED_MS = 50;
/** A single transfer takes this many round trips more than one in a stream of transfers. */
const ROUND_TRIPS_ALLOWED = 2;
/**
 * Pause between two probes of a peer. It doubles each time that the peer turns slow again. It stays
 * below the time for which the leader counts a report.
 */
const PROBE_PAUSE = { minMs: 1_000, maxMs: 8_000 };
/** A pause is also so many times as long as the last probe, which keeps a slow link free. */
const PROBE_PAUSE_FACTOR = 4;
/**
 * A peer turns slow by a lower bound of its delay. So many probes follow at once, for a true
 * figure.
 */
const PROMPT_PROBES = 2;
/** After this time without being slow, a peer gets the shortest pause again. */
const RELAPSE_MS = 60_000;

export interface PeerDelaysComponents {
  readonly clock: Pick<Clock, 'nowMs'>;
  /** The shortest round trip to any peer. */
  readonly roundTripMs: () => number;
  /** Whether the leader's verdict names the peer. */
  readonly isNamed?: (address: string) => boolean;
  readonly onSlow?: (address: string, delayMs: number) => void;
}

class Peer {
  readonly delay = new PeerDelay();
  isSlow = false;
  comparedMs = Number.NEGATIVE_INFINITY;
  slowUntilMs = Number.NEGATIVE_INFINITY;
  relapses = 0;
  probeAtMs = 0;
  promptProbes = 0;
}

/**
 * Measures one kind of transfer at each block node, and tells which nodes are slow beside the
 * others. If all nodes are slow, none is. docs/internals/blocks.md has the reasons.
 */
export class PeerDelays {
  readonly #c: PeerDelaysComponents;
  /** By address. The size of the cluster bounds it. */
  readonly #peers = new Map<string, Peer>();
  probes = 0;

  constructor(components: PeerDelaysComponents) {
    this.#c = components;
  }

  /**
   * A transfer of at most `bytes` begins. Call the result at its end, with the bytes that it has
   * moved. Further calls are ignored.
   */
  begin(address: string, bytes: number): (outcome: Outcome, movedBytes?: number) => void {
    const { clock } = this.#c;
    const peer = getOrInsert(this.#peers, address, () => new Peer());
    const transfer = peer.delay.begin(clock.nowMs(), bytes);
    return (outcome, movedBytes = bytes) =>
      peer.delay.end(transfer, { nowMs: clock.nowMs(), outcome, movedBytes, isOnTrial: peer.isSlow });
  }

  /** By the measurements of this process. Transfers that are under way count. */
  isSlow(address: string): boolean {
    const peer = this.#peers.get(address);
    if (peer === undefined) return false;
    const nowMs = this.#c.clock.nowMs();
    if (nowMs - peer.comparedMs >= COMPARED_MS) this.#compare(address, peer, nowMs);
    return peer.isSlow;
  }

  /** Whether other nodes should be asked first. */
  avoids(address: string): boolean {
    const hasFailed = this.#peers.get(address)?.delay.hasFailed(this.#c.clock.nowMs()) === true;
    return hasFailed || this.shouldLeave(address);
  }

  /** Whether transfers under way should move. One failure is too little: it may come from load. */
  shouldLeave(address: string): boolean {
    return this.isSlow(address) || this.#c.isNamed?.(address) === true;
  }

  bytesUnderWay(address: string): number {
    return this.#peers.get(address)?.delay.bytesUnderWay ?? 0;
  }

  bytesUnderWayAtSlowPeers(): number {
    let bytes = 0;
    for (const [address, { delay }] of this.#peers) {
      if (delay.bytesUnderWay > 0 && this.isSlow(address)) bytes += delay.bytesUnderWay;
    }
    return bytes;
  }

  /**
   * An avoided node gets no work, so only a probe shows that it has recovered. Runs `transfer` if a
   * probe is due. `transfer` must call `begin`. No operation waits for it, and its errors are
   * dropped.
   */
  probe(address: string, transfer: () => Promise<unknown>): void {
    const { clock } = this.#c;
    const peer = getOrInsert(this.#peers, address, () => new Peer());
    const startMs = clock.nowMs();
    if (startMs < peer.probeAtMs || peer.delay.isBusy) return;
    peer.probeAtMs = Number.POSITIVE_INFINITY;
    this.probes++;
    const ended = (): void => {
      const pauseMs = Math.max(
        backoffMs(PROBE_PAUSE, peer.relapses),
        PROBE_PAUSE_FACTOR * (clock.nowMs() - startMs),
      );
      peer.promptProbes = Math.max(0, peer.promptProbes - 1);
      peer.probeAtMs = clock.nowMs() + (peer.promptProbes > 0 ? 0 : Math.min(pauseMs, PROBE_PAUSE.maxMs));
    };
    transfer().then(ended, ended);
  }

  /** What is known of the peers that have had a transfer in the last `withinMs`. */
  recent(withinMs: number): PeerFigures[] {
    const nowMs = this.#c.clock.nowMs();
    const peers = [...this.#peers].filter(([, { delay }]) => delay.idleMs(nowMs) <= withinMs);
    return peers.map(([address, { delay }]) => {
      const { delayMs, samples = 0 } = delay.figure(nowMs) ?? {};
      return { address, delayMs, samples, failures: delay.failures, isSlow: this.isSlow(address) };
    });
  }

  #compare(address: string, peer: Peer, nowMs: number): void {
    const wasSlow = peer.isSlow;
    const own = peer.delay.figure(nowMs);
    peer.comparedMs = nowMs;
    peer.isSlow =
      own !== undefined &&
      (wasSlow || (own.isSure && own.delayMs >= SLOW_FLOOR_MS)) &&
      isSlowBeside(own.delayMs, this.#othersMs(peer, nowMs), wasSlow);
    if (own === undefined || !peer.isSlow) return;
    if (!wasSlow) {
      const isRelapse = nowMs - peer.slowUntilMs < RELAPSE_MS;
      peer.relapses = isRelapse ? peer.relapses + 1 : 0;
      peer.promptProbes = isRelapse ? 0 : PROMPT_PROBES;
      this.#c.onSlow?.(address, own.delayMs);
    }
    peer.slowUntilMs = nowMs;
  }

  /**
   * Before a peer is called slow, the others count with their worst figures. So a delay that has
   * just begun at all peers blames none of them.
   */
  #othersMs(judged: Peer, nowMs: number): number[] {
    const allowedMs = ROUND_TRIPS_ALLOWED * this.#c.roundTripMs();
    const delays: number[] = [];
    for (const peer of this.#peers.values()) {
      const figure = peer === judged ? undefined : peer.delay.figure(nowMs);
      if (figure !== undefined) delays.push(allowedMs + (judged.isSlow ? figure.delayMs : figure.worstMs));
    }
    return delays;
  }
}

export interface PeerFigures {
  readonly address: string;
  readonly delayMs: number | undefined;
  readonly samples: number;
  /** Since its last answer. */
  readonly failures: number;
  readonly isSlow: boolean;
}
