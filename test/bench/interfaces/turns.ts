/** Runs each row on its systems in turn, at both sizes. */
import type { RowResult, Sample, Size } from '../compare/results.ts';
import type { Worker } from '../compare/worker.ts';
import { amountsOf, type RowPlan } from './plan.ts';
import type { Row, Turn } from './row.ts';

/** A running system, as a row sees it. */
export interface Contestant extends Pick<Turn, 'kind' | 'system' | 'folder' | 'asGateway'> {
  readonly name: string;
  /** The UTS namespaces of its processes. */
  readonly sides: { readonly mounts: string; readonly gateways: string; readonly servers: string };
  /** Set if the system has not started. Its rows fail with this reason. */
  readonly broken?: string;
}

export interface RowJob extends Omit<Contestant, 'name'> {
  /** The name of the row. */
  readonly name: string;
  /** Begins the names of the sets, so each step has new files with new content. */
  readonly step: string;
  readonly amount: number;
  readonly seed: number;
  /** The folder of the local sets that all systems share. */
  readonly sources: string;
}

interface Surroundings {
  readonly worker: Pick<Worker<RowJob>, 'run'>;
  readonly sources: string;
  /** Multiplies the time after which a row fails. */
  readonly patience: number;
  /** Gets a line after each sample. */
  readonly report: (line: string) => void;
}

/** The warm-up is not recorded. */
interface Step {
  readonly name: string;
  readonly size: Size | 'warm-up';
}

/** The warm-up has so many times the small amount. */
const WARM_UP_FACTOR = 2;

/** A row without a gateway or a mount starts new processes in each turn, which no warm-up helps. */
function takesStep({ isCold, uses = [] }: Row, step: Step): boolean {
  if (isCold) return step.name === 'large-1';
  return step.size !== 'warm-up' || uses.length > 0;
}

export class Turns {
  readonly results: RowResult[] = [];
  readonly #plan: RowPlan;
  readonly #worker: Pick<Worker<RowJob>, 'run'>;
  readonly #sources: string;
  readonly #limitS: number;
  readonly #report: (line: string) => void;

  constructor(plan: RowPlan, { worker, sources, patience, report }: Surroundings) {
    this.#report = report;
    this.#plan = plan;
    this.#worker = worker;
    this.#sources = sources;
    // About five times what the slowest row takes on two slow cores.
    this.#limitS = patience * (90 + plan.files / 20 + plan.mib / 2);
  }

  async run(
    group: string,
    rows: readonly Row[],
    contestantsOf: (row: Row) => readonly Contestant[],
  ): Promise<void> {
    const steps: Step[] = [{ name: 'warm-up', size: 'warm-up' }];
    for (let round = 1; round <= this.#plan.rounds; round++) {
      steps.push({ name: `small-${round}`, size: 'small' }, { name: `large-${round}`, size: 'large' });
    }
    for (const [at, step] of steps.entries()) {
      for (const row of rows.filter((each) => takesStep(each, step))) {
        const all = contestantsOf(row);
        const result = this.#resultOf(group, row, all);
        const first = (at + rows.indexOf(row)) % all.length;
        for (const contestant of [...all.slice(first), ...all.slice(0, first)]) {
          await this.#take(row, result, contestant, step);
        }
      }
    }
  }

  #resultOf(group: string, row: Row, contestants: readonly Contestant[]): RowResult {
    const known = this.results.find(({ name }) => name === row.name);
    if (known !== undefined) return known;
    const [small, large] = amountsOf(row, this.#plan);
    const samples = Object.fromEntries(contestants.map(({ name }) => [name, { small: [], large: [] }]));
    this.results.push({ group, name: row.name, unit: row.unit, amounts: { small, large }, samples });
    return this.results.at(-1)!;
  }

  /** False also if the system takes no part in that row. */
  #hasFailed(name: string, system: string): boolean {
    const { large = [] } = this.results.find((result) => result.name === name)?.samples[system] ?? {};
    return large.at(-1)?.error !== undefined;
  }

  /** A failure at any size is recorded as the last large sample. */
  async #take(row: Row, result: RowResult, contestant: Contestant, step: Step): Promise<void> {
    if (this.#hasFailed(row.name, contestant.name)) return;
    const { small, large } = result.amounts;
    const amount =
      step.size === 'warm-up' ? Math.min(large, WARM_UP_FACTOR * small) : result.amounts[step.size];
    const sample = await this.#sample(row, contestant, step, amount);
    const size = sample.error === undefined ? step.size : 'large';
    if (size !== 'warm-up') result.samples[contestant.name]![size].push(sample);
    const outcome =
      sample.error === undefined ? `${sample.seconds!.toFixed(2)} s` : `failed: ${sample.error}`;
    this.#report(`${step.name}, ${contestant.name}, ${row.name}: ${outcome}`);
  }

  async #sample(row: Row, contestant: Contestant, step: Step, amount: number): Promise<Sample> {
    const lacking = row.needs?.find((name) => this.#hasFailed(name, contestant.name));
    if (contestant.broken !== undefined) return { error: contestant.broken };
    if (lacking !== undefined) return { error: `needs '${lacking}'` };
    const job: RowJob = {
      ...contestant,
      name: row.name,
      // That peer may share a cluster with the first system.
      step: contestant.kind === 'default' ? `${step.name}-default` : step.name,
      amount,
      seed: this.#plan.seed,
      sources: this.#sources,
    };
    return this.#worker.run(job, this.#limitS);
  }
}
