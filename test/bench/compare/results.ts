/** What a run measures. `docs/reference/benchmarks.json` holds one `Results`. */

export const GROUPS = ['bytes', 'latency', 'one-mount', 'two-mounts'] as const;
export type Group = (typeof GROUPS)[number];

export interface Settings {
  readonly rounds: number;
  /** Multiplies the sizes of the groups `one-mount` and `two-mounts`. */
  readonly scale: number;
  /** The size of a stream in the groups `bytes` and `latency`. */
  readonly mib: number;
}

export interface CpuMs {
  /** Both mounts. */
  readonly mounts: number;
  /** The busiest thread of the mounts. */
  readonly thread: number;
  readonly servers: number;
}

/** One case on one system in one round. A failed sample has only `error`. */
export interface Sample {
  /** Per second: MiB in the group `bytes`, else files or operations. */
  readonly rate?: number;
  readonly cpuMsPerMib?: CpuMs;
  readonly latenciesMs?: readonly number[];
  readonly error?: string;
}

export interface CaseResult {
  readonly group: Group;
  readonly name: string;
  /** By the name of the system. A system's samples end with its first failure. */
  readonly samples: Record<string, Sample[]>;
}

/** A system as the benchmark configures it, in words for the page. */
export interface Setup {
  readonly servers: string;
  /** What is on a disk when fsync returns. */
  readonly syncs: string;
  readonly encrypts: string;
  readonly checksum: string;
}

export interface MeasuredSystem extends Setup {
  readonly name: string;
  readonly version: string;
}

export interface Machine {
  readonly processor: string;
  readonly cores: number;
  readonly hasShaInstructions: boolean;
  readonly memoryGib: number;
  readonly fileSystem: string;
  readonly linux: string;
  readonly node: string;
}

/** Measured with plain TCP, before any system runs. */
export interface Link {
  readonly roundTripMs: number;
  readonly mibPerS: number;
}

export interface Results {
  readonly date: string;
  readonly settings: Settings & { readonly rttMs: number };
  readonly machine: Machine;
  readonly link: Link;
  /** RingFS is the first. */
  readonly systems: readonly MeasuredSystem[];
  /** The peers that were not installed. */
  readonly missing: readonly string[];
  readonly cases: readonly CaseResult[];
}

/** The name of a second build of RingFS, which no page shows. */
export const OTHER_BUILD = 'other build';
