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
  /** Number of independent pairs of directories. */
  groups: 2,
  /** Share of operations of a client outside its own group. */
  straying: 1,
  /** Share of operations on content and locks that go to the client's newest file, or its lock. */
  owning: 0,
  /** Share of operations outside the own group that only read. */
  looking: 0,
  /** Share of commits after which a changed file or directory is delegated, whatever the policy. */
  eagerGrants: 0,
  /** If set, clients own one of two common files instead. This share goes to the other one. */
  trading: 0,
  /** Share of operations that are surely about names, and make no hard link. */
  naming: 0,
  /** The directories of each pair that are used: 1 or 2. */
  directories: 2,
  /** Names in each directory. */
  names: 3,
  /** Share of operations that lock or unlock. */
  locking: 0.12,
  /** A lock is held for up to so long. */
  lockHoldMs: 300,
  /** Share of operations in nested directories, which are made, moved and removed. */
  nesting: 0,
  /** Share of those that walk through the whole tree. */
  walking: 0,
  operationTimeoutMs: 3_000,
  /** Share of clients that answer changes before the cluster has them. */
  workingAhead: 0.6,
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
  'additions',
  'removals',
  'transfers',
] as const satisfies readonly OptionName[];

export const NO_FAULTS: Partial<SimOptions> = Object.fromEntries(FAULTS.map((name) => [name, 0]));

const TURNS: Partial<SimOptions> = {
  ...NO_FAULTS,
  streamBreaks: 0.15,
  holderCuts: 0.03,
  clientCrashes: 0.03,
  kills: 0.05,
  transfers: 0.1,
  pauses: 0.1,
  drift: 0.015,
  slowReads: 0.1,
  groups: 1,
  workingAhead: 1,
  seconds: 3,
  thinkMs: 1,
  delayMs: 1,
  diskMs: 0.5,
  fibers: 1,
  naming: 0.97,
  names: 6,
  locking: 0.01,
};

