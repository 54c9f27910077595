/**
 * The options of a run of block nodes. Each is a number with a name for the command line. Rates are
 * per simulated second, for all nodes together. A fault that begins at a rate ends by itself after
 * a random time.
 */
export const DEFAULTS = {
  /** Simulated seconds with faults. Everything is repaired afterwards. */
  seconds: 40,
  /** Number of nodes at the start, and the maximum at one time. */
  founders: 5,
  nodes: 7,
  /** Virtual nodes per machine, and the share of machines with twice as many. */
  virtualNodes: 4,
  big: 0.3,
  /** Share of runs with failure domains, and their number. */
  domained: 0.3,
  domains: 4,
  replicas: 3,
  clients: 2,
  /** Concurrent callers in each client. */
  fibers: 3,
  /** Mean pause between two operations of a caller. */
  thinkMs: 500,
  files: 8,
  /** Number of different contents. */
  contents: 30,
  blockBytes: 400,
  /** Contents among these that have several leaves. */
  large: 3,
  /** Every second content can be compressed. 0: none. */
  compressible: 1,
  /** Shares of operations. */
  reading: 0.5,
  truncating: 0.15,
  /** Share of uploads that are never committed. */
  forgetting: 0.1,
  graceMs: 4_000,
  /** A node keeps the copy of a block that it does not own for at least this long. */
  excessGraceMs: 2_000,

  // The network.
  latencyMs: 10,
  /** Messages lost within a stream. Their calls get no answer. */
  loss: 0.0002,
  /** Messages that delay all later ones of their stream. */
  straggling: 0.003,
  streamBreaks: 0.1,
  /** Partitions into two groups of nodes and clients. */
  partitions: 0.02,
  partitionMs: 10_000,
  /** Share of the collector's deletes that arrive late or whose answer is lost. */
  lateDeletes: 0.25,

  // Processes.
  /** At most replicas - 1 nodes are down at one time. */
  crashes: 0.08,
  downMs: 12_000,
  /** Restarts that no other node notices. */
  restarts: 0.03,
  joins: 0.04,
  /** Nodes that leave the ring in good order. Some come back. */
  leaves: 0.03,
  /**
   * Drains by an operator. The node is then removed, and switched off or added again. One drain in
   * five is cancelled.
   */
  drains: 0.05,
  /** The event loop of a node pauses. */
  pauses: 0.05,
  pauseMs: 3_000,
  /** Share of the tasks under which a block worker dies. 0: processes have no workers. */
  workerDeaths: 0,
  /** Elections of another metadata leader, which then collects the garbage. */
  elections: 0.04,

  // Disks.
  diskMs: 2,
  /** Operations take up to a second longer. */
  diskStalls: 0.05,
  diskFull: 0.03,
  /** A node restarts with an empty disk. */
  diskLosses: 0.02,
  /**
   * Disks that turn slow, hung, read-only or dead. 0: nodes have no watch, and the leader no model.
   */
  diskFaults: 0,
  diskFaultMs: 30_000,
  /** Share of these that are only slow. */
  slowDisks: 0.25,
  /** Bit flips in copies. Another good copy always exists. */
  rot: 0.15,

  // Tiers.
  /** 0: the cluster has none. Otherwise an operator changes them at this rate. */
  tierChanges: 0,
  /** Share of the new tiers that are codes, and of the buckets that are written through. */
  coding: 0.45,
  writingThrough: 0.45,
  bucketMs: 40,
  /**
   * Shares of the requests to a bucket that it refuses, and that it applies after their timeout.
   */
  throttling: 0.04,
  lateRequests: 0.02,
  outages: 0.02,
  /** Share of the changes of forms whose answer is lost, or that arrive a second time. */
  lateChanges: 0.05,
  /** Share of the runs in which the metadata is restored from before all conversions. */
  restores: 0.15,
  /** Share of the runs with a second cluster, which is made from a dump or a clone of the first. */
  secondClusters: 0.3,
  /** Share of the listings of a bucket that lack objects, or end early. */
  shortListings: 0.2,
  /**
   * Share of the converted blocks whose object the bucket acknowledges, and then loses or damages.
   */
  spoiledPuts: 0.05,
};

export type BlocksOptions = Readonly<typeof DEFAULTS>;

/** The options that cause faults. A failing run is first repeated without them. */
export const FAULTS = [
  'loss',
  'straggling',
  'streamBreaks',
  'partitions',
  'lateDeletes',
  'crashes',
  'restarts',
  'joins',
  'leaves',
  'drains',
  'pauses',
  'workerDeaths',
  'elections',
  'diskStalls',
  'diskFull',
  'diskLosses',
  'diskFaults',
  'rot',
  'throttling',
  'lateRequests',
  'outages',
  'lateChanges',
  'restores',
  'secondClusters',
  'shortListings',
  'spoiledPuts',
] as const satisfies readonly (keyof BlocksOptions)[];

export const PROFILES: Readonly<Record<string, Partial<BlocksOptions>>> = {
  blocks: {},
  workers: { workerDeaths: 0.05 },
  disks: { diskFaults: 0.1, seconds: 30, virtualNodes: 2, contents: 16, large: 1 },
  tiers: { tierChanges: 0.07, virtualNodes: 1, big: 0.2, contents: 14, large: 1, fibers: 2 },
};

export type BlocksCounts = ReturnType<typeof noCounts>;

export function noCounts() {
  return {
    joins: 0,
    leaves: 0,
    crashes: 0,
    restarts: 0,
    drains: 0,
    removals: 0,
    takenBack: 0,
    inDomains: 0,
    partitions: 0,
    pauses: 0,
    diskLosses: 0,
    fullDisks: 0,
    diskFaults: 0,
    /** Times that a node has left the ring because of its disk. */
    leftRing: 0,
    rotten: 0,
    puts: 0,
    putsFailed: 0,
    gets: 0,
    /** Failed reads during which no holder of the block was reachable all the time. */
    getsExcused: 0,
    /** Blocks and parts of them that a client read in the files of a node on its machine. */
    localReads: 0,
    commits: 0,
    commitsRefused: 0,
    deletes: 0,
    reclaimed: 0,
    /** Excess copies dropped by nodes. */
    dropped: 0,
    tiers: 0,
    tierDrains: 0,
    formChanges: 0,
    restores: 0,
    secondClusters: 0,
    healMs: 0,
    events: 0,
    simulatedMs: 0,
  };
}
