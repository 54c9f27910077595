import { KIB } from '../base/limits.ts';

/** Smaller buffers are cheap as garbage. */
const REUSED_BYTES_MIN = 128 * KIB;
/** A buffer serves for no less than this part of its length. */
const USED_PART_MIN = 3 / 4;
/** Beyond it, the oldest idle buffer is forgotten. */
const IDLE_BUFFERS_MAX = 256;

/**
 * Uses the buffers of written data again. As garbage they would stay until a collection of the
 * whole heap, and a stream of writes would cause one after the other.
 *
 * Idle buffers are held weakly, so a mount that has stopped writing does not keep them.
 */
export class WriteMemory {
  /** Buffers in use of which no view has left the write path. */
  readonly #owned = new WeakSet<ArrayBufferLike>();
  readonly #idle: { readonly bytes: number; readonly buffer: WeakRef<ArrayBufferLike> }[] = [];
  /** Committed content that the cluster does not have yet. It is not unflushed data any more. */
  pinnedBytes = 0;
  /** Ranges of unflushed data. Each has a buffer of its own. */
  dirtyRuns = 0;
  /** The bytes of these ranges. */
  dirtyBytes = 0;

  /** The result may have old content. */
  take(bytes: number): Uint8Array {
    if (bytes < REUSED_BYTES_MIN) return new Uint8Array(bytes);
    const buffer = this.#takeIdle(bytes) ?? new ArrayBuffer(bytes);
    this.#owned.add(buffer);
    return new Uint8Array(buffer, 0, bytes);
  }

  /** Some reader keeps `view` for an unknown time. Its buffer is never used again. */
  expose(view: Uint8Array): void {
    this.#owned.delete(view.buffer);
  }

  /** No part of the buffer of `view` is needed any more, unless it was exposed. */
  give(view: Uint8Array): void {
    if (!this.#owned.delete(view.buffer)) return;
    if (this.#idle.length >= IDLE_BUFFERS_MAX) this.#idle.shift();
    this.#idle.push({ bytes: view.buffer.byteLength, buffer: new WeakRef(view.buffer) });
  }

  #takeIdle(bytes: number): ArrayBufferLike | undefined {
    for (let i = this.#idle.length - 1; i >= 0; i--) {
      const idle = this.#idle[i]!;
      if (idle.bytes < bytes || bytes < idle.bytes * USED_PART_MIN) continue;
      this.#idle.splice(i, 1);
      const buffer = idle.buffer.deref();
      if (buffer !== undefined) return buffer;
    }
    return undefined;
  }
}
