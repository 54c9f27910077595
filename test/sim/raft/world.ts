import type { Random } from '../../../src/base/random.ts';
import type { RaftConfState, RaftMessage } from '../../../src/gen/ringfs/v1/raft.ts';
import type { Oracle } from './oracle.ts';

/** Possible mistakes of a driver. The checkers have to detect each of them. */
export type PlantedBug =
  | 'send-before-persist'
  | 'count-unpersisted-self'
  | 'forget-vote'
  | 'skip-fsync'
  | 'read-without-lease'
  | 'read-before-apply'
  | 'no-vote-floor';

export interface RaftSimulationOptions {
  /** Ticks with faults before the repairs. Default 300. */
  readonly chaosTicks?: number;
  /** A node dies at one in this many writes, sends and applications. Default 1000. */
  readonly strikeOneIn?: number;
  readonly bug?: PlantedBug;
  /** Nodes are set back to older images of their disks. */
  readonly oldImages?: boolean;
  /** Called with every traced event, to debug a seed. */
  readonly onTrace?: (line: string) => void;
}

export interface SimulationCounts {
  elections: number;
  crashes: number;
  pauses: number;
  partitions: number;
  snapshotsInstalled: number;
  compactions: number;
  membershipChanges: number;
  jointConfigurations: number;
  transfers: number;
  proposalsAcknowledged: number;
  readsServed: number;
  leaseReadsServed: number;
  messagesSent: number;
  messagesLost: number;
  messagesDuplicated: number;
}

export function noCounts(): SimulationCounts {
  return {
    elections: 0,
    crashes: 0,
    pauses: 0,
    partitions: 0,
    snapshotsInstalled: 0,
    compactions: 0,
    membershipChanges: 0,
    jointConfigurations: 0,
    transfers: 0,
    proposalsAcknowledged: 0,
    readsServed: 0,
    leaseReadsServed: 0,
    messagesSent: 0,
    messagesLost: 0,
    messagesDuplicated: 0,
  };
}

/** Virtual time: one tick of a node with an exact clock has 100 units. */
export const TICK_UNITS = 100;

/** The part of the simulation that a node uses. */
export interface World {
  readonly random: Random;
  readonly oracle: Oracle;
  readonly counts: SimulationCounts;
  readonly bug: PlantedBug | undefined;
  /** Leaders send appends before these are persisted. */
  readonly earlySend: boolean;
  /**
   * Maximum virtual time of a write, a send or an application. Other events can happen meanwhile.
   */
  readonly stepUnitsMax: number;
  after(delay: number, action: () => void): void;
  /** Returns whether the node dies before its next step. */
  strikes(id: string): boolean;
  send(message: RaftMessage): void;
  /** Streams a snapshot. `done` receives the outcome, unless the answer is lost. */
  sendSnapshot(snapshot: SimSnapshot, message: RaftMessage, done: (ok: boolean) => void): void;
  trace(kind: string, ...values: (number | string)[]): void;
}

export interface SimSnapshot {
  readonly index: number;
  readonly term: number;
  readonly confState: RaftConfState;
}
