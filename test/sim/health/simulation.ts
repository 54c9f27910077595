/**
 * The pure model of health among made-up servers, block nodes and clients. The simulation knows
 * which parts are really broken, and compares the model's decisions with that.
 */
import type { Random } from '../../../src/base/random.ts';
import { type Decision, HealthModel } from '../../../src/core/health/health-model.ts';
import { HEALTH_POLICY, type HealthPolicy } from '../../../src/core/health/policy.ts';
import { pick } from '../harness/pick.ts';
import type { RunResult, Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { AILMENTS, type Ailment, isDiskBroken, type Machine, Site } from './site.ts';

export const DEFAULTS = {
  seconds: 600,
  voters: 3,
  /** Further servers, which have only the role block. */
  nodes: 3,
  /** 0: each node is a failure domain of its own. */
  domains: 0,
  replicas: 3,
  clients: 3,
  /** Machines that may be faulty at a time. With one, each fault must be found and handled. */
  faultyMax: 1,
  /** Rates per second. */
  ailments: 0.05,
  /** A disk fails and works by turns, for minutes. */
  flickers: 0.004,
  deaths: 0.005,
  loads: 0.01,
  elections: 0.005,
  /** Clients that report nonsense. */
  liars: 1,
};
export type HealthOptions = Readonly<typeof DEFAULTS>;

const STEP_MS = 500;
const FOUND_MS_MAX = 15_000;
/** A witness is not believed for 12 s after an election or a restart. */
const SETTLE_MS = 15_000;
const HOLD_MS_MIN = 10_000;
const HOLD_MS_MAX = 320_000;
/** With holds of 10, 20, 40, 80 and 160 s, a node cannot leave more often in five minutes. */
const LEAVES_MAX = 5;
const FLAP_WINDOW_MS = 300_000;
const REPAIR_MS = 40_000;

class HealthRun {
  readonly counts = { faults: 0, leaves: 0, kept: 0, handOvers: 0, loads: 0, simulatedMs: 0 };
  readonly #world: World;
  readonly #options: HealthOptions;
  readonly #random: Random;
  readonly #site: Site;
  readonly #models: ReadonlyMap<string, HealthModel>;
  readonly #leavesMs = new Map<string, number[]>();
  #nowMs = 0;
  /** Since then there was no load and no election. */
  #steadyMs = 0;

  constructor(world: World, options: HealthOptions, policy: HealthPolicy) {
    this.#world = world;
    this.#options = options;
    this.#random = world.random('faults');
    this.#site = new Site(world.random('site'), options);
    this.#models = new Map(this.#site.voters.map(({ id }) => [id, new HealthModel(policy)]));
  }

  get #model(): HealthModel {
    return this.#models.get(this.#site.leader.id)!;
  }

  run(): void {
    const [site, world] = [this.#site, this.#world];
    for (
      ;
      this.#nowMs < this.#options.seconds * 1_000 && world.violation === undefined;
      this.#nowMs += STEP_MS
    ) {
      this.#breakThings();
      const decision = this.#model.step(site.observe(this.#nowMs, REPAIR_MS));
      const { out = [], slow = [] } = this.#model.verdict() ?? {};
      for (const { what, finding } of decision.events) {
        world.trace(`${this.#nowMs} ${what} ${JSON.stringify(finding)}`);
      }
      for (const machine of site.machines) this.#place(machine, out.includes(machine.id));
      if (2 * slow.length > site.machines.length) this.#fail('majority', `${slow.join()} are avoided`);
      site.suspects = decision.suspects;
      this.#checkFindings(decision);
      const findings = this.#model.findings(this.#nowMs);
      for (const [id, model] of this.#models) if (id !== site.leader.id) model.follow(findings, this.#nowMs);
      if (decision.successor !== undefined) this.#handOver(decision.successor);
    }
    this.counts.simulatedMs = this.#nowMs;
  }

  #fail(check: string, what: string): void {
    this.#world.fail(new Violation(check, `at ${this.#nowMs} ms, ${what}`));
  }

  #breakThings(): void {
    const [site, random, nowMs, options] = [this.#site, this.#random, this.#nowMs, this.#options];
    const strikes = (rate: number): boolean => random.next() < (rate * STEP_MS) / 1_000;
    const afflict = (ailment: Ailment, ms: number): void => {
      const busy = site.machines.filter((each) => nowMs < each.untilMs + SETTLE_MS || this.#isNamed(each));
      const sound = site.machines.filter((each) => !busy.includes(each));
      if (busy.length >= options.faultyMax || sound.length === 0) return;
      const machine =
        sound.includes(site.leader) && random.below(3) === 0 ? site.leader : pick(random, sound);
      if (ailment === 'dead' && machine === site.leader) return;
      Object.assign(machine, { ailment, sinceMs: nowMs, untilMs: nowMs + ms });
      this.#world.trace(`${nowMs} ${machine.id} is ${ailment} for ${ms} ms`);
      this.counts.faults++;
    };
    if (strikes(options.ailments)) afflict(pick(random, AILMENTS), 3_000 + random.below(60_000));
    if (strikes(options.flickers)) afflict('flickering', 300_000);
    if (strikes(options.deaths)) afflict('dead', 10_000 + random.below(200_000));
    if (nowMs >= site.load.untilMs + SETTLE_MS && strikes(options.loads)) {
      site.load = {
        sinceMs: nowMs,
        untilMs: nowMs + 3_000 + random.below(30_000),
        stalls: random.below(2) === 0,
      };
      this.#steadyMs = site.load.untilMs;
      this.counts.loads++;
    }
    if (strikes(options.elections)) {
      this.#elect(
        pick(
          random,
          site.voters.filter((voter) => site.ailmentOf(voter, nowMs) !== 'dead'),
        ),
      );
    }
  }

  #isNamed({ id }: Machine): boolean {
    return this.#model.findings(this.#nowMs).some(({ server }) => server === id);
  }

  #elect(leader: Machine): void {
    this.#site.leader = leader;
    this.#model.beginLead(this.#nowMs);
    this.#steadyMs = Math.max(this.#steadyMs, this.#nowMs);
  }

  #handOver(successor: string): void {
    const [site, nowMs] = [this.#site, this.#nowMs];
    const { leader, voters } = site;
    this.counts.handOvers++;
    if (nowMs > leader.untilMs + SETTLE_MS) this.#fail('false-alarm', `the sound ${leader.id} hands over`);
    const living = voters.filter((voter) => voter !== leader && site.ailmentOf(voter, nowMs) !== 'dead');
    if (2 * living.length <= voters.length) this.#fail('majority', `${leader.id} resigns without a majority`);
    const next = voters.find(({ id }) => id === successor)!;
    if (['failed', 'black-hole', 'dead'].includes(site.ailmentOf(next, nowMs) ?? '')) {
      this.#fail('successor', `${successor} is ${next.ailment}`);
    }
    this.#elect(next);
  }

  /** Follows the verdict, and checks each change. */
  #place(machine: Machine, isOut: boolean): void {
    if (isOut === machine.isOut) return;
    const [site, nowMs] = [this.#site, this.#nowMs];
    const leaves = (this.#leavesMs.get(machine.id) ?? []).filter((ms) => nowMs - ms < FLAP_WINDOW_MS);
    machine.isOut = isOut;
    if (!isOut) {
      const isEarly = nowMs - (leaves.at(-1) ?? Number.NEGATIVE_INFINITY) < HOLD_MS_MIN;
      if (isEarly) this.#fail('flapping', `${machine.id} returns at once`);
      return;
    }
    this.counts.leaves++;
    this.#leavesMs.set(machine.id, [...leaves, nowMs]);
    if (leaves.length >= LEAVES_MAX) this.#fail('flapping', `${machine.id} leaves again and again`);
    const present = site.machines.filter((each) => site.isPresent(each, nowMs));
    const copies = Math.min(this.#options.replicas, site.machines.length);
    if (2 * present.length <= copies) this.#fail('majority', `${present.length} nodes are left`);
    const absent = site.machines.filter(
      (each) => each === machine || site.awaitsRepair(each, nowMs, REPAIR_MS),
    );
    const isByDomain = this.#options.domains >= copies;
    if (new Set(absent.map(({ id, domain }) => (isByDomain ? domain : id))).size >= copies) {
      this.#fail('last-copy', `a block may have all its copies on ${absent.map(({ id }) => id).join()}`);
    }
  }

  #checkFindings({ events }: Decision): void {
    const [site, nowMs] = [this.#site, this.#nowMs];
    this.counts.kept += events.filter(({ what }) => what.startsWith('kept')).length;
    const findings = this.#model.findings(nowMs);
    for (const machine of site.machines) {
      const own = findings.filter(({ server }) => server === machine.id);
      const isNew = events.some(({ what, finding }) => what === 'begun' && finding.server === machine.id);
      if (isNew && (machine.ailment === 'dead' || nowMs > machine.untilMs + SETTLE_MS)) {
        this.#fail('false-alarm', JSON.stringify(own));
      }
      const calmMs = nowMs - Math.max(machine.untilMs, this.#steadyMs);
      if (own.length > 0 && calmMs > HOLD_MS_MAX + SETTLE_MS) this.#fail('recovery', JSON.stringify(own));
      if (this.#options.faultyMax === 1) this.#checkHandled(machine, own.length > 0);
    }
  }

  #checkHandled(machine: Machine, isNamed: boolean): void {
    const [site, nowMs] = [this.#site, this.#nowMs];
    const ailment = site.ailmentOf(machine, nowMs);
    if (ailment === undefined || ailment === 'dead' || ailment === 'flickering') return;
    if (ailment === 'slow-process' && machine === site.leader) return;
    if (nowMs - Math.max(machine.sinceMs, this.#steadyMs + SETTLE_MS) < FOUND_MS_MAX) return;
    if (!isNamed) this.#fail('named', `${machine.id} is ${ailment}`);
    if (isDiskBroken(ailment) && !machine.isOut) this.#fail('left-ring', `${machine.id} is ${ailment}`);
    if (ailment !== 'unreachable' && machine === site.leader) {
      this.#fail('hand-over', `${machine.id} is ${ailment}`);
    }
  }
}

export function runHealth(
  world: World,
  options: HealthOptions,
  policy: Partial<HealthPolicy> = {},
): RunResult {
  const run = new HealthRun(world, options, { ...HEALTH_POLICY, ...policy });
  run.run();
  return { seed: world.seed, violation: world.violation, counts: run.counts, digest: world.digest() };
}

const MANY = { faultyMax: 4, ailments: 0.15, deaths: 0.02 };
export const PROFILES = {
  health: {},
  'health-three': { nodes: 0 },
  'health-many': { ...MANY, nodes: 3 },
  'health-few': { ...MANY, nodes: 0 },
  'health-racks': { ...MANY, voters: 5, nodes: 7, domains: 4, replicas: 2 },
} satisfies Record<string, Partial<HealthOptions>>;

export const HEALTH: Simulator = {
  description: 'the model of health, among half-broken machines',
  defaults: DEFAULTS,
  profiles: PROFILES,
  faults: ['ailments', 'flickers', 'deaths', 'loads', 'elections', 'liars'],
  sizes: [['seconds', [30, 60, 120, 300]]],
  totals: [
    ['faults', 'faults'],
    ['nodes that left the ring', 'leaves'],
    ['faulty servers that were kept', 'kept'],
    ['hand-overs', 'handOvers'],
    ['times of load', 'loads'],
  ],
  run: async (seed, options, more) => runHealth(new World(seed, more), options as HealthOptions),
};
