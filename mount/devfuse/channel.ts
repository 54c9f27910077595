import { assert, defined } from '../../src/base/assert.ts';
import type { Timers } from '../../src/ports/clock.ts';
import type { DevicePoller } from '../../src/ports/device-poller.ts';
import type { Call } from '../../src/ports/intents.ts';
import type { Logger } from '../../src/ports/logger.ts';
import type { Device } from './device.ts';
import {
  REPLY_PIECES_MAX,
  REQUESTS_IN_FLIGHT_MAX,
  WRITE_BUFFERS_IDLE_MAX,
  writeBuffersMax,
} from './limits.ts';
import { isNotice } from './protocol/notices.ts';
import { HeapRequestBuffers, type ReadRequest, type RequestBuffers } from './request-buffers.ts';

export interface ChannelComponents {
  readonly device: Device;
  readonly logger: Logger;
  /** Default: memory of this process. */
  readonly buffers?: RequestBuffers | undefined;
}

export interface ChannelOptions {
  readonly readers: number;
  /** Size of the largest request. */
  readonly requestBytesMax: number;
  /** For the buffers of pending writes. */
  readonly inboxBytes?: number | undefined;
}

/**
 * Receives one request. It must call `done` when it no longer needs the bytes, and `call.answered`
 * when the kernel expects no reply any more.
 */
export type RequestSink = (request: Buffer, done: () => void, call?: Call) => void;

/**
 * `unwanted`: the caller does not wait any more. `refused`: the reply is wrong, and the caller may
 * be waiting.
 */
export type ReplyOutcome = 'delivered' | 'unwanted' | 'refused';

const isOneOf = (error: unknown, ...codes: readonly string[]): boolean =>
  codes.includes((error as NodeJS.ErrnoException | undefined)?.code ?? '');

/**
 * Reads requests from the device, and writes replies and notices to it. Does not interpret them.
 */
export class Channel {
  readonly #device: Device;
  readonly #logger: Logger;
  readonly #options: ChannelOptions;
  readonly #pool: RequestBuffers;
  #inFlight = 0;
  readonly #resumeReaders: (() => void)[] = [];
  #ended = false;

  constructor(components: ChannelComponents, options: ChannelOptions) {
    assert(options.readers >= 1, 'at least one reader');
    this.#device = components.device;
    this.#logger = components.logger;
    this.#options = options;
    this.#pool =
      components.buffers ??
      new HeapRequestBuffers({
        sizeBytes: options.requestBytesMax,
        outMax: writeBuffersMax(options.inboxBytes),
        idleMax: WRITE_BUFFERS_IDLE_MAX,
      });
  }

  /** True once the kernel has ended the connection. Nothing can be read or written any more. */
  get ended(): boolean {
    return this.#ended;
  }

