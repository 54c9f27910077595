import type { Random } from '../../../src/base/random.ts';
import type { Observation } from '../../../src/core/health/types.ts';
import {
  type DiskHealth,
  DiskState,
  DiskUse,
  type PeerHealth,
  type ServerHealth,
} from '../../../src/gen/ringfs/v1/health.ts';

export const AILMENTS = [
  'failed',
  'hung',
  'slow-disk',
  'slow-link',
  'slow-process',
  'black-hole',
  'unreachable',
] as const;
export type Ailment = (typeof AILMENTS)[number] | 'flickering' | 'dead';

export const isDiskBroken = (ailment: Ailment | undefined): boolean =>
  ailment === 'failed' || ailment === 'hung';

export interface Machine {
  readonly id: string;
  readonly domain: string | undefined;
  /** The last one; it lasts from `sinceMs` to `untilMs`. */
  ailment: Ailment | undefined;
  sinceMs: number;
  untilMs: number;
  isOut: boolean;
  /** When it was last alive and in the ring. */
  presentMs: number;
}

type SiteOptions = Readonly<
  Record<'voters' | 'nodes' | 'domains' | 'replicas' | 'clients' | 'liars', number>
>;

const HUNG_MS = 5_000;
const FLICKER_PERIOD_MS = 14_000;
const PEER = { samples: 3, failures: 0, unreachable: false, losesFullFrames: false };

/** The true state of all machines, and the noisy reports that follow from it. */
export class Site {
  readonly machines: readonly Machine[];
  readonly voters: readonly Machine[];
  leader: Machine;
  /** All disks and links are slow meanwhile. With `stalls`, all disks stand still. */
  load = { sinceMs: 0, untilMs: 0, stalls: false };
  suspects: readonly string[] = [];
  readonly #random: Random;
  readonly #options: SiteOptions;

  constructor(random: Random, options: SiteOptions) {
    const { voters, nodes, domains } = options;
    this.#random = random;
    this.#options = options;
    this.machines = Array.from({ length: voters + nodes }, (_, i) => ({
      ...{ id: `s${i + 1}`, domain: domains > 0 ? `rack${i % domains}` : undefined },
      ...{ ailment: undefined, sinceMs: 0, untilMs: Number.NEGATIVE_INFINITY, isOut: false, presentMs: 0 },
    }));
    this.voters = this.machines.slice(0, voters);
    this.leader = this.voters[0]!;
  }

  ailmentOf({ ailment, untilMs }: Machine, nowMs: number): Ailment | undefined {
    return nowMs < untilMs ? ailment : undefined;
  }

  isPresent(machine: Machine, nowMs: number): boolean {
    return !machine.isOut && this.ailmentOf(machine, nowMs) !== 'dead';
  }

  awaitsRepair(machine: Machine, nowMs: number, repairMs: number): boolean {
    return !this.isPresent(machine, nowMs) && nowMs - machine.presentMs < repairMs;
  }

  observe(nowMs: number, repairMs: number): Observation {
    const { machines, voters, leader } = this;
    for (const machine of machines) if (this.isPresent(machine, nowMs)) machine.presentMs = nowMs;
    const living = machines.filter((machine) => this.ailmentOf(machine, nowMs) !== 'dead');
    const repairing = machines.some((machine) => this.awaitsRepair(machine, nowMs, repairMs));
    const reportOf = (machine: Machine): ServerHealth => ({
      disks: [DiskUse.BLOCKS, ...(voters.includes(machine) ? [DiskUse.METADATA] : [])].map((use) =>
        this.#disk(machine, use, nowMs),
      ),
      lagMs:
        this.ailmentOf(machine, nowMs) === 'slow-process'
          ? this.#around(900)
          : this.#around(machine === leader ? 4 : 1),
      transfers: this.#transfers(machine, living, nowMs),
      checks: voters.includes(machine) ? this.#checks(machine, living, nowMs) : [],
      ...{ repairing, mayLead: voters.includes(machine), leftRing: machine.isOut },
    });
    return {
      ...{ nowMs, leader: leader.id, replicas: this.#options.replicas, voters: voters.map(({ id }) => id) },
      followers: voters.filter((voter) => voter !== leader).map(({ id }) => id),
      servers: new Set(machines.map(({ id }) => id)),
      nodes: machines.map((machine) => ({ ...machine, alive: this.isPresent(machine, nowMs) })),
      reports: new Map(
        living.map((each) => [each.id, { health: reportOf(each), ageMs: this.#random.below(1_000) }]),
      ),
      clients: Array.from({ length: this.#options.clients }, (_, i) =>
        i < this.#options.liars ? this.#lies() : this.#transfers(undefined, living, nowMs),
      ),
    };
  }

  /** From half to twice `ms`. */
  #around(ms: number): number {
    return Math.round(ms * 2 ** (2 * this.#random.next() - 1));
  }

  #disk(machine: Machine, use: DiskUse, nowMs: number): DiskHealth {
    const { load } = this;
    const ailment = this.ailmentOf(machine, nowMs);
    const isLoaded = nowMs < load.untilMs;
    const flickers = ailment === 'flickering' && (nowMs - machine.sinceMs) % FLICKER_PERIOD_MS < 2_000;
    const waitingMs = Math.max(
      ailment === 'hung' ? nowMs - machine.sinceMs : 0,
      isLoaded && load.stalls ? nowMs - load.sinceMs - this.#random.below(1_000) : 0,
    );
    const hung = waitingMs >= HUNG_MS ? DiskState.HUNG : DiskState.WORKING;
    const state = ailment === 'failed' || flickers ? DiskState.FAILED : hung;
    const delayMs = this.#around(isLoaded || ailment === 'slow-disk' ? 700 : 5);
    return { use, path: '/data', state, error: 'EIO', delayMs, waitingMs };
  }

  #linkMs(from: Machine | undefined, to: Machine, nowMs: number): number {
    const isSlow = [from, to].some((end) => end !== undefined && this.ailmentOf(end, nowMs) === 'slow-link');
    return this.#around(isSlow || nowMs < this.load.untilMs ? 400 : 5);
  }

  #transfers(from: Machine | undefined, living: readonly Machine[], nowMs: number): PeerHealth[] {
    return living
      .filter((to) => to !== from)
      .map((to) => {
        const unreachable = from === undefined && this.ailmentOf(to, nowMs) === 'unreachable';
        return {
          ...PEER,
          id: to.id,
          unreachable,
          delayMs: unreachable ? undefined : this.#linkMs(from, to, nowMs),
        };
      });
  }

  /** A broken client finds the first server slow, and cannot reach the second. */
  #lies(): PeerHealth[] {
    return this.machines.map(({ id }, i) => ({
      ...PEER,
      id,
      delayMs: i === 0 ? 9_000 : 1,
      unreachable: i === 1,
    }));
  }

  #checks(from: Machine, living: readonly Machine[], nowMs: number): PeerHealth[] {
    const hasHole = (machine: Machine): boolean => this.ailmentOf(machine, nowMs) === 'black-hole';
    // Clients accuse a node behind a black hole, because their transfers do not end.
    const checked = living.filter(
      (to) => to !== from && (this.voters.includes(to) || this.suspects.includes(to.id) || hasHole(to)),
    );
    return checked.map((to) =>
      hasHole(from) || hasHole(to)
        ? { ...PEER, id: to.id, failures: 1, losesFullFrames: true }
        : {
            ...PEER,
            id: to.id,
            delayMs: this.suspects.length > 0 ? this.#linkMs(from, to, nowMs) : undefined,
          },
    );
  }
}
