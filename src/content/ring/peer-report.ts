import { PEERS_REPORTED_MAX } from '../../core/rules/health.ts';
import type { PeerHealth } from '../../gen/ringfs/v1/health.ts';
import type { BlockNodeState } from '../../gen/ringfs/v1/meta.ts';
import type { PeerFigures } from './peer-delays.ts';

/** A report has the peers of this time. */
export const PEER_REPORT_SPAN_MS = 10_000;

export interface SeenPeers {
  /** The figures of each kind of transfer. */
  readonly kinds: readonly (readonly PeerFigures[])[];
  /** Addresses to which no connection can be opened. */
  readonly unreachable: readonly string[];
  /** Undefined: the peer is left out. */
  readonly idAt: (address: string) => string | undefined;
}

export const idsByAddress = (nodes: readonly BlockNodeState[]): ReadonlyMap<string, string> =>
  new Map(nodes.flatMap(({ info }) => (info === undefined ? [] : [[info.address, info.id] as const])));

/**
 * What the leader is told of the block nodes. It compares the delays within one report, so these
 * are all of one kind: a kind in which a peer is slow, or else the one that has the most peers.
 */
export function peerReport({ kinds, unreachable, idAt }: SeenPeers): PeerHealth[] {
  const [longest = []] = [...kinds].sort((a, b) => b.length - a.length);
  const compared = kinds.find((kind) => kind.some(({ isSlow }) => isSlow)) ?? longest;
  const figures = new Map(compared.map((peer) => [peer.address, peer]));
  const failures = new Map(unreachable.map((address) => [address, 0]));
  for (const peer of kinds.flat()) {
    failures.set(peer.address, (failures.get(peer.address) ?? 0) + peer.failures);
  }
  const peers = [...failures].flatMap(([address, count]): PeerHealth[] => {
    const id = idAt(address);
    if (id === undefined) return [];
    const { delayMs, samples = 0 } = figures.get(address) ?? {};
    return [
      {
        id,
        delayMs: delayMs === undefined ? undefined : Math.ceil(delayMs),
        samples,
        failures: count,
        unreachable: unreachable.includes(address),
        losesFullFrames: false,
      },
    ];
  });
  return peers.length <= PEERS_REPORTED_MAX ? peers : worstAndTypical(peers);
}

/** A quarter are the worst peers. The rest lie around the median, so that it stays what it is. */
function worstAndTypical(peers: PeerHealth[]): PeerHealth[] {
  peers.sort(
    (a, b) =>
      Number(b.unreachable) - Number(a.unreachable) ||
      b.failures - a.failures ||
      (b.delayMs ?? 0) - (a.delayMs ?? 0),
  );
  const worst = peers.splice(0, PEERS_REPORTED_MAX / 4);
  const typical = PEERS_REPORTED_MAX - worst.length;
  const from = Math.floor((peers.length - typical) / 2);
  return [...worst, ...peers.slice(from, from + typical)];
}
