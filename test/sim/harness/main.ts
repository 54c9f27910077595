/** npm run sim -- [--seeds N] [--seed S] [--profile NAME] [--set name=value ...] */
import { availableParallelism } from 'node:os';
import { Command, CommanderError, InvalidArgumentError, Option } from 'commander';
import { systemRandom } from '../../../src/io/os/system-random.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { findProfile, type Profile, SIMULATORS } from './profiles.ts';
import { shrink } from './shrink.ts';
import {
  addCounts,
  type Counts,
  type Options,
  parseSetting,
  profileNames,
  type Simulator,
} from './simulator.ts';
import type { SimReport } from './worker.ts';
import { TIGHT_FLAGS, WorkerPool } from './worker-pool.ts';

const SEED_LIMIT = 2 ** 32;
/** A long hunt prints a line after so many seeds. */
const PROGRESS_SEEDS = 250;
const HELP_WIDTH = 100;

interface Flags {
  readonly seeds: number;
  readonly seed?: number;
  readonly profile: Profile;
  readonly set: readonly string[];
  readonly jobs: number;
  readonly trace: boolean;
  readonly shrink: boolean;
}

function wholeNumber(limit: number): (text: string) => number {
  return (text) => {
    const value = Number(text);
    if (!/^\d+$/.test(text) || value >= limit) {
      throw new InvalidArgumentError(`a whole number below ${limit} is expected.`);
    }
    return value;
  };
}

