import { FsError } from '../../../base/errno.ts';
import { instantOfMs } from '../../../base/instant.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../base/limits.ts';
import type { OpenFile } from '../../../client/files/open-file.ts';
import { type NewContent, writeFileAt } from '../../../client/files/replace-file.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import { checkFile, etagOf, isConditional } from '../conditions.ts';
import type { GatewayContext } from '../context.ts';
import { digestedBody } from '../digest.ts';
import { GatewayError } from '../errors.ts';
import { newOwner } from '../new-owner.ts';
import { parsePath } from '../path.ts';
import { uploadOf } from '../places.ts';
import { empty, flagOf, numberOf } from '../replies.ts';
import { checkId, dropUpload, joinParts, returnParts } from './uploads.ts';

/** PUT /v1/files/PATH: the content is the body, or the parts of the upload that `upload` names. */
export async function putFile(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { headers, query, signal } = request;
  const path = parsePath(request.rest);
  if (path.directory) throw new FsError('EISDIR', 'the path of a file must not end with a slash');
  if (headers['content-range'] !== undefined) {
    throw new GatewayError('BAD_REQUEST', 'upload the whole file, without Content-Range');
  }
  if (Number(headers['content-length'] ?? 0) > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  const content = digestedBody(request);
  const finishing = finishingOf(context, request);
  using _slot = await context.place(uploadOf(request), request.signal);
  const uploaded = await writeFileAt(context.tree, path, {
    parents: flagOf(query['parents'], 'parents'),
    content,
    caller: await newOwner(context, path, request),
    check: isConditional(headers) ? (old) => checkFile(headers, old) : undefined,
    ...finishing,
    signal,
  }).catch(async (thrown: unknown) => {
    if (query['upload'] !== undefined) await returnParts(context, query['upload']).catch(() => undefined);
    throw thrown instanceof FsError && thrown.code === 'EBUSY' ? new FsError('EISDIR') : thrown;
  });
  // The file is complete. If its parts cannot be removed now, they are removed after a week.
  if (query['upload'] !== undefined) await dropUpload(context, query['upload']).catch(() => undefined);
  return empty(uploaded.created ? 201 : 204, { etag: etagOf(uploaded.attr) });
}

/** Gives a new file the parts of an upload and a modification time, before it has a name. */
function finishingOf(
  context: GatewayContext,
  request: HttpRequest,
): Pick<NewContent, 'prepare' | 'describe'> {
  const { headers, query, signal } = request;
  const { upload, size, modified } = query;
  if (upload !== undefined) checkId(upload);
  if (upload !== undefined && Number(headers['content-length'] ?? 0) > 0) throw unwantedBody();
  const length = numberOf(size, 'size', 0, FILE_SIZE_BYTES_MAX);
  const ms = numberOf(modified, 'modified', 0, Number.MAX_SAFE_INTEGER);
  const describe = ms > 0 ? () => ({ attributes: { mtime: instantOfMs(ms) } }) : undefined;
  if (upload === undefined) return { describe };
  const prepare = async (file: OpenFile): Promise<void> => {
    // A chunked body has no Content-Length.
    if ((await file.attributes()).size > 0) throw unwantedBody();
    await joinParts(context, upload, length, file, signal);
  };
  return { prepare, describe };
}

const unwantedBody = (): GatewayError =>
  new GatewayError('BAD_REQUEST', 'a file that is made of an upload has no body');
