import { retrying } from '../../base/async.ts';
import { hasCode } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { OpenFile } from '../../client/files/open-file.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { HttpReply, HttpStream } from '../../ports/http.ts';
import type { ContentReply } from './content-reply.ts';
import type { GatewayContext } from './context.ts';
import { GATEWAY_LOOKUPS_MAX } from './limits.ts';
import { downloadOf } from './places.ts';
import type { Slot } from './slots.ts';

/**
 * Sends a file, or a range of it. `answer` gets the attributes of the version that is sent, which
 * may be newer than its lookup. Only an answer with content waits for a place. Throws ESTALE, BUSY.
 */
export async function sendFile(
  context: GatewayContext,
  ino: Ino,
  signal: AbortSignal,
  answer: (attr: Attr) => ContentReply | Promise<ContentReply>,
): Promise<HttpReply> {
  const { tree, caller } = context;
  let place: Slot | undefined;
  let file: OpenFile | undefined;
  let body: HttpStream | undefined;
  const close = (): Promise<void> => Promise.resolve(file?.close()).finally(() => place?.[Symbol.dispose]());
  try {
    const opened = await OpenFile.open(tree, { caller, signal }, ino);
    file = opened;
    const { reply, range } = await answer(await opened.hold());
    if (range === undefined) return reply;
    place = await context.place(downloadOf(range.last + 1 - range.first), signal);
    // The client has the full length in its headers, so an error tells it that bytes are missing.
    body = { [Symbol.asyncIterator]: () => opened.stream(range.first, range.last + 1), close };
    return { ...reply, body };
  } finally {
    if (body === undefined) await close();
  }
}

/**
 * Repeats a request if the file was removed between its lookup and its use. Its name may lead to
 * another file by then.
 */
export const repeatingStale = <T>(work: () => Promise<T>): Promise<T> =>
  retrying(GATEWAY_LOOKUPS_MAX, hasCode('ESTALE'), work);
