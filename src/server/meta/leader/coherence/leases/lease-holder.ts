import type { Recall } from '../../../../../gen/ringfs/v1/meta.ts';

/**
 * One stream of one session, with its leases. When the client connects again, it has dropped its
 * cache, and its session gets a new holder.
 */
export interface LeaseHolder {
  readonly session: number;
  /**
   * The client does not use its leases after this time. It is on this server's clock, and includes
   * LEASE_MARGIN_MS.
   */
  readonly validUntilMs: number;
}

/** The stream to the client. */
export interface LeaseStream {
  recall(recall: Recall): void;
  /** Ends the stream, which makes the client drop its cache. */
  close(): void;
}
