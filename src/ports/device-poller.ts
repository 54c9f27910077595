/**
 * Receives a request of `length` bytes in the current buffer. Returns the buffer for the next
 * request, or undefined to stop.
 */
export type OnRequest = (length: number) => Uint8Array | undefined;

/** Reads the requests of a device in the event loop, without a thread. It owns the descriptor. */
export interface DevicePoller {
  /**
   * Resolves after `onRequest` has returned undefined. Rejects with an error that has a `code`;
   * nothing can be read after that.
   */
  run(buffer: Uint8Array, onRequest: OnRequest): Promise<void>;
  close(): void;
}

/** Undefined if the runtime cannot poll `fd`. */
export type PollDevice = (fd: number) => DevicePoller | undefined;