function profile(name: string): Profile {
  try {
    return findProfile(name);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

function helpOf(simulator: Simulator): string {
  const { description, defaults } = simulator;
  return `\nOf ${description}: ${profileNames(simulator).join(', ')}\n${wrapped(settings(defaults))}`;
}

const settings = (options: Options): string[] =>
  Object.entries(options).map(([option, value]) => `${option}=${value}`);

function wrapped(words: readonly string[]): string {
  const lines: string[] = [];
  for (const word of words) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > HELP_WIDTH) lines.push(`  ${word}`);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines.join('\n');
}

/** `changes` are the options of `--set`. Throws CommanderError for invalid flags. */
function parse(): { readonly flags: Flags; readonly changes: Options } {
  const command = new Command('sim')
    .description('Simulates parts of a cluster, with their network, disks and clocks, in virtual time.')
    .option('--seeds <n>', 'number of new random seeds to run', wholeNumber(1e9), 100)
    .option('--seed <s>', 'run only this seed', wholeNumber(SEED_LIMIT))
    .addOption(
      new Option('--profile <name>', 'which simulation to run, and its options; see below')
        .argParser(profile)
        .default(findProfile('mixed'), 'mixed'),
    )
    .addOption(
      new Option('--set <name=value>', 'change an option of the profile; may be repeated')
        .argParser(collect)
        .default([], 'none'),
    )
    .option('--jobs <n>', 'processes', wholeNumber(1025), availableParallelism())
    .option('--trace', 'with --seed: print every event', false)
    .option('--no-shrink', 'do not search for smaller options that also fail')
    .addHelpText(
      'after',
      `\nProfiles, and the options of the first of each kind:\n${SIMULATORS.map(helpOf).join('\n')}`,
    )
    .exitOverride();
  const flags = command.parse().opts() as Flags;
  let changes: Options = {};
  for (const text of flags.set) {
    try {
      changes = { ...changes, ...parseSetting(flags.profile.simulator.defaults, text) };
    } catch (error) {
      command.error((error as Error).message);
    }
  }
  return { flags, changes };
}

const collect = (text: string, before: readonly string[]): readonly string[] => [...before, text];

const say = (line: string): void => console.log(line);

/** The command that repeats a run. */
function commandFor(seed: number, profile: Profile, options: Options): string {
  const own = profile.options(seed);
  const changed = Object.keys(own).filter((key) => own[key] !== options[key]);
  const sets = changed.map((key) => ` --set ${key}=${options[key]}`);
  const script = TIGHT_FLAGS.length > 0 ? 'sim:tight' : 'sim';
  return `npm run ${script} -- --seed ${seed} --profile ${profile.name}${sets.join('')}`;
}

async function traced(seed: number, profile: Profile, changes: Options): Promise<boolean> {
  const options = { ...profile.options(seed), ...changes };
  say(`options\n${wrapped(settings(options))}`);
  const { violation, digest } = await profile.simulator.run(seed, options, { onTrace: say });
  say(`digest ${digest}`);
  if (violation !== undefined) say(violation.message);
  return violation === undefined;
}

class Campaign {
  readonly #pool: WorkerPool;
  readonly #timers: SystemTimers;
  readonly #flags: Flags;
  readonly #changes: Options;
  readonly #startedMs: number;
  readonly #counts: Counts = {};
  #seeds = 0;
  #failures = 0;

  constructor(timers: SystemTimers, flags: Flags, changes: Options) {
    this.#timers = timers;
    this.#pool = new WorkerPool({ timers });
    this.#flags = flags;
    this.#changes = changes;
    this.#startedMs = timers.nowMs();
  }

  /** Returns true if no seed failed. */
  async run(): Promise<boolean> {
    const { seed, seeds } = this.#flags;
    let left = seed === undefined ? seeds : 1;
    // The handler runs once, so that a second Ctrl-C ends the process at once.
    process.once('SIGINT', () => {
      left = 0;
    });
    if (left > 1) {
      process.stderr.write(
        `${left} seeds of profile ${this.#flags.profile.name}; Ctrl-C stops and prints the results\n`,
      );
    }
    const worker = async (): Promise<void> => {
      while (left > 0) {
        left -= 1;
        await this.#one(seed ?? systemRandom.below(SEED_LIMIT));
      }
    };
    const jobs = Math.max(1, Math.min(this.#flags.jobs, left));
    await Promise.all(Array.from({ length: jobs }, worker));
    this.#pool.close();
    say(this.#totals());
    return this.#failures === 0;
  }

  async #one(seed: number): Promise<void> {
    const options = { ...this.#flags.profile.options(seed), ...this.#changes };
    const report = await this.#pool.run({ seed, profile: this.#flags.profile.name, options });
    this.#seeds += 1;
    if (this.#seeds % PROGRESS_SEEDS === 0) process.stderr.write(`${this.#seeds} seeds have run\n`);
    addCounts(this.#counts, report.counts);
    if (this.#flags.seed !== undefined) say(`digest ${report.digest}`);
    if (report.check !== undefined) await this.#failed(report, options);
  }

  async #failed({ seed, check, message }: SimReport, failing: Options): Promise<void> {
    this.#failures += 1;
    say(`FAILED seed ${seed} profile ${this.#flags.profile.name}: ${message}`);
    say(`  repeat: ${commandFor(seed, this.#flags.profile, failing)}`);
    if (!this.#flags.shrink) return;
    const { name, simulator } = this.#flags.profile;
    const smallest = await shrink(simulator, failing, async (options) => {
      return (await this.#pool.run({ seed, profile: name, options })).check === check;
    });
    say(`  smallest: ${commandFor(seed, this.#flags.profile, smallest)}`);
  }

  #totals(): string {
    const counts = this.#counts;
    const wallS = (this.#timers.nowMs() - this.#startedMs) / 1_000;
    const figures: readonly (readonly [string, number])[] = [
      ['seeds', this.#seeds],
      ['failures', this.#failures],
      ...this.#flags.profile.simulator.totals.map(([label, count]) => [label, counts[count] ?? 0] as const),
      ['simulated seconds per second', Math.round((counts['simulatedMs'] ?? 0) / 1_000 / wallS)],
      ['seeds per hour', Math.round((this.#seeds / wallS) * 3_600)],
    ];
    return figures.map(([name, value]) => `${name} ${value}`).join(', ');
  }
}

async function main(): Promise<number> {
  let parsed: ReturnType<typeof parse>;
  try {
    parsed = parse();
  } catch (error) {
    if (error instanceof CommanderError) return error.exitCode === 0 ? 0 : 2;
    throw error;
  }
  const { flags, changes } = parsed;
  if (flags.trace && flags.seed !== undefined) {
    return (await traced(flags.seed, flags.profile, changes)) ? 0 : 1;
  }
  // The product's timers do not keep a process alive, but its workers do.
  return (await new Campaign(new SystemTimers(), flags, changes).run()) ? 0 : 1;
}

process.exitCode = await main();
