import { Socket } from 'node:net';
import type { Readable } from 'node:stream';
import { KIB } from '../../base/limits.ts';
import { isEnabled } from './switches.ts';

/**
 * node:http2 makes a buffer for each piece of a stream, and passes it through a Readable. A block
 * has 128 pieces for each MiB. Sockets can read into one given buffer instead (option `onread`).
 * HTTP/2 streams run the same code, but lack the option. So its private members are set here.
 */

interface StreamHandle {
  useUserBuffer?(buffer: Uint8Array): void;
}

/** Streams share it, because each piece is consumed before the next one is read. */
const SCRATCH = Buffer.allocUnsafeSlow(64 * KIB);

const memberOf = (object: object, name: string): symbol | undefined =>
  Object.getOwnPropertySymbols(object).find(({ description }) => description === name);

let socketMembers: readonly (symbol | undefined)[] | undefined;

/**
 * From now on, `stream` emits no `data`. `onChunk` gets its bytes, also while it is paused, and
 * must copy them before it returns. The stream must have no buffered bytes.
 *
 * Returns the function that has to follow each `resume`. Undefined if nothing has changed, because
 * Node.js lacks a member.
 */
export function borrowChunks(
  stream: Readable,
  onChunk: (bytes: Buffer, length: number) => void,
): (() => void) | undefined {
  if (!isEnabled('http2-buffer')) return undefined;
  if (socketMembers === undefined) {
    const socket = new Socket();
    socketMembers = ['kBuffer', 'kBufferCb', 'kBufferGen'].map((name) => memberOf(socket, name));
  }
  const [buffer, callback, generator] = socketMembers;
  const members = stream as unknown as Record<symbol, unknown>;
  const handleKey = memberOf(stream, 'kHandle');
  const handle = handleKey && (members[handleKey] as StreamHandle | undefined);
  if (!buffer || !callback || !generator || handle?.useUserBuffer === undefined) return undefined;
  members[buffer] = SCRATCH;
  members[generator] = null;
  members[callback] = (length: number): boolean => {
    onChunk(SCRATCH, length);
    // False stops the window updates, as a full Readable does.
    return !stream.isPaused();
  };
  handle.useUserBuffer(SCRATCH);
  // The Readable still waits for the answer to its last `_read`, and does not call it again.
  return () => stream._read(0);
}
