import type { Random } from '../../../src/base/random.ts';
import { pick } from '../harness/pick.ts';
import { Violation } from '../harness/world.ts';
import type { Breakable } from './faults.ts';
import type { GrayWires } from './gray-wires.ts';
import type { SimServer } from './server.ts';

const KINDS = ['hungDisks', 'slowDisks', 'readOnlyDisks', 'blackHoles', 'sharedFaults'] as const;
type Kind = (typeof KINDS)[number];

const LOOK_MS = 100;
const FAULT_MS = 17_000;
/** A sound server leads and serves this long after the fault began. */
const HAND_OVER_MS: Readonly<Partial<Record<Kind, number>>> = {
  hungDisks: 3_500,
  blackHoles: 4_500,
  readOnlyDisks: 4_500,
  slowDisks: 15_000,
};
const NAMED_MS = 15_000;
/** Longer than the hold of the third relapse, so that the next fault meets a sound cluster. */
const RECOVERY_MS_MAX = 100_000;
const CALM_MS = 5_000;

interface Episode {
  readonly kind: Kind;
  /** Undefined if all servers have the fault. */
  readonly victim: SimServer | undefined;
  readonly sinceMs: number;
  /** The term of the leader at its start. */
  readonly term: number;
  isOver: boolean;
}

/**
 * Breaks one machine by half at a time, or all of them alike. With `judgesHealth`, it checks what
 * the cluster does about that.
 */
export class GrayFaults {
  readonly #target: Breakable;
  readonly #wires: GrayWires;
  readonly #random: Random;
  #episode: Episode | undefined;

  constructor(target: Breakable, wires: GrayWires) {
    this.#target = target;
    this.#wires = wires;
    this.#random = target.world.random('gray faults');
  }

  start(): void {
    this.#after(2_000, () => this.#begin());
    if (this.#target.world.options.judgesHealth > 0) this.#look();
  }

  #after(ms: number, action: () => void): void {
    const { world } = this.#target;
    world.queue.after(ms, () => {
      if (!world.healing) action();
    });
  }

  #begin(): void {
    const { world } = this.#target;
    const [random, servers, leader] = [this.#random, this.#target.servers(), this.#target.leader()];
    const kinds = KINDS.filter((kind) => world.options[kind] > 0);
    if (kinds.length === 0) return;
    const kind = pick(random, kinds);
    const one = leader !== undefined && random.below(3) > 0 ? leader : pick(random, servers);
    const victim = kind === 'sharedFaults' ? undefined : one;
    const term = leader?.replica?.status().term ?? 0;
    const episode = { kind, victim, sinceMs: world.nowMs, term, isOver: false };
    this.#episode = episode;
    world.trace(`${kind} at ${victim?.id ?? 'all servers'}`);
    world.counts.grayFaults += 1;
    const faultMs = world.options.judgesHealth > 0 ? FAULT_MS : 500 + random.below(6_000);
    if (victim === undefined) this.#strikeAll(servers, faultMs);
    else this.#strike(kind, victim, faultMs);
    this.#after(faultMs, () => {
      episode.isOver = true;
      this.#wires.mend();
      for (const { disk } of servers) Object.assign(disk, { slowerMs: 0, readOnly: false });
      this.#awaitRecovery(world.nowMs);
    });
  }

  #strike(kind: Kind, { disk, address }: SimServer, faultMs: number): void {
    const random = this.#random;
    if (kind === 'hungDisks') disk.stalledUntilMs = this.#target.world.nowMs + faultMs;
    else if (kind === 'slowDisks') disk.slowerMs = 300 + random.below(1_000);
    else if (kind === 'readOnlyDisks') disk.readOnly = true;
    else this.#wires.openHoles([address], pick(random, [200, 1_400]));
  }

  /** Load, a stall of shared storage, or a switch with a small MTU. No server is to blame. */
  #strikeAll(servers: readonly SimServer[], faultMs: number): void {
    const [random, { nowMs }] = [this.#random, this.#target.world];
    const [way, slowerMs, stallMs] = [random.below(3), 300 + random.below(1_500), 2_300 + random.below(700)];
    if (way === 0) {
      this.#wires.openHoles(
        servers.map(({ address }) => address),
        1_400,
      );
    }
    for (const { disk } of servers) {
      if (way === 1) disk.slowerMs = slowerMs * (0.7 + 0.6 * random.next());
      // The disks come back one after the other.
      if (way === 2) disk.stalledUntilMs = nowMs + Math.min(faultMs, stallMs + random.below(1_400));
    }
  }

  #awaitRecovery(sinceMs: number): void {
    const { world } = this.#target;
    const findings = this.#target.leader()?.monitor?.findings()?.findings;
    const isCalm =
      findings?.length === 0 && this.#target.servers().every(({ replica }) => replica !== undefined);
    if (world.options.judgesHealth === 0) this.#after(this.#random.below(3_000), () => this.#begin());
    else if (isCalm) this.#after(CALM_MS, () => this.#begin());
    else if (world.nowMs - sinceMs < RECOVERY_MS_MAX) this.#after(500, () => this.#awaitRecovery(sinceMs));
    else world.fail(new Violation('recovery', `faults outlast their cause: ${JSON.stringify(findings)}`));
  }

  #look(): void {
    this.#after(LOOK_MS, () => this.#look());
    const violation = this.#episode && this.#judge(this.#episode);
    if (violation !== undefined) this.#target.world.fail(violation);
  }

  #judge({ kind, victim, sinceMs, term, isOver }: Episode): Violation | undefined {
    const leader = this.#target.leader();
    const findings = leader?.monitor?.findings()?.findings ?? [];
    if (victim === undefined && leader !== undefined && leader.replica?.status().term !== term) {
      return new Violation('needless-hand-over', `${leader.id} has got the lead`);
    }
    const wrong = findings.find(({ server }) => server !== victim?.id);
    if (wrong !== undefined) return new Violation('false-alarm', `during ${kind}: ${JSON.stringify(wrong)}`);
    if (victim === undefined) return undefined;
    const ageMs = this.#target.world.nowMs - sinceMs;
    if (isOver) return undefined;
    if (ageMs >= (HAND_OVER_MS[kind] ?? 0) && (leader === undefined || victim.replica?.isLeader() === true)) {
      return new Violation('hand-over', `${leader?.id ?? 'no server'} leads after ${ageMs} ms of ${kind}`);
    }
    // The process of a read-only disk ends here, so it is simply down.
    const isUnnamed = ageMs >= NAMED_MS && findings.length === 0 && kind !== 'readOnlyDisks';
    return isUnnamed ? new Violation('named', `no finding names ${victim.id} for ${kind}`) : undefined;
  }
}