  /**
   * Passes requests to `sink` until the kernel ends the connection. Never rejects. `failed`:
   * requests cannot be read any more, but the kernel keeps sending them.
   */
  async run(sink: RequestSink, inherited: readonly ReadRequest[] = []): Promise<'ended' | 'failed'> {
    for (const request of inherited) this.#deliver(sink, request);
    const { reader } = this.#device;
    if (reader !== undefined) await this.#pollLoop(reader, sink);
    else await Promise.all(Array.from({ length: this.#options.readers }, () => this.#readLoop(sink)));
    const outcome = this.#ended ? 'ended' : 'failed';
    this.#ended = true;
    return outcome;
  }

  async #pollLoop(reader: Pick<DevicePoller, 'run'>, sink: RequestSink): Promise<void> {
    let buffer: Buffer | undefined;
    try {
      while (!this.#ended) {
        await this.#belowLimit();
        buffer ??= await this.#pool.take();
        await reader.run(buffer, (length) => {
          const filled = defined(buffer, 'the buffer that was read into');
          this.#deliver(sink, this.#pool.filled(filled, length));
          buffer = this.#pool.tryTake();
          return this.#inFlight < REQUESTS_IN_FLIGHT_MAX ? buffer : undefined;
        });
      }
    } catch (error) {
      // ENOENT: the kernel has withdrawn the request that was being read. It does so only when it
      // aborts the connection.
      if (isOneOf(error, 'ENOENT')) this.#ended = true;
      else this.#readFailed(error);
    }
    if (buffer !== undefined) this.#pool.give(buffer);
  }

  async #belowLimit(): Promise<void> {
    while (this.#inFlight >= REQUESTS_IN_FLIGHT_MAX) {
      await new Promise<void>((resolve) => this.#resumeReaders.push(resolve));
    }
  }

  async #readLoop(sink: RequestSink): Promise<void> {
    let buffer = await this.#pool.take();
    while (!this.#ended) {
      await this.#belowLimit();
      if (this.#ended) break;
      const length = await this.#readOne(buffer);
      if (length === undefined) break;
      this.#deliver(sink, this.#pool.filled(buffer, length));
      buffer = await this.#pool.take();
    }
    this.#pool.give(buffer);
  }

  /** Undefined after the last request. */
  async #readOne(buffer: Buffer): Promise<number | undefined> {
    for (;;) {
      try {
        return await this.#device.read(buffer);
      } catch (error) {
        // ENOENT: the request was withdrawn while it was being read.
        if (isOneOf(error, 'EINTR', 'EAGAIN', 'ENOENT')) continue;
        this.#readFailed(error);
        return undefined;
      }
    }
  }

  #readFailed(error: unknown): void {
    if (isOneOf(error, 'ENODEV', 'ECONNABORTED')) this.#ended = true;
    else this.#logger.error({ err: error }, 'reading the FUSE device failed');
  }

  #deliver(sink: RequestSink, { bytes, borrowed, call }: ReadRequest): void {
    this.#inFlight++;
    let open = true;
    const done = (): void => {
      assert(open, 'a request is done once');
      open = false;
      this.#inFlight--;
      if (borrowed !== undefined) this.#pool.give(borrowed);
      if (this.#resumeReaders.length > 0) for (const resume of this.#resumeReaders.splice(0)) resume();
    };
    sink(bytes, done, call);
  }

  /** Sends a reply. The first piece starts with the header. Never throws. */
  reply(pieces: readonly Uint8Array[]): ReplyOutcome {
    try {
      this.#device.writeReply(pieces.length > REPLY_PIECES_MAX ? [Buffer.concat(pieces)] : pieces);
      return 'delivered';
    } catch (error) {
      // ENOENT: the request was interrupted. ENODEV: the file system is unmounted.
      if (isOneOf(error, 'ENOENT', 'ENODEV')) return 'unwanted';
      if (this.#isOutsideConnection(error, pieces[0])) return 'unwanted';
      this.#logger.error({ err: error, bytes: pieces[0]?.length }, 'the kernel refused a reply');
      return 'refused';
    }
  }

  /**
   * Resolves once the kernel has accepted the notice, or does not know the inode. Never rejects.
   */
  async notify(notice: Uint8Array): Promise<void> {
    if (this.#ended) return;
    try {
      await this.#device.writeNotice(notice);
    } catch (error) {
      // ENOENT: the kernel has not cached the inode.
      if (isOneOf(error, 'ENOENT', 'ENODEV') || this.#isOutsideConnection(error, notice)) return;
      this.#logger.warn({ err: error }, 'the kernel refused an invalidation');
    }
  }

  /**
   * Newer kernels refuse a notice with EINVAL before INIT and after the end of the connection. They
   * cache nothing then. The readers may learn of the end only later.
   */
  #isOutsideConnection(error: unknown, message: Uint8Array | undefined): boolean {
    if (!isOneOf(error, 'EINVAL') || message === undefined || !isNotice(message)) return false;
    this.#logger.debug({ err: error }, 'the kernel takes no notice now');
    return true;
  }
}

/** Resolves when the queued requests were read. The event loop polls between two timers. */
export async function nextRequestsRead(timers: Pick<Timers, 'sleep'>): Promise<void> {
  await timers.sleep(1);
  await timers.sleep(1);
}
