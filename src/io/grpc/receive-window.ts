import type { Http2Session } from 'node:http2';
import { FLOW_CONTROL_WINDOW_BYTES, FLOW_CONTROL_WINDOW_BYTES_MAX } from '../limits.ts';

/**
 * A sender that waits for window updates needs one or two round trips for a whole window. If a
 * window takes fewer than this number, it may be what limits the speed.
 */
const ROUND_TRIPS_MAX = 4;

type Session = Pick<Http2Session, 'destroyed' | 'ping' | 'settings' | 'setLocalWindowSize'>;

/**
 * Doubles the HTTP/2 flow control window of a connection until it covers the product of bandwidth
 * and delay, as TCP does with its receive buffer. A slow or short link keeps the small window, so
 * its small messages never wait behind more than a few round trips of blocks.
 */
export class ReceiveWindow {
  readonly #session: Session;
  readonly #nowMs: () => number;
  #windowBytes = FLOW_CONTROL_WINDOW_BYTES;
  #roundTripMs = 0;
  /** Bytes that were received since `#sinceMs`. */
  #bytes = 0;
  #sinceMs = 0;

  /** The connection must be new, so that the ping waits behind no data. */
  constructor(session: Session, nowMs = (): number => performance.now()) {
    this.#session = session;
    this.#nowMs = nowMs;
    if (session.destroyed) return;
    session.ping((error, durationMs) => {
      if (error === null) this.#roundTripMs = durationMs;
    });
  }

  received(bytes: number): void {
    this.#bytes += bytes;
    if (this.#bytes < this.#windowBytes) return;
    const nowMs = this.#nowMs();
    if (nowMs - this.#sinceMs < ROUND_TRIPS_MAX * this.#roundTripMs) this.#grow();
    this.#bytes = 0;
    this.#sinceMs = nowMs;
  }

  #grow(): void {
    if (this.#windowBytes >= FLOW_CONTROL_WINDOW_BYTES_MAX || this.#session.destroyed) return;
    this.#windowBytes *= 2;
    this.#session.setLocalWindowSize(this.#windowBytes);
    this.#session.settings({ initialWindowSize: this.#windowBytes });
  }
}
