import type { HealthVerdict, PeerHealth, ServerHealth } from '../gen/ringfs/v1/health.ts';

/** The model of health, as the metadata leader feeds and asks it. No call waits. */
export interface ClusterHealth {
  noteServer(id: string, health: ServerHealth): void;
  /** All sessions of one key are one `witness`. */
  noteClient(witness: string, peers: readonly PeerHealth[]): void;
  /** Undefined if it names no node. */
  verdict(): HealthVerdict | undefined;
}
