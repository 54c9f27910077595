import type { Violation } from './world.ts';

/** The options of a run: numbers with names for the command line. */
export type Options = Readonly<Record<string, number>>;
/** Counts of events in a run, by name. */
export type Counts = Record<string, number>;

export interface RunResult {
  readonly seed: number;
  readonly violation: Violation | undefined;
  readonly counts: Counts;
  /** Equal for equal seeds and options. */
  readonly digest: string;
}

/** One kind of simulation for `npm run sim`. */
export interface Simulator {
  readonly description: string;
  readonly defaults: Options;
  /** Differences from the defaults, by profile. */
  readonly profiles: Readonly<Record<string, Options>>;
  /** Profiles whose options are drawn from each seed. */
  readonly drawnProfiles?: Readonly<Record<string, (seed: number) => Options>>;
  /** The options that cause faults. A failing run is first repeated without them. */
  readonly faults: readonly string[];
  /** Then smaller sizes are tried, smallest first. */
  readonly sizes: readonly (readonly [option: string, values: readonly number[]])[];
  /** Counts for the line of totals. */
  readonly totals: readonly (readonly [label: string, count: string])[];
  run(
    seed: number,
    options: Options,
    more: { readonly onTrace?: (line: string) => void },
  ): Promise<RunResult>;
}

export const profileNames = ({ profiles, drawnProfiles }: Simulator): string[] =>
  Object.keys({ ...profiles, ...drawnProfiles });

/** Parses `name=value`. Throws RangeError with a message for the user. */
export function parseSetting(defaults: Options, text: string): Options {
  const [name = '', value = ''] = text.split('=');
  if (!Object.hasOwn(defaults, name)) {
    throw new RangeError(`there is no option ${name}; there are: ${Object.keys(defaults).join(', ')}`);
  }
  const number = Number(value);
  if (value.trim() === '' || !Number.isFinite(number) || number < 0) {
    throw new RangeError(`${name} must be a number of at least 0, not ${value === '' ? 'nothing' : value}`);
  }
  return { [name]: number };
}

export function addCounts(total: Counts, counts: Counts): void {
  for (const [name, count] of Object.entries(counts)) total[name] = (total[name] ?? 0) + count;
}
