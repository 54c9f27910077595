import { status } from '@grpc/grpc-js';
import type { MessageCodec } from './codec.ts';
import { FrameError } from './frames.ts';
import type { MessageStream } from './message-stream.ts';

export interface MessageListener<T> {
  /** `bytes`: its encoded size. */
  onMessage(message: T, bytes: number): void;
  /** No message follows. The caller ends the call with the code of the error. */
  onBroken(error: FrameError): void;
}

export interface MessageReaderOptions {
  /**
   * All promise reactions to a message run before the next message is delivered. A client needs
   * this: it must have cached a reply before it sees the recall that follows.
   */
  readonly oneByOne?: boolean;
}

const RESOLVED = Promise.resolve();

/** Delivers the messages of a stream, in order. */
export class MessageReader<T> {
  readonly #stream: MessageStream;
  readonly #codec: MessageCodec<T>;
  readonly #listener: MessageListener<T>;
  readonly #oneByOne: boolean;
  #onDelivered: (() => void) | undefined;
  /** A message is being delivered, or its promise reactions may still run. */
  #busy = false;
  #paused = false;
  #lastBytes = 0;
  #stopped = false;

  constructor(
    stream: MessageStream,
    codec: MessageCodec<T>,
    listener: MessageListener<T>,
    options: MessageReaderOptions = {},
  ) {
    this.#stream = stream;
    this.#codec = codec;
    this.#listener = listener;
    this.#oneByOne = options.oneByOne === true;
    stream.listen(() => this.#deliver());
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
      if (!this.#paused) this.#stream.resume();
    });
  }

  /** Drops all further bytes. */
  stop(): void {
    this.#stopped = true;
    this.#stream.discard();
  }

  /** Calls `then` when the messages that have arrived are delivered, unless reading stops first. */
  afterMessages(then: () => void): void {
    this.#onDelivered = then;
    this.#deliver();
  }

  #deliver(): void {
    while (!this.#busy && !this.#paused && !this.#stopped) {
      const message = this.#next();
      if (message === undefined) return;
      this.#busy = true;
      // A tick that a microtask asks for comes after all microtasks.
      if (this.#oneByOne) void RESOLVED.then(this.#continueNextTick);
      try {
        this.#listener.onMessage(message, this.#lastBytes);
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
      const bytes = this.#stream.next();
      this.#lastBytes = bytes?.length ?? 0;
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
