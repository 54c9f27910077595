/** What a run measures. `docs/reference/benchmarks.json` holds one `Results`. */

export const GROUPS = ['bytes', 'latency', 'database', 'one-mount', 'two-mounts'] as const;
export type Group = (typeof GROUPS)[number];

export interface Settings {
  readonly rounds: number;
  /** Multiplies the sizes of the groups `one-mount` and `two-mounts`. */
  readonly scale: number;
  /** The size of a stream in the groups `bytes` and `latency`. */
  readonly mib: number;
  /** How long a timed case keeps making calls. */
  readonly seconds: number;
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
  /** For each unit of the rate. It includes idle work. */
  readonly cpuMs?: CpuMs;
  /** Bytes that the servers have written to their disks, for each byte of the program. */
  readonly diskBytes?: number;
  readonly latenciesMs?: readonly number[];
  /** A row of the interfaces has the following fields in place of those above. */
  readonly seconds?: number;
  /** `gateway` includes the mounts. All three include idle work. */
  readonly cpuS?: { readonly client: number; readonly gateway: number; readonly servers: number };
  /** Only RingFS counts them. */
  readonly commits?: number;
  readonly error?: string;
}

export interface CaseResult {
  readonly group: Group;
  readonly name: string;
  /** By the name of the system, one for each round. They end with the system's first failure. */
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

/** The measurements at one round trip, on systems that were started for them. */
export interface Pass {
  readonly rttMs: number;
  readonly link: Link;
  /** By the name of the system: the CPU time of a second without work. */
  readonly idleMs: Readonly<Record<string, CpuMs>>;
  readonly cases: readonly CaseResult[];
}

/** A row with the unit `call` has no size. */
export type Unit = 'files' | 'MiB' | 'keys' | 'call';
export type Size = 'small' | 'large';

export interface RowResult {
  readonly group: string;
  readonly name: string;
  readonly unit: Unit;
  readonly amounts: Readonly<Record<Size, number>>;
  /** By the name of the system, one for each round. A failure is the last of the large samples. */
  readonly samples: Record<string, Record<Size, Sample[]>>;
}

/** The measurements of the rows that `test/bench/interfaces` has. */
export interface InterfaceResults {
  readonly date: string;
  /** The options that decide the figures. Results that were joined have several. */
  readonly commands: readonly string[];
  readonly machine: Machine;
  readonly link: Link;
  /** The RingFS of this checkout is the first. */
  readonly systems: readonly Pick<MeasuredSystem, 'name' | 'version' | 'syncs'>[];
  /** The peers that were not installed. */
  readonly missing: readonly string[];
  readonly rows: readonly RowResult[];
}

export interface Results {
  readonly date: string;
  readonly settings: Settings;
  readonly machine: Machine;
  /** RingFS with write-behind is the first. */
  readonly systems: readonly MeasuredSystem[];
  /** The peers that were not installed. */
  readonly missing: readonly string[];
  /** The first has all cases. */
  readonly passes: readonly [Pass, ...Pass[]];
  readonly interfaces?: InterfaceResults;
}

/** What a run has saved. One with only `--rows` has no passes. */
export type Saved = Results | { readonly passes?: never; readonly interfaces?: InterfaceResults };

/** RingFS in its other mode. The tables show it, but it is no peer. */
export const SYNCHRONOUS = 'RingFS synchronous';

/** The names of further builds of RingFS begin with this. No page shows them. */
export const OTHER_BUILD = 'other build';

/** `at` counts the further builds from 0. */
export const otherBuildName = (at: number): string => (at === 0 ? OTHER_BUILD : `${OTHER_BUILD} ${at + 1}`);
