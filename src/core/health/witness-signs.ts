import { getOrInsert } from '../../base/get-or-insert.ts';
import { BLOCK_CONNECT_TIMEOUT_MS } from '../../base/limits.ts';
import type { PeerHealth } from '../../gen/ringfs/v1/health.ts';
import { type HealthPolicy, ruleOf } from './policy.ts';
import { standsOut, typicalOf, typicalWithout } from './slow.ts';
import { type IsFault, msText, type Observation, type Sign, type Subject } from './types.ts';

/** Signs in what clients and servers say of others. One witness alone never makes a sign. */

/** A checked bandwidth is the best of several tries already. */
const CHECKS_CONFIRM_MS = 1_000;
/** The leader has bursts of work, and a hand-over costs more than going around a node. */
const LEADER_CHECKS_CONFIRM_MS = 4_000;
/** Longer than a report lasts, so one stall that all senders have seen is no fault. */
const TRANSFERS_CONFIRM_MS = 12_000;
const UNREACHABLE_CONFIRM_MS = 3_000;
/**
 * If all links begin to lose frames, some servers notice that a second after the others. So a link
 * that passes them must be known from a new report, and for two steps.
 */
const PASSING_REPORT_MS_MAX = 500;
const FRAMES_CONFIRM_MS = 200;

/** What the witnesses of one sort say of one server. */
interface Tally {
  witnesses: number;
  /** For each witness that finds it slow: its delay, and the typical one of its peers. */
  readonly accusations: { readonly ownMs: number; readonly typicalMs: number }[];
}

const slowNetwork = (server: string) =>
  ({ server, part: 'network', kind: 'slow' }) as const satisfies Subject;
const isMajority = (tally: Tally | undefined): boolean =>
  tally !== undefined && 2 * tally.accusations.length > tally.witnesses;

/** Each witness compares only its own figures, so a witness with a slow link accuses no server. */
function tallies(
  reports: readonly (readonly PeerHealth[])[],
  { reports: own }: Observation,
  policy: HealthPolicy,
  isFault: IsFault,
): Map<string, Tally> {
  const result = new Map<string, Tally>();
  for (const peers of reports) {
    const delays = new Map(
      peers.flatMap(({ id, delayMs }) => (delayMs === undefined ? [] : [[id, delayMs]])),
    );
    const typical = typicalWithout([...delays.values()]);
    for (const [id, ownMs] of delays) {
      const [typicalMs, report] = [typical(ownMs), own.get(id)];
      if (typicalMs === undefined || report === undefined) continue;
      const tally = getOrInsert(result, id, () => ({ witnesses: 0, accusations: [] }));
      tally.witnesses++;
      const rule = ruleOf(policy, Math.max(policy.slowTransferMs, policy.lagRatio * report.health.lagMs));
      if (standsOut(ownMs, typicalMs, isFault(slowNetwork(id)), rule)) {
        tally.accusations.push({ ownMs, typicalMs });
      }
    }
  }
  return result;
}

export interface Slowness {
  readonly signs: Sign[];
  /** Servers that at least one witness finds slow. The metadata servers measure them. */
  readonly accused: string[];
}

export function slownessSigns(seen: Observation, policy: HealthPolicy, isFault: IsFault): Slowness {
  const servers = [...seen.reports.values()].map(({ health }) => health);
  const checked = tallies(
    servers.map(({ checks }) => checks),
    seen,
    policy,
    isFault,
  );
  const moved = tallies(
    [...seen.clients, ...servers.map(({ transfers }) => transfers)],
    seen,
    policy,
    isFault,
  );
  const count = (tally: Tally | undefined): number => (isMajority(tally) ? tally!.accusations.length : 0);
  const accused = [...seen.reports.keys()].filter((id) => (moved.get(id)?.accusations.length ?? 0) > 0);
  accused.sort((a, b) => moved.get(b)!.accusations.length - moved.get(a)!.accusations.length);
  const signs = [...seen.reports.keys()].flatMap((server): Sign[] => {
    const [checks, transfers] = [count(checked.get(server)), count(moved.get(server))];
    if (checks + transfers < policy.witnessesMin) return [];
    const checksMs = server === seen.leader ? LEADER_CHECKS_CONFIRM_MS : CHECKS_CONFIRM_MS;
    const { accusations } = (checks > 0 ? checked : moved).get(server)!;
    const own = msText(typicalOf(accusations.map(({ ownMs }) => ownMs)) ?? 0);
    const others = msText(typicalOf(accusations.map(({ typicalMs }) => typicalMs)) ?? 0);
    return [
      {
        ...slowNetwork(server),
        detail: `256 KiB take ${own}, and ${others} at the other servers`,
        confirmMs: checks > 0 ? checksMs : TRANSFERS_CONFIRM_MS,
        barsLead: checks >= policy.witnessesMin,
      },
    ];
  });
  return { signs, accused };
}

