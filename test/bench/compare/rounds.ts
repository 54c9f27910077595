/** Runs each case on all systems in turn, so that a drift of the machine hits all alike. */
import { setTimeout as delay } from 'node:timers/promises';
import type { Plan } from './plan.ts';
import { type Sides, watchCpu } from './process-cpu.ts';
import type { CaseResult, CpuMs, Sample } from './results.ts';
import { type Job, Worker } from './worker.ts';

/** A system that cannot pass on one file in this time counts as broken. */
const PROBE_LIMIT_S = 45;
const IDLE_MS = 2_000;

export interface Target {
  readonly name: string;
  /** One directory, through two mounts. */
  readonly a: string;
  readonly b: string;
  readonly sides?: Sides;
  /** Set if the system does not work. Its remaining cases fail with this reason. */
  broken?: string;
  /** Ends the processes of a broken system, so that they disturb no other one. */
  kill?(): void;
}

export class Rounds {
  readonly results: readonly CaseResult[];
  /** The least CPU time of a second without work so far, by the name of the system. */
  readonly idleMs: Record<string, CpuMs> = {};
  readonly #plan: Plan;
  readonly #targets: readonly Target[];
  readonly #worker: Worker<Job>;
  readonly #caseLimitS: number;

  /** `patience` multiplies the time after which a case fails. */
  constructor(plan: Plan, targets: readonly Target[], scratch: string, patience = 1) {
    const { scale, mib, seconds } = plan.settings;
    this.#plan = plan;
    this.#targets = targets;
    this.#worker = new Worker(
      `${import.meta.dirname}/worker-main.js`,
      JSON.stringify(plan.settings),
      scratch,
    );
    // About five times what the slowest case takes on two slow cores.
    this.#caseLimitS = patience * (30 + 600 * scale + mib / 4 + 20 * seconds);
    this.results = plan.cases.map(({ group, name }) => ({
      group,
      name,
      samples: Object.fromEntries(targets.map((target) => [target.name, []])),
    }));
  }

  /** Removes no file, because some systems free the space later, during another system's turn. */
  async run(round: number): Promise<void> {
    const first = (round - 1) % this.#targets.length;
    const order = [...this.#targets.slice(first), ...this.#targets.slice(0, first)];
    const hasStreams = this.#plan.cases.some(({ group }) => group === 'bytes' || group === 'latency');
    for (const target of order) await this.#probe(target, `round-${round}`, hasStreams && round === 2);
    await this.#measureIdle();
    for (const { name, needs } of this.#plan.cases) {
      for (const target of order) {
        if (this.#hasFailed(name, target)) continue;
        const startMs = performance.now();
        const sample = await this.#sample(target, round, name, needs);
        this.#samples(name, target).push(sample);
        const outcome =
          sample.error === undefined
            ? `${((performance.now() - startMs) / 1000).toFixed(1)} s`
            : `failed: ${sample.error}`;
        console.error(`round ${round}, ${target.name}, ${name}: ${outcome}`);
      }
    }
  }

  stop(): void {
    this.#worker.stop();
  }

  /** Work that an earlier case has left counts too, so the quietest measurement is kept. */
  async #measureIdle(): Promise<void> {
    const watches = this.#targets.flatMap(({ name, sides }) =>
      sides ? [[name, watchCpu(sides)] as const] : [],
    );
    if (watches.length === 0) return;
    const startMs = performance.now();
    await delay(IDLE_MS);
    for (const [name, cpuMsPer] of watches) {
      const now = cpuMsPer((performance.now() - startMs) / 1000);
      const least = (part: keyof CpuMs): number => Math.min(now[part], (this.idleMs[name] ?? now)[part]);
      this.idleMs[name] = { mounts: least('mounts'), thread: least('thread'), servers: least('servers') };
    }
  }

  #samples(name: string, target: Target): Sample[] {
    return this.results.find((result) => result.name === name)!.samples[target.name]!;
  }

  #hasFailed(name: string, target: Target): boolean {
    return this.#samples(name, target).at(-1)?.error !== undefined;
  }

  async #sample(target: Target, round: number, name: string, needs: string | undefined): Promise<Sample> {
    if (target.broken !== undefined) return { error: target.broken };
    if (needs !== undefined && this.#hasFailed(needs, target)) return { error: `needs '${needs}'` };
    const sample = await this.#worker.run({ name, ...jobIn(target, `round-${round}`) }, this.#caseLimitS);
    if (sample.error !== undefined) await this.#probe(target, `probe-${Date.now()}`);
    return sample;
  }

  /** Makes the directory, or else marks the system as broken. */
  async #probe(target: Target, directory: string, warmsUp = false): Promise<void> {
    if (target.broken !== undefined) return;
    const { error } = await this.#worker.run(
      { ...jobIn(target, directory), warmsUp },
      PROBE_LIMIT_S + (warmsUp ? this.#caseLimitS : 0),
    );
    if (error === undefined) return;
    target.broken = `the system has stopped working (${error})`;
    target.kill?.();
  }
}

const jobIn = ({ a, b, sides }: Target, directory: string): Job => ({
  a: `${a}/${directory}`,
  b: `${b}/${directory}`,
  ...(sides && { sides }),
});
