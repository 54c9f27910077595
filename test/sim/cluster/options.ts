import { HOLDER_DEFAULTS } from '../harness/holder-policies.ts';

/**
 * The options of a run. Each is a number with a name for the command line. Rates are per simulated
 * second, for the whole cluster unless stated otherwise. A fault that begins at a rate ends by
 * itself after a random time.
 */
export const DEFAULTS = {
  /** Simulated seconds with faults. Everything is repaired afterwards. */
  seconds: 10,
  servers: 3,
  clients: 3,
  /** Concurrent callers in each client. */
  fibers: 2,
  /** Mean pause between two operations of a caller. */
  thinkMs: 110,
  /** Number of independent groups of directories. */
  groups: 2,
  /** Share of operations of a client outside its own group. */
  straying: 1,
  /** Share of operations on content and locks that go to the client's newest file, or its lock. */
  owning: 0,
  /** Share of operations outside the own group that only read. */
  looking: 0,
  /** Share of the runs whose leaders follow a random policy, and not the default one. */
  foolishLeaders: 0.6,
  /** Share of commits after which a changed file or directory is delegated, without any pause. */
  eagerGrants: 0,
  /** If set, clients own one of two common files instead. This share goes to the other one. */
  trading: 0,
  /** Share of operations that are surely about names, and make no hard link. */
  naming: 0,
  /** Share of further calls on files: extended attributes, short pages, bulk reads and fsync. */
  variety: 0,
  /** If set, the cache of a client has room for about so many inodes. */
  cached: 0,
  /** If set, a client keeps so many names of a directory, and a recall has one of its files. */
  cachedNames: 0,
  /** If set, it replaces FILES_PER_UPGRADE. The files of small directories then stay lent too. */
  filesPerReclaim: 0,
  /** A lent delegation that its holder does not use for this long is recalled. 0: the default. */
  loanIdleMs: 0,
  /** The directories of each group that are used: 1 to 26. */
  directories: 2,
  /** Names in each directory. */
  names: 3,
  /** Share of operations that lock or unlock. */
  locking: 0.12,
  /** A lock is held for up to so long. */
  lockHoldMs: 300,
  /** Share of operations in nested directories, which are made, moved and removed. */
  nesting: 0,
  /** 1: an operator evicts a client that stands still for 20 s. */
  evicting: 0,
  /** Share of those that walk through the whole tree. */
  walking: 0,
  operationTimeoutMs: 3_000,
  /** Share of clients that answer changes before the cluster has them. */
  workingAhead: 0.6,
  /** Share of the clients after the first that have the key of a machine. */
  machineKeys: 0,
  ...HOLDER_DEFAULTS,
  /** If set, the leader lets clients rest that are idle for so long. */
  restAfterMs: 0,
  /** A log with more entries is compacted to `logKept`. */
  logMax: 60,
  logKept: 15,
  /** The size of each disk. 0: rows take no space, so absent members never get the backlog. */
  diskGib: 0,

  // The network.
  loss: 0.01,
  duplication: 0.01,
  delayMs: 4,
  straggling: 0.01,
  /** Share of requests that a server reads together with those behind them. */
  bunching: 0,
  /** Share of snapshot streams that break. */
  snapshotLoss: 0.1,
  streamBreaks: 0.3,
  /**
   * 1: the end of a client stream travels as its messages do, so a cut hides it. Caches are then
   * checked by their versions, and their answers stay out of the histories.
   */
  lateEnds: 0,
  /** 1: all caches are checked every few milliseconds, as they are with `lateEnds`. */
  glancing: 0,
  /** Cuts between a client and all servers. */
  clientCuts: 0.08,
  clientCutMs: 5_000,
  /** Cuts between a client and the leader, for up to `clientCutMs`. */
  leaderCuts: 0.1,
  /** Cuts of a client with pending changes, long enough for it to lose its delegations. */
  holderCuts: 0,
  /**
   * A client with pending changes, or in a replay, stands still for 11 to 45 s. Half of the time,
   * it has not got the last answers before.
   */
  holderPauses: 0,
  /** The machine of a client sleeps for up to 3 s. Its monotonic clock stands still. */
  sleeps: 0,
  clientCrashes: 0.02,
  unmounts: 0,
  /** The leader answers up to three batches with an error, as after a bug. */
  refusals: 0,
  /** Share of the calls whose caller is killed. */
  interrupts: 0,
  /** Partitions into two groups of servers. Clients reach either. */
  partitions: 0.12,
  /** Cuts in one direction between two servers. */
  oneWayCuts: 0.12,
  slowLinks: 0.1,

  // Processes and machines.
  kills: 0.12,
  powerLosses: 0.08,
  /** All servers lose power at once. */
  blackouts: 0.02,
  /** A process dies at one of the driver's failpoints. */
  failpoints: 0.12,
  /** The event loop pauses. */
  pauses: 0.12,
  /** Share of the probes that see such a pause. For the others, the whole machine is silent. */
  seenPauses: 0,
  /** Share of the probes that report a stall forever, as through a proxy that hangs. */
  stuckProbes: 0,
  /**
   * Maximum deviation of a clock's speed. Leases assume that two clocks drift apart by less than
   * 6%.
   */
  drift: 0.015,
  /** The wall clock of a machine jumps by up to a minute. */
  clockJumps: 0.1,

  // Disks.
  diskMs: 1.5,
  /** Share of the reads of the state that take as long as a commit. */
  slowReads: 0,
  /** A sync takes up to a second. */
  diskStalls: 0.1,
  diskFull: 0.05,
  /** A read of the state fails. */
  readErrors: 0.03,
  /**
   * Share of restarts that find a damaged record. The server must refuse to start. The record is
   * repaired for the next start.
   */
  damage: 0.05,

  // Half-broken machines. Each 1 adds a kind to the faults that strike one after the other.
  /** 1: the servers watch their disks and each other, and a faulty leader hands over. */
  monitored: 0,
  hungDisks: 0,
  slowDisks: 0,
  readOnlyDisks: 0,
  /** Large messages to and from one server are lost. */
  blackHoles: 0,
  /** All servers have one of these faults alike. */
  sharedFaults: 0,
  /** 1: checks who is blamed, and how soon a sound server leads. It allows no other faults. */
  judgesHealth: 0,

  // Members.
  additions: 0.06,
  removals: 0.06,
  transfers: 0.1,
};

