import type { LeafCacheStats } from '../ports/leaf-cache.ts';

/** Counters since the start of the client, and current gauges. */
export interface MetaClientStats {
  readonly leader: string | undefined;
  readonly session: number;
  /** Connections to a leader. */
  readonly leaderChanges: number;
  /** Connections to a leader through a follower. */
  readonly relayed: number;
  readonly leaseHeld: boolean;
  readonly requests: number;
  /** Reads sent again after a failure. */
  readonly retries: number;
  /** Reads whose answer came through a follower. */
  readonly followerReads: number;
  readonly commits: number;
  /** Commits sent again with the same sequence number. */
  readonly commitResends: number;
  readonly commitsPending: number;
  /**
   * Commits that failed with an unknown outcome, because the session was lost before their answer.
   */
  readonly unknownOutcomes: number;
  /** Directories that are delegated to this client now. */
  readonly delegations: number;
  /** Directories that this client has created under a delegation. */
  readonly implicitDelegations: number;
  /** Changes of a downgraded directory or file that were committed in place of an upgrade. */
  readonly writeThroughs: number;
  /** Recalls of delegations. One recall can name several directories. */
  readonly delegationsRecalled: number;
  /** Changes that were answered before the cluster had them. */
  readonly changesAhead: number;
  /** Requests for locks that were answered without the cluster. */
  readonly locksAhead: number;
  /** Files about whose locks the cluster does not have the latest yet. */
  readonly locksUnreported: number;
  /** Changes that the cluster does not have yet. */
  readonly changesPending: number;
  /** Changes that were answered and then lost. */
  readonly changesLost: number;
  /** Changes that were sent again one by one, because their delegation or session had ended. */
  readonly changesReplayed: number;
  /** Files that a replay has kept under another name, and operations that it has left out. */
  readonly conflicts: number;
  /** Log entries that carried such changes. */
  readonly batches: number;
  readonly cacheHits: number;
  readonly cacheMisses: number;
  readonly recalls: number;
  readonly cachedAttrs: number;
  readonly cachedDentries: number;
  readonly cachedExtents: number;
}

export interface BlockClientStats {
  /** The cache on disk. All zero if there is none. */
  readonly disk: LeafCacheStats;
  readonly puts: number;
  readonly putBytes: number;
  readonly putRetries: number;
  readonly gets: number;
  /** Fetches of a part of a block. */
  readonly partialFetches: number;
  readonly fetchedBytes: number;
  /** Bytes read in the files of block nodes on this machine. */
  readonly localBytes: number;
  readonly cacheHits: number;
  readonly cachedBytes: number;
  /** Reads that went to another node because the first was slow. */
  readonly hedges: number;
  /** The same for puts. */
  readonly putHedges: number;
  /** Transfers that only tested whether an avoided block node has recovered. */
  readonly probes: number;
  /** Times that a block node turned slow beside the others. */
  readonly nodesSlow: number;
  /** Times that a block node stalled. Its calls went to other nodes. */
  readonly nodesStalled: number;
  /** Copies that a node lacked or reported as damaged. */
  readonly copiesMissing: number;
  /** Copies whose content did not match their hash. */
  readonly copiesCorrupt: number;
  readonly repairs: number;
  readonly repairsFailed: number;
  readonly prefetches: number;
  readonly prefetchesDropped: number;
  readonly ringLookups: number;
  readonly ringRanges: number;
}
