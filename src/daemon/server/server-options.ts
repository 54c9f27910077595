import type { KeyRing } from '../../io/tls/key-ring.ts';
import type { OwnDisk } from '../../ports/own-disk.ts';
import type { Peer, Role } from '../../text/values.ts';
import type { FailpointSpec } from './failpoint.ts';

/** Checked options of the roles meta and block. */
export interface ServerOptions {
  readonly id: string;
  readonly roles: readonly Role[];
  /** Address to bind. */
  readonly listen: string;
  /** Address for other servers and clients. */
  readonly advertise: string;
  readonly data: string;
  /**
   * Initial meta servers of a new cluster, this one included if it has the role. Empty with --join.
   */
  readonly peers: readonly Peer[];
  /** An empty data directory is a new disk of this member. */
  readonly rejoin?: boolean | undefined;
  /** With --join and --rejoin: the cluster has a member of this name, whose data is not here. */
  readonly isNameTaken?: boolean | undefined;
  /** Known servers of the cluster. */
  readonly contacts: readonly string[];
  readonly clusterId: string;
  /** A new cluster takes this identity, and waits to be filled from a backup. */
  readonly restores?: string | undefined;
  readonly replicas: number;
  /** False if `replicas` is the default. */
  readonly replicasChosen: boolean;
  /** Owner of the root directory of a new cluster. */
  readonly rootOwner: { readonly uid: number; readonly gid: number } | undefined;
  /** Names the content key of a new cluster. Undefined: content is not encrypted. */
  readonly contentKey?: string | undefined;
  readonly capacityBytes: number | undefined;
  readonly virtualNodes: number;
  /** Failure domain: nodes with the same name can fail together. */
  readonly domain?: string | undefined;
  /** Time until an unreferenced block is deleted. Undefined: the operator has chosen none. */
  readonly gcGraceMs: number | undefined;
  /** Pause between two passes of the scrubber. Undefined: a pass begins each week. */
  readonly scrubIntervalMs: number | undefined;
  /** Undefined: the rate follows from the goal of its job. */
  readonly scrubBytesPerSecond: number | undefined;
  readonly repairBytesPerSecond: number | undefined;
  readonly repairDelayMs: number;
  /** Time for which the fragments of an absent node are expected back. */
  readonly rebuildDelayMs?: number;
  /** Of the cache of what was read from a bucket. Undefined: a part of the capacity. */
  readonly tierCacheBytes?: number | undefined;
  /** Why a disk of this server has no running node. */
  readonly diskProblem?: (() => string | undefined) | undefined;
  /** Gets the disk of the blocks, once it is watched. */
  readonly onBlockDisk?: ((disk: OwnDisk) => void) | undefined;
  /** Another process of this server runs the gateway of the cluster. */
  readonly leavesGateway?: boolean;
  readonly version: string;
  /** Undefined: everybody who reaches the port may do everything. */
  readonly keys?: KeyRing | undefined;
  /** Take connections without keys too, while the cluster gets its keys. */
  readonly acceptsPlain?: boolean;
  /** For tests: the process kills itself there. */
  readonly failpoint?: FailpointSpec;
}
