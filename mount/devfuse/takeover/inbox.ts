import type { Call, IntentRecord } from '../../../src/ports/intents.ts';
import { TakeoverError } from '../../../src/ports/shared-memory.ts';
import { COPIED_REQUEST_BYTES_MAX } from '../limits.ts';
import { IN_HEADER_BYTES } from '../protocol/constants.ts';
import { peekUnique } from '../protocol/header.ts';
import type { ReadRequest, RequestBuffers } from '../request-buffers.ts';
import { InboxBuffers, type InboxComponents } from './inbox-buffers.ts';

/** Longest pause of a reader. A write may wait for a later request, such as a READ of its page. */
export const INBOX_PAUSE_MS_MAX = 1_000;

class KeptRequest implements ReadRequest {
  readonly bytes: Buffer;
  readonly call: Call;
  /** A successor finds the request in one of these. */
  buffer: Buffer | undefined;
  record: IntentRecord | undefined;

  constructor(bytes: Buffer, call: Call) {
    this.bytes = bytes;
    this.call = call;
  }
}

const isSmall = ({ bytes }: KeptRequest): boolean => bytes.length <= COPIED_REQUEST_BYTES_MAX;

/**
 * Keeps each request in shared memory until its reply. The kernel copies it there, so no kill
 * falls between reading and recording. A small request moves into the intent log if its buffer is
 * needed. Most have their reply before that. See docs/internals/takeover.md.
 */
export class Inbox implements RequestBuffers {
  readonly #c: InboxComponents;
  readonly #buffers: InboxBuffers;
  /** Requests in buffers whose handlers have a copy, oldest first. */
  readonly #movable: KeptRequest[] = [];
  readonly #readers: ((buffer: Buffer) => void)[] = [];

  /** Throws TakeoverError. */
  constructor(components: InboxComponents, requestBytesMax: number, bytesMax?: number) {
    this.#c = components;
    this.#buffers = new InboxBuffers(components, requestBytesMax, bytesMax);
  }

  /**
   * The requests that earlier workers have not answered, in the kernel's order. To be called before
   * the first `take`. Throws TakeoverError.
   */
  inherit(isOpen: (unique: number) => boolean): ReadRequest[] {
    const open = new Map<number, KeptRequest>();
    const keep = (bytes: Buffer): KeptRequest | undefined => {
      const unique = peekUnique(bytes);
      if (unique === undefined || open.has(unique) || !isOpen(unique)) return undefined;
      const length = bytes.readUInt32LE(0);
      if (length < IN_HEADER_BYTES || length > bytes.length) {
        throw new TakeoverError(`the inbox is damaged: a request has ${length} bytes`);
      }
      open.set(unique, this.#begin(Buffer.from(bytes.subarray(0, length))));
      return open.get(unique);
    };
    const { calls } = this.#c.intents;
    for (const { record, bytes } of calls.inheritedRequests()) {
      const request = keep(Buffer.from(bytes));
      if (request === undefined) calls.freeRequest(record);
      else request.record = record;
    }
    for (const buffer of this.#buffers.takeAll()) {
      const request = keep(buffer);
      if (request === undefined) this.#buffers.give(buffer);
      else {
        request.buffer = buffer;
        this.#movable.push(request);
      }
    }
    calls.resumed();
    return [...open.values()].sort((a, b) => a.call.number - b.call.number);
  }

  tryTake(): Buffer | undefined {
    if (!this.#buffers.hasFree) this.#makeRoom();
    return this.#buffers.take();
  }

  take(): Buffer | Promise<Buffer> {
    return (
      this.tryTake() ??
      new Promise((resolve) => {
        const timer = this.#c.timers.after(INBOX_PAUSE_MS_MAX, () => this.#moveOut(this.#movable[0]));
        this.#readers.push((buffer) => {
          timer.cancel();
          resolve(buffer);
        });
      })
    );
  }

  give(buffer: Buffer): void {
    const reader = this.#readers.shift();
    if (reader === undefined) this.#buffers.give(buffer);
    else reader(buffer);
  }

  filled(buffer: Buffer, length: number): ReadRequest {
    // The last buffer must be able to become free without a reply.
    const staysPut = length > COPIED_REQUEST_BYTES_MAX && this.#makeRoom();
    const bytes = buffer.subarray(0, length);
    const request = this.#begin(staysPut ? bytes : Buffer.from(bytes));
    request.buffer = buffer;
    if (!staysPut) this.#movable.push(request);
    return request;
  }

  /** Stops the timer. */
  close(): void {
    this.#buffers.close();
  }

  #begin(bytes: Buffer): KeptRequest {
    const request = new KeptRequest(bytes, this.#c.intents.calls.begin(peekUnique(bytes) ?? 0));
    request.call.afterReply(() => {
      this.#c.intents.calls.freeRequest(request.record);
      this.#leaveBuffer(request);
    });
    return request;
  }

  /** Returns whether a buffer is free. */
  #makeRoom(): boolean {
    if (!this.#buffers.hasFree) this.#moveOut(this.#movable.find(isSmall));
    return this.#buffers.hasFree || this.#buffers.grow();
  }

  #moveOut(request: KeptRequest | undefined): void {
    if (request === undefined) return;
    request.record = this.#c.intents.calls.keepRequest(request.bytes);
    this.#leaveBuffer(request);
  }

  #leaveBuffer(request: KeptRequest): void {
    const { buffer } = request;
    if (buffer === undefined) return;
    request.buffer = undefined;
    const at = this.#movable.lastIndexOf(request);
    if (at >= 0) this.#movable.splice(at, 1);
    this.give(buffer);
  }
}