export type SimOptions = Readonly<typeof DEFAULTS>;
export type OptionName = keyof typeof DEFAULTS;

/** The options that cause faults. A failing run is first repeated without them. */
export const FAULTS = [
  'loss',
  'duplication',
  'straggling',
  'bunching',
  'snapshotLoss',
  'streamBreaks',
  'lateEnds',
  'clientCuts',
  'leaderCuts',
  'holderCuts',
  'holderPauses',
  'sleeps',
  'clientCrashes',
  'unmounts',
  'refusals',
  'interrupts',
  'partitions',
  'oneWayCuts',
  'slowLinks',
  'kills',
  'powerLosses',
  'blackouts',
  'failpoints',
  'pauses',
  'stuckProbes',
  'drift',
  'clockJumps',
  'slowReads',
  'diskStalls',
  'diskFull',
  'readErrors',
  'damage',
  'hungDisks',
  'slowDisks',
  'readOnlyDisks',
  'blackHoles',
  'sharedFaults',
  'additions',
  'removals',
  'transfers',
] as const satisfies readonly OptionName[];

export const NO_FAULTS: Partial<SimOptions> = Object.fromEntries(FAULTS.map((name) => [name, 0]));

export type SimCounts = ReturnType<typeof noCounts>;

export function noCounts() {
  return {
    elections: 0,
    crashes: 0,
    failpoints: 0,
    pauses: 0,
    partitions: 0,
    snapshots: 0,
    compactions: 0,
    backlogReads: 0,
    memberChanges: 0,
    transfers: 0,
    refusedStarts: 0,
    fullDisks: 0,
    grayFaults: 0,
    sessionsLost: 0,
    operations: 0,
    /** Client streams relayed to the leader. */
    relayed: 0,
    unknownOutcomes: 0,
    replayed: 0,
    conflicts: 0,
    /** Answers of clients that work ahead, which died before the cluster had their changes. */
    doubts: 0,
    changesAhead: 0,
    locksAhead: 0,
    duplicates: 0,
    messagesSent: 0,
    messagesLost: 0,
    messagesDuplicated: 0,
    events: 0,
    /** Histories without a verdict after the maximum number of steps. */
    undecided: 0,
    simulatedMs: 0,
  };
}
