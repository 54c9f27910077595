import type { ServerId } from '../base/ids.ts';
import type { RaftMessage, SnapshotPart } from '../gen/ringfs/v1/raft.ts';

/** Tells a stalled peer from one that is dead or cut off. */
export interface PeerProbe {
  /** Whether the machine of the peer has answered, and its process has not yet. */
  readonly isStalled: boolean;
  close(): void;
}

/** Best-effort, ordered delivery between replicas. Raft tolerates loss, delay and duplication. */
export interface RaftTransport {
  /**
   * Never throws and never blocks. Drops messages if the peer is unreachable or its queue is full.
   */
  send(messages: readonly RaftMessage[]): void;
  /**
   * Sets the address of a member. Called before messages are sent to it, and when its address
   * changes.
   */
  setPeer(id: ServerId, address: string): void;
  removePeer(id: ServerId): void;
  /** Whether a server has accepted the stream for this peer. It may be another server. */
  isConnected(id: ServerId): boolean;
  /** Undefined if no stream to the peer is open. The caller must close the probe. */
  probe(id: ServerId): PeerProbe | undefined;
  /** Sends an envelope without messages, which tells the peer this server's address. */
  greet(id: ServerId): void;
  /**
   * Streams a snapshot to a peer. Resolves once the peer has installed it, and rejects otherwise.
   */
  sendSnapshot(to: ServerId, parts: AsyncIterable<SnapshotPart>, signal: AbortSignal): Promise<void>;
  close(): Promise<void>;
}

/** The receiving side. The metadata server gives it to the transport. */
export interface RaftReceiver {
  /**
   * Drops and logs messages of another cluster. Throws for messages that no server sends; then the
   * stream must be ended.
   */
  onMessages(
    messages: readonly RaftMessage[],
    from: { id: ServerId; address: string; clusterId: string; reachedAt?: string | undefined },
  ): void;
  /** Rejects to refuse the snapshot. */
  onSnapshot(parts: AsyncIterable<SnapshotPart>): Promise<void>;
}
