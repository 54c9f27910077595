import type { Readable } from 'node:stream';
import { status } from '@grpc/grpc-js';
import { borrowChunks } from './borrowed-chunks.ts';
import type { MessageCodec } from './codec.ts';
import { FrameError, FrameReader } from './frames.ts';

export interface MessageListener<T> {
  onMessage(message: T): void;
  /** No message follows. The caller ends the call with the code of the error. */
  onBroken(error: FrameError): void;
}

export interface MessageReaderOptions {
  /** The value of the peer's header `grpc-encoding`. */
  readonly encoding?: string | undefined;
  /**
   * All promise reactions to a message run before the next message is delivered. A client needs
   * this: it must have cached a reply before it sees the recall that follows.
   */
  readonly oneByOne?: boolean;
}

const RESOLVED = Promise.resolve();

/** Delivers the messages of an HTTP/2 stream, in order. */
export class MessageReader<T> {
  readonly #stream: Readable;
  readonly #codec: MessageCodec<T>;
  readonly #listener: MessageListener<T>;
  readonly #frames: FrameReader;
  readonly #oneByOne: boolean;
  #onDelivered: (() => void) | undefined;
  /** A message is being delivered, or its promise reactions may still run. */
  #busy = false;
  #paused = false;
  #stopped = false;
  /** The stream has carried a large message, and `borrowChunks` was tried. */
  #borrows = false;
  #readOn: (() => void) | undefined;

  constructor(
    stream: Readable,
    codec: MessageCodec<T>,
    listener: MessageListener<T>,
    options: MessageReaderOptions = {},
  ) {
    this.#stream = stream;
    this.#codec = codec;
    this.#listener = listener;
    this.#frames = new FrameReader(options.encoding);
    this.#oneByOne = options.oneByOne === true;
    stream.on('data', (chunk: Buffer) => {
      if (this.#stopped) return;
      this.#frames.add(chunk);
      this.#deliver();
      if (!this.#borrows && this.#frames.awaitsLargeMessage && stream.readableLength === 0) this.#borrow();
    });
    stream.resume();
  }

  /** Flow control then slows the peer. */
  pause(): void {
    this.#paused = true;
    this.#stream.pause();
  }

  /** Messages follow in a later tick, so the caller is not entered again. */
  resume(): void {
    this.#paused = false;
    process.nextTick(() => {
      this.#deliver();
      if (!this.#paused) this.#resumeStream();
    });
  }

  /** Drops all further bytes. */
  stop(): void {
    this.#stopped = true;
    this.#resumeStream();
  }

  /** Calls `then` when the messages that have arrived are delivered, unless reading stops first. */
  afterMessages(then: () => void): void {
    this.#onDelivered = then;
    this.#deliver();
  }

  #borrow(): void {
    this.#borrows = true;
    this.#readOn = borrowChunks(this.#stream, (bytes, length) => {
      if (!this.#stopped && this.#frames.addCopy(bytes, length)) this.#deliver();
    });
  }

  #resumeStream(): void {
    this.#stream.resume();
    this.#readOn?.();
  }

  #deliver(): void {
    while (!this.#busy && !this.#paused && !this.#stopped) {
      const message = this.#next();
      if (message === undefined) return;
      this.#busy = true;
      // A tick that a microtask asks for comes after all microtasks.
      if (this.#oneByOne) void RESOLVED.then(this.#continueNextTick);
      try {
        this.#listener.onMessage(message);
      } finally {
        this.#busy = this.#oneByOne;
      }
    }
  }

  readonly #continueNextTick = (): void => process.nextTick(this.#continue);

  readonly #continue = (): void => {
    this.#busy = false;
    this.#deliver();
  };

  #next(): T | undefined {
    try {
      const bytes = this.#frames.next();
      if (bytes !== undefined) return this.#codec.decode(bytes);
    } catch (cause) {
      this.stop();
      this.#listener.onBroken(
        cause instanceof FrameError
          ? cause
          : new FrameError(status.INTERNAL, 'a message cannot be decoded', { cause }),
      );
      return undefined;
    }
    const then = this.#onDelivered;
    this.#onDelivered = undefined;
    then?.();
    return undefined;
  }
}
