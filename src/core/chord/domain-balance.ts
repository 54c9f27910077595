import { drawOf, type Place } from './balance.ts';
import { arcFraction } from './identifiers.ts';

/**
 * With failure domains, so many machines are considered after all domains that a range needs were
 * seen.
 */
export const DOMAIN_LOOKAHEAD = 6;
const ROUNDS = 24;
const KEPT_PART_MIN = 0.2;
/** A domain with this part of all keys has a copy of everything, whatever its size. */
const SATURATED = 0.999;
/** The fit looks at so many machines of a range at most. */
const WINDOW_MAX = 32;

interface Machine {
  readonly nodeId: string;
  readonly domain: string;
  weight: number;
  part: number;
  load: number;
}

interface Range {
  readonly arc: number;
  readonly window: readonly { readonly machine: Machine; readonly draw: number }[];
}

/**
 * `keptParts` for a ring with failure domains. A small domain may need a copy of everything, so
 * loads are evened out inside each such domain, and among the machines of all others.
 *
 * It uses only exactly rounded operations, so all nodes compute the same.
 */
export function keptPartsInDomains(
  places: readonly Place[],
  replicas: number,
  domainOf: (nodeId: string) => string,
): ReadonlyMap<string, number> {
  const sorted = [...places].sort((a, b) => (a.position < b.position ? -1 : 1));
  const byId = new Map<string, Machine>();
  const ring = sorted.map(({ nodeId }) => {
    const machine = byId.get(nodeId) ?? { nodeId, domain: domainOf(nodeId), weight: 0, part: 1, load: 0 };
    byId.set(nodeId, machine);
    machine.weight++;
    return machine;
  });
  const machines = [...byId.values()];
  if (machines.length <= replicas) return new Map();
  const domains = Math.min(replicas, new Set(machines.map(({ domain }) => domain)).size);
  const ranges = sorted.map(({ position }, at): Range => {
    const window = windowAt(ring, at, { replicas, domains, machines: Math.min(machines.length, WINDOW_MAX) });
    return {
      arc: arcFraction(sorted.at(at - 1)!.position, position),
      window: window.map((machine) => ({ machine, draw: drawOf(position, machine.nodeId) })),
    };
  });
  for (let round = 0; round < ROUNDS; round++) {
    for (const machine of machines) machine.load = 0;
    for (const range of ranges) addLoad(range, replicas);
    for (const group of groupsOf(machines)) evenOut(group);
  }
  return new Map(machines.map(({ nodeId, part }) => [nodeId, part]));
}

function windowAt(
  ring: readonly Machine[],
  at: number,
  wanted: { readonly replicas: number; readonly domains: number; readonly machines: number },
): Machine[] {
  const window: Machine[] = [];
  const domains = new Set<string>();
  for (let [next, further] = [at, DOMAIN_LOOKAHEAD]; further > 0 && window.length < wanted.machines; next++) {
    const machine = ring[next % ring.length]!;
    if (window.includes(machine)) continue;
    if (domains.size >= wanted.domains && window.length >= wanted.replicas) further--;
    window.push(machine);
    domains.add(machine.domain);
  }
  return window;
}

/** Chooses as OwnerChoice does, which would be too slow for so many rounds. */
function addLoad({ arc, window }: Range, replicas: number): void {
  const owners: Machine[] = [];
  for (let pass = 0; pass < 4 && owners.length < replicas; pass++) {
    for (const { machine, draw } of window) {
      if (owners.length === replicas || (pass % 2 === 0 && draw >= machine.part)) continue;
      if (owners.some((owner) => (pass < 2 ? owner.domain === machine.domain : owner === machine))) continue;
      owners.push(machine);
      machine.load += arc;
    }
  }
}

function groupsOf(machines: readonly Machine[]): Machine[][] {
  const loads = new Map<string, number>();
  for (const { domain, load } of machines) loads.set(domain, (loads.get(domain) ?? 0) + load);
  const saturated = [...loads.keys()].filter((domain) => loads.get(domain)! >= SATURATED);
  return [
    ...saturated.map((domain) => machines.filter((machine) => machine.domain === domain)),
    machines.filter(({ domain }) => !saturated.includes(domain)),
  ];
}

function evenOut(group: readonly Machine[]): void {
  const mean =
    group.reduce((sum, { load }) => sum + load, 0) / group.reduce((sum, { weight }) => sum + weight, 0);
  for (const machine of group) {
    if (machine.load > 0) machine.part *= Math.sqrt((mean * machine.weight) / machine.load);
  }
  const most = Math.max(...group.map(({ part }) => part));
  for (const machine of group) machine.part = Math.max(KEPT_PART_MIN, machine.part / most);
}
