import { raceAbort } from '../../base/async.ts';
import { EMPTY_BYTES } from '../../base/bytes.ts';
import { FsError } from '../../base/errno.ts';
import type { NewContent } from './replace-file.ts';

/** Text becomes UTF-8. A stream of node:stream, a web stream and a generator are iterables. */
export type Content =
  | string
  | Uint8Array
  | AsyncIterable<string | Uint8Array>
  | Iterable<string | Uint8Array>;

const encoder = new TextEncoder();

export const bytesOf = (text: string | Uint8Array = EMPTY_BYTES): Uint8Array =>
  typeof text === 'string' ? encoder.encode(text) : text;

/** Content in pieces of bytes. */
export function piecesOf(content: Content, signal: AbortSignal | undefined): NewContent['content'] {
  if (typeof content === 'string') return [encoder.encode(content)];
  if (content instanceof Uint8Array) return [content];
  // A stream of node:stream may fail before it is read. Without a listener, that ends the process.
  // The iteration throws the error later.
  (content as { on?(event: 'error', listener: () => void): unknown }).on?.('error', () => undefined);
  return signal === undefined ? encoded(content) : untilAborted(encoded(content), signal);
}

/** Throws EINTR when `signal` is aborted, also while the source stalls. */
async function* untilAborted<T>(
  source: AsyncGenerator<T, void>,
  signal: AbortSignal,
): AsyncGenerator<T, void> {
  const interrupted = (): FsError => new FsError('EINTR');
  try {
    for (;;) {
      const next = await raceAbort(source.next(), signal, interrupted);
      if (next.done === true) return;
      yield next.value;
    }
  } finally {
    // A stalled source ends only after its next piece.
    await raceAbort(source.return(), signal, interrupted);
  }
}

async function* encoded(content: Exclude<Content, string | Uint8Array>): AsyncGenerator<Uint8Array, void> {
  for await (const piece of content) yield typeof piece === 'string' ? encoder.encode(piece) : piece;
}
