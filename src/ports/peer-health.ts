import type { HealthVerdict, PeerReport } from '../gen/ringfs/v1/health.ts';

/** What a client's pings carry between its block client and the leader's model of health. */
export interface PeerHealthExchange {
  /** Called for each ping. Undefined if there is nothing to tell, or the last report is recent. */
  report(): PeerReport | undefined;
  /** Called for each answer. Undefined: the leader names no node. */
  follow(verdict: HealthVerdict | undefined): void;
}
