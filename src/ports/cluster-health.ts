import type { RingNode } from '../core/health/types.ts';
import type { HealthVerdict, PeerHealth, ServerHealth } from '../gen/ringfs/v1/health.ts';
import type { MetaMember } from '../gen/ringfs/v1/meta.ts';

/** The model of health, as the metadata leader feeds and asks it. No call waits. */
export interface ClusterHealth {
  noteServer(id: string, health: ServerHealth): void;
  /** All sessions of one key are one `witness`. */
  noteClient(witness: string, peers: readonly PeerHealth[]): void;
  /** Undefined if it names no node. */
  verdict(): HealthVerdict | undefined;
}

export interface RegisteredRing {
  readonly nodes: readonly (RingNode & { readonly address: string })[];
  readonly replicas: number;
}

/** A running metadata server, as the model of health sees and steers it. */
export interface WatchedReplica {
  /** Undefined unless it leads. */
  leadTerm(): number | undefined;
  members(): readonly MetaMember[];
  /** At the leader: the other voters, the one with the longest log first. */
  followers(): readonly string[];
  mayLead(): boolean;
  /** Age of the unfinished write of its log; 0 if there is none. */
  logWaitMs(): number;
  /** Undefined unless it leads. Rejects with the errors of the store. */
  ring(): Promise<RegisteredRing | undefined>;
  /** Ends its lead at once, and asks `successor` to campaign. Needs no disk. */
  resign(successor: string): void;
  /** While it abstains, the other voters get some time to win an election first. */
  abstain(abstains: boolean): void;
}
