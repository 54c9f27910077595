/** A connection of a byte protocol, as its handler sees it. The server is in src/io/tcp. */
export interface ByteConnection {
  /** host:port of the client, for the log. */
  readonly peer: string;
  /** Present if the user who has connected may not use the port. The text is for that user. */
  readonly refusal?: string | undefined;
  /** Ends when the client has closed its side. No more is read while the handler works. */
  readonly input: AsyncIterable<Uint8Array>;
  /**
   * Resolves when the next data may be sent. So a slow reader holds one reply in memory, not many.
   * Rejects if the client has gone, or takes nothing for a long time.
   */
  write(data: readonly Uint8Array[]): Promise<void>;
}

/** Serves one connection. The connection closes when the promise settles. */
export type ConnectionHandler = (connection: ByteConnection) => Promise<void>;