/**
 * A link that loses full frames has two ends. The guilty end loses them on all its links, while
 * they pass between other servers.
 */
export function frameSigns({ reports }: Observation, policy: HealthPolicy): Sign[] {
  const losing = new Map<string, Set<string>>();
  const passing = new Set<string>();
  const links = [...reports].flatMap(([from, { health }]) => health.checks.map((to) => ({ from, to })));
  for (const { from, to } of links) {
    if (!to.losesFullFrames) continue;
    getOrInsert(losing, from, () => new Set()).add(to.id);
    getOrInsert(losing, to.id, () => new Set()).add(from);
  }
  let passesNow = false;
  for (const { from, to } of links) {
    if (to.failures > 0 || to.unreachable || losing.get(from)?.has(to.id) === true) continue;
    passing.add(from).add(to.id);
    passesNow ||= reports.get(from)!.ageMs <= PASSING_REPORT_MS_MAX;
  }
  if (!passesNow) return [];
  return [...losing].flatMap(([server, peers]): Sign[] => {
    if (peers.size < policy.witnessesMin || passing.has(server)) return [];
    const detail = `small messages pass to and from ${[...peers].sort().join(', ')}, and large ones do not`;
    return [
      { server, part: 'network', kind: 'full-frames', detail, confirmMs: FRAMES_CONFIRM_MS, barsLead: true },
    ];
  });
}

/** Servers that run, although most clients cannot connect to them. A lagging one is only late. */
export function reachSigns({ clients, reports }: Observation, policy: HealthPolicy): Sign[] {
  const counts = new Map<string, { tried: number; failed: number }>();
  for (const peers of clients) {
    for (const [id, unreachable] of new Map(peers.map((peer) => [peer.id, peer.unreachable]))) {
      const report = reports.get(id);
      if (report === undefined || policy.lagRatio * report.health.lagMs > BLOCK_CONNECT_TIMEOUT_MS) continue;
      const count = getOrInsert(counts, id, () => ({ tried: 0, failed: 0 }));
      count.tried++;
      if (unreachable) count.failed++;
    }
  }
  return [...counts].flatMap(([server, { tried, failed }]): Sign[] => {
    if (failed < policy.witnessesMin || 2 * failed <= tried) return [];
    const detail = `${failed} of ${tried} clients that have tried cannot connect to it`;
    const confirmMs = UNREACHABLE_CONFIRM_MS;
    return [{ server, part: 'network', kind: 'unreachable', detail, confirmMs, barsLead: false }];
  });
}

/** The typical delay of each server among the reports of clients. */
export function delaysSeenBy(clients: Observation['clients'], servers: ReadonlySet<string>): PeerHealth[] {
  const seen = new Map<string, PeerHealth[]>();
  for (const peer of clients.flat()) {
    if (servers.has(peer.id)) getOrInsert(seen, peer.id, () => []).push(peer);
  }
  return [...seen].map(([id, peers]) => {
    const sum = (of: 'samples' | 'failures'): number =>
      Math.min(
        peers.reduce((total, peer) => total + peer[of], 0),
        2 ** 32 - 1,
      );
    return {
      id,
      delayMs: typicalOf(peers.flatMap(({ delayMs }) => delayMs ?? [])),
      samples: sum('samples'),
      failures: sum('failures'),
      unreachable: peers.every(({ unreachable }) => unreachable),
      losesFullFrames: false,
    };
  });
}
