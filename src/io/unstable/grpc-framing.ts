import type { Duplex } from 'node:stream';
import type { Frame } from '../grpc/frames.ts';
import type { MessageStream } from '../grpc/message-stream.ts';
import { borrowChunks } from './borrowed-chunks.ts';
import { FrameReader } from './frame-reader.ts';
import { isEnabled } from './switches.ts';

/** Private members of the calls of grpc-js. */
interface ServerCallInternals {
  call?: { stream?: Duplex; incomingEncoding?: string };
}
interface ClientCallInternals {
  call?: { call?: { child?: { underlyingCalls?: { call?: { child?: { http2Stream?: Duplex } } }[] } } };
}

/**
 * grpc-js offers gzip and deflate to each server, and hides the header that names the choice.
 * `FrameReader` reads both under either name.
 */
const REPLY_ENCODING = 'gzip';

/**
 * Reads and writes the HTTP/2 stream beneath a call. The call layer of grpc-js would cost several
 * promises, ticks and copies for each message. It still opens and ends the call.
 */
export class FramedStream implements MessageStream {
  readonly #stream: Duplex;
  readonly #frames: FrameReader;
  #discards = false;
  #hasTriedBorrowing = false;
  #afterResume: (() => void) | undefined;

  /** `encoding` is the value of the peer's header `grpc-encoding`. */
  constructor(stream: Duplex, encoding?: string) {
    this.#stream = stream;
    this.#frames = new FrameReader(encoding);
  }

  listen(onReadable: () => void): void {
    this.#stream.on('data', (chunk: Buffer) => {
      if (this.#discards) return;
      this.#frames.add(chunk);
      onReadable();
      if (this.#hasTriedBorrowing || !this.#frames.awaitsLargeMessage || this.#stream.readableLength > 0) {
        return;
      }
      this.#hasTriedBorrowing = true;
      this.#afterResume = borrowChunks(this.#stream, (bytes, length) => {
        if (!this.#discards && this.#frames.addCopy(bytes, length)) onReadable();
      });
    });
    this.#stream.resume();
  }

  onEnd(listener: () => void): void {
    this.#stream.on('end', listener);
  }

  next(): Buffer | undefined {
    return this.#frames.next();
  }

  pause(): void {
    this.#stream.pause();
  }

  resume(): void {
    this.#stream.resume();
    this.#afterResume?.();
  }

  discard(): void {
    this.#discards = true;
    this.resume();
  }

  get writable(): boolean {
    return this.#stream.writable;
  }

  /** The frames share one write, and so a TLS record and a system call. */
  write(frames: readonly Frame[], onWritten: () => void): void {
    const stream = this.#stream;
    const pieces: Uint8Array[] = [];
    for (const { head, tail } of frames) {
      pieces.push(head);
      if (tail !== undefined) pieces.push(tail);
    }
    const last = pieces.pop();
    if (pieces.length > 0) stream.cork();
    for (const piece of pieces) stream.write(piece);
    stream.write(last, onWritten);
    if (pieces.length > 0) stream.uncork();
  }
}

function takeOver(stream: Duplex | undefined, encoding: string | undefined): FramedStream | undefined {
  if (stream === undefined || stream.readableDidRead) return undefined;
  return new FramedStream(stream.removeAllListeners('data'), encoding);
}

/** Takes the stream of a call that has just arrived. Undefined: grpc-js keeps the messages. */
export function frameServerCall(call: object): FramedStream | undefined {
  if (!isEnabled('grpc-framing')) return undefined;
  const inner = (call as ServerCallInternals).call;
  return takeOver(inner?.stream, inner?.incomingEncoding);
}

/** Like `frameServerCall`, for a call whose server has just sent its headers. */
export function frameClientCall(call: object): FramedStream | undefined {
  if (!isEnabled('grpc-framing')) return undefined;
  const attempts = (call as ClientCallInternals).call?.call?.child?.underlyingCalls;
  return takeOver(attempts?.at(-1)?.call?.child?.http2Stream, REPLY_ENCODING);
}