export const PROFILES: Readonly<Record<string, Partial<SimOptions>>> = {
  mixed: {},
  crash: { ...NO_FAULTS, loss: 0.01, kills: 0.5, powerLosses: 0.4, blackouts: 0.1, failpoints: 0.8 },
  partition: {
    ...NO_FAULTS,
    loss: 0.05,
    duplication: 0.05,
    straggling: 0.05,
    streamBreaks: 0.5,
    clientCuts: 0.2,
    leaderCuts: 0.3,
    partitions: 0.4,
    oneWayCuts: 0.3,
    slowLinks: 0.3,
  },
  clock: { ...NO_FAULTS, drift: 0.025, clockJumps: 1, pauses: 0.8, sleeps: 0.5, partitions: 0.1 },
  stalls: { pauses: 0.8, seenPauses: 0.9, stuckProbes: 0.3, partitions: 0.3, drift: 0.025 },
  disk: { ...NO_FAULTS, diskStalls: 0.4, diskFull: 0.2, readErrors: 0.15, damage: 0.3, powerLosses: 0.3 },
  membership: {
    ...NO_FAULTS,
    loss: 0.02,
    additions: 0.4,
    removals: 0.4,
    transfers: 0.4,
    kills: 0.15,
    partitions: 0.1,
  },
  /** All faults, and a short log. Members that are behind catch up from the leader's backlog. */
  backlog: { diskGib: 64, logMax: 12, logKept: 3 },
  /** Long enough for the sessions of lost clients to expire, which releases their locks. */
  sessions: {
    ...NO_FAULTS,
    seconds: 45,
    thinkMs: 350,
    locking: 0.5,
    clientCuts: 0.1,
    clientCutMs: 40_000,
    clientCrashes: 0.06,
    kills: 0.03,
    transfers: 0.03,
  },
  /** Clients that mostly keep to themselves, so that they work ahead of the cluster. */
  ahead: {
    ...NO_FAULTS,
    loss: 0.01,
    straggling: 0.01,
    streamBreaks: 0.03,
    clientCuts: 0.04,
    partitions: 0.03,
    kills: 0.03,
    transfers: 0.03,
    pauses: 0.05,
    drift: 0.015,
    slowReads: 0.05,
    groups: 3,
    straying: 0.03,
    workingAhead: 1,
    seconds: 20,
    thinkMs: 40,
    names: 4,
    locking: 0.15,
    clientCutMs: 25_000,
    clientCrashes: 0.1,
  },
  /** Batches arrive after other clients have taken their directories. */
  revoked: {
    ...NO_FAULTS,
    holderCuts: 2,
    kills: 0.03,
    transfers: 0.03,
    drift: 0.015,
    groups: 3,
    straying: 0.05,
    workingAhead: 1,
    seconds: 18,
  },
  /** Clients stand still with pending changes, and replay them into what others have changed. */
  paused: {
    ...NO_FAULTS,
    holderPauses: 1,
    clientCrashes: 0.01,
    kills: 0.02,
    drift: 0.015,
    servers: 1,
    clients: 4,
    groups: 4,
    straying: 0.005,
    workingAhead: 1,
    seconds: 36,
    thinkMs: 50,
    locking: 0.03,
    nesting: 0.3,
  },
  /** Clients build and move nested directories, mostly ahead of the cluster. */
  trees: {
    ...NO_FAULTS,
    loss: 0.01,
    streamBreaks: 0.05,
    holderCuts: 0.15,
    clientCrashes: 0.1,
    partitions: 0.03,
    kills: 0.05,
    transfers: 0.05,
    pauses: 0.05,
    drift: 0.015,
    slowReads: 0.05,
    groups: 3,
    straying: 0.06,
    workingAhead: 1,
    seconds: 20,
    thinkMs: 40,
    nesting: 1,
  },
  /** Two clients share their directories, beside two that work ahead. Reads race with commits. */
  shared: { ...NO_FAULTS, clients: 4, groups: 3, straying: 0.001, thinkMs: 30, slowReads: 0.3 },
  /** Clients share all directories, and mostly write and lock files of their own there. */
  files: {
    ...NO_FAULTS,
    loss: 0.01,
    streamBreaks: 0.05,
    holderCuts: 0.1,
    clientCrashes: 0.05,
    partitions: 0.03,
    kills: 0.05,
    transfers: 0.05,
    pauses: 0.05,
    drift: 0.015,
    slowReads: 0.1,
    groups: 2,
    owning: 0.5,
    eagerGrants: 0.3,
    names: 5,
    workingAhead: 1,
    seconds: 6,
    thinkMs: 40,
  },
  /** Clients that work ahead in shared directories reach the leader only through followers. */
  relayed: {
    ...NO_FAULTS,
    leaderCuts: 6,
    clientCutMs: 200_000,
    streamBreaks: 0.5,
    slowReads: 0.1,
    groups: 2,
    owning: 0.5,
    eagerGrants: 0.3,
    names: 8,
    workingAhead: 1,
    seconds: 8,
    thinkMs: 40,
  },
  /** Clients keep changing their own directories and trees, and read those of the others. */
  looks: {
    ...NO_FAULTS,
    loss: 0.01,
    streamBreaks: 0.05,
    holderCuts: 0.05,
    clientCrashes: 0.05,
    partitions: 0.03,
    kills: 0.05,
    transfers: 0.05,
    pauses: 0.05,
    drift: 0.015,
    slowReads: 0.2,
    groups: 3,
    straying: 0.4,
    looking: 0.995,
    workingAhead: 1,
    seconds: 8,
    thinkMs: 12,
    locking: 0.02,
    nesting: 0.5,
  },
  /** Clients walk trees that others change, and so read ahead and get delegations ahead. */
  walks: {
    ...NO_FAULTS,
    streamBreaks: 0.05,
    holderCuts: 0.05,
    clientCrashes: 0.05,
    kills: 0.05,
    transfers: 0.05,
    drift: 0.015,
    slowReads: 0.1,
    groups: 3,
    straying: 0.3,
    looking: 0.7,
    workingAhead: 0.8,
    seconds: 5,
    thinkMs: 20,
    locking: 0.02,
    nesting: 0.7,
    walking: 0.1,
  },
  /** Two clients write two files, so that one often holds a file and the other its directory. */
  rivals: {
    ...NO_FAULTS,
    slowReads: 0.1,
    delayMs: 1,
    servers: 1,
    clients: 2,
    groups: 1,
    names: 8,
    owning: 0.97,
    trading: 0.25,
    eagerGrants: 1,
    workingAhead: 1,
    locking: 0,
    seconds: 3,
    thinkMs: 10,
  },
  /** All clients are busy in the same directories, and take turns there. */
  turns: TURNS,
  /** The same in one directory, and with quick reads. So each turn has many changes. */
  busy: {
    ...TURNS,
    directories: 1,
    slowReads: 0.003,
    seconds: 1.5,
    thinkMs: 0.4,
    delayMs: 0.5,
    transfers: 0.3,
  },
  /** All clients are busy with the content and the locks of the same files, and take turns. */
  contended: {
    ...TURNS,
    naming: 0,
    owning: 1,
    trading: 0.5,
    locking: 0.35,
    lockHoldMs: 3,
    slowReads: 0.01,
    seconds: 1.5,
    delayMs: 0.5,
    transfers: 0.3,
  },
  /** Leaders change while clients are cut off, and these go on reading under their old leases. */
  failover: {
    ...NO_FAULTS,
    lateEnds: 1,
    transfers: 2,
    kills: 0.1,
    clientCuts: 2,
    clientCutMs: 1_000,
    leaderCuts: 0.2,
    drift: 0.015,
    groups: 3,
    straying: 0.6,
    looking: 1,
    owning: 0.4,
    workingAhead: 1,
    fibers: 3,
    locking: 0.02,
    seconds: 4,
    thinkMs: 30,
    delayMs: 1,
  },
  rests: {
    ...NO_FAULTS,
    restAfterMs: 200,
    streamBreaks: 0.02,
    clientCuts: 0.02,
    sleeps: 0.02,
    kills: 0.02,
    drift: 0.015,
    servers: 1,
    clients: 4,
    groups: 4,
    straying: 0.15,
    fibers: 1,
    thinkMs: 700,
    workingAhead: 1,
    seconds: 60,
  },
  calm: NO_FAULTS,
};

/** Throws RangeError for an unknown profile. */
export function profileOptions(profile: string, changes: Partial<SimOptions> = {}): SimOptions {
  const own = Object.hasOwn(PROFILES, profile) ? PROFILES[profile] : undefined;
  if (own === undefined) throw new RangeError(`there is no profile ${profile}`);
  return { ...DEFAULTS, ...own, ...changes };
}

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
