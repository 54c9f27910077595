import { offAbort, onAbort } from '../../../base/abort.ts';
import { FsError } from '../../../base/errno.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { Changes, type FileChange } from '../../../client/files/changes.ts';
import { requireAccess } from '../../../client/files/person/tree-rights.ts';
import { directoryAt } from '../../../client/files/resolve.ts';
import { splitNames } from '../../../client/files/tree-path.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import { ChangesUpTo } from '../../../gen/ringfs/v1/journal.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import { GatewayError } from '../errors.ts';
import { encodePath, parsePath } from '../path.ts';
import { json, numberOf } from '../replies.ts';

/** Each page waits up to 3 s at the leader. Proxies commonly wait 30 s or more for an answer. */
const PAGES_MAX = 8;

/**
 * GET /v1/changes/PATH: the changes at and below a directory after the cursor `since`. It waits for
 * the first one. Without `since`, the answer has only the cursor of now.
 */
export async function listChanges(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { tree, added: notBefore, stopping } = context;
  const { names } = parsePath(request.rest);
  const depth = numberOf(request.query['depth'], 'depth', Number.POSITIVE_INFINITY, DIRECTORY_WALK_MAX);
  let since = request.query['since'];
  if (since === '') throw new GatewayError('BAD_REQUEST', 'since must be a cursor');
  if (since === undefined) {
    const attr = await directoryAt(tree, names, request.signal);
    await requireAccess(tree, attr.ino, R_OK | X_OK, request.signal);
  }
  const path = bytesOfNames(names);
  const isNear = (other: Uint8Array | undefined): boolean =>
    other !== undefined && splitNames(other).length - names.length <= depth;
  using wait = linked(request.signal, stopping);
  const { signal } = wait;
  for (let pages = 1; ; pages++) {
    const options = { since: since ?? '', upTo: ChangesUpTo.NEXT, notBefore, signal };
    const { changes, cursor } = await new Changes(tree).page(path, options).catch((thrown: unknown) => {
      if (signal.aborted && since !== undefined) return { changes: [], cursor: since };
      if (signal.aborted) throw new FsError('EINTR');
      const isGone = thrown instanceof FsError && (thrown.code === 'ESTALE' || thrown.code === 'EOVERFLOW');
      throw isGone ? new GatewayError('CURSOR_EXPIRED', thrown.reason) : thrown;
    });
    const near = changes.filter((change) => isNear(change.path) || isNear(change.from));
    const isLast = since === undefined || pages === PAGES_MAX || signal.aborted;
    if (near.length > 0 || isLast) return json(200, { changes: near.map(describeChange), cursor });
    since = cursor;
  }
}

/** Unlike AbortSignal.any, it leaves nothing in a signal that lives as long as the process. */
function linked(...signals: (AbortSignal | undefined)[]): Disposable & { readonly signal: AbortSignal } {
  const either = new AbortController();
  const abort = (): void => either.abort();
  for (const signal of signals) onAbort(signal, abort);
  if (signals.some((signal) => signal?.aborted)) abort();
  return {
    signal: either.signal,
    [Symbol.dispose]: () => {
      for (const signal of signals) offAbort(signal, abort);
    },
  };
}

/** The clients of a gateway do not learn the machines of others. */
function describeChange({ type, path, from, fileType, ino, withEntries, time }: FileChange): object {
  const encoded = (bytes: Uint8Array): string => encodePath(splitNames(bytes));
  return { type, path: encoded(path), from: from && encoded(from), fileType, ino, withEntries, time };
}
