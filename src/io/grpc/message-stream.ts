import type { Readable, Writable } from 'node:stream';
import { FRAME_PREFIX_BYTES, type Frame } from './frames.ts';

/** The encoded messages of one long-lived call, in both directions. */
export interface MessageStream {
  /** Begins to receive. `onReadable` is called whenever `next` may have a message. */
  listen(onReadable: () => void): void;
  /** The peer has ended its direction. `next` may still have messages. */
  onEnd(listener: () => void): void;
  /** Undefined if no whole message has arrived. Throws FrameError. */
  next(): Buffer | undefined;
  /** The caller takes no message until `resume`. Flow control then slows the peer. */
  pause(): void;
  resume(): void;
  /** Drops all further messages of the peer. */
  discard(): void;
  readonly writable: boolean;
  /** Writes at least one frame. `onWritten` is also called if the write fails. */
  write(frames: readonly Frame[], onWritten: () => void): void;
}

/** Passes each message through the public interface of a call of grpc-js. */
export class CallStream implements MessageStream {
  readonly #call: Readable & Writable;

  /** `call` must read and write messages as bytes. */
  constructor(call: Readable & Writable) {
    this.#call = call;
  }

  listen(onReadable: () => void): void {
    this.#call.on('readable', onReadable);
  }

  onEnd(listener: () => void): void {
    this.#call.on('end', listener);
  }

  next(): Buffer | undefined {
    return (this.#call.read() as Buffer | null) ?? undefined;
  }

  // The call stops reading by itself while its messages are not taken.
  pause(): void {}
  resume(): void {}

  discard(): void {
    this.#call.removeAllListeners('readable').on('data', () => undefined);
  }

  get writable(): boolean {
    return this.#call.writable;
  }

  write(frames: readonly Frame[], onWritten: () => void): void {
    for (const [at, { head, tail }] of frames.entries()) {
      const body = head.subarray(FRAME_PREFIX_BYTES);
      const message = Buffer.concat(tail === undefined ? [body] : [body, tail]);
      this.#call.write(message, at === frames.length - 1 ? onWritten : undefined);
    }
  }
}
