import { FsError } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { OpenFile } from '../../client/files/open-file.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { HttpReply } from '../../ports/http.ts';
import type { ContentReply } from './content-reply.ts';
import type { GatewayContext } from './context.ts';
import { FileStream } from './file-stream.ts';
import { GATEWAY_LOOKUPS_MAX } from './limits.ts';

/**
 * Sends a file, or a range of it. `answer` gets the attributes of the version that is sent, which
 * may be newer than its lookup. Throws ESTALE, BUSY.
 */
export async function sendFile(
  { tree, caller, downloads }: GatewayContext,
  ino: Ino,
  signal: AbortSignal,
  answer: (attr: Attr) => ContentReply | Promise<ContentReply>,
): Promise<HttpReply> {
  const release = downloads.take();
  try {
    const file = await OpenFile.open(tree, { caller, signal }, ino);
    let streamed = false;
    try {
      const { reply, range } = await answer(await file.hold());
      if (range === undefined) return reply;
      streamed = true;
      return { ...reply, body: new FileStream(file, range, release) };
    } finally {
      if (!streamed) await file.close().finally(release);
    }
  } catch (thrown) {
    release();
    throw thrown;
  }
}

/**
 * Repeats a request if the file was removed between its lookup and its use. Its name may lead to
 * another file by then.
 */
export async function repeatingStale<T>(work: () => Promise<T>): Promise<T> {
  for (let attempt = 1; ; attempt++) {
    try {
      return await work();
    } catch (thrown) {
      const removed = thrown instanceof FsError && thrown.code === 'ESTALE';
      if (!removed || attempt === GATEWAY_LOOKUPS_MAX) throw thrown;
    }
  }
}
