import { contentType } from 'mime-types';
import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import { requireAccess } from '../../../client/files/person/tree-rights.ts';
import { find } from '../../../client/files/resolve.ts';
import { completeEntries, type ListingPosition, listEntries } from '../../../client/vfs/listing.ts';
import { R_OK } from '../../../core/access/permission.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import { stateOf } from '../conditions.ts';
import { type ContentReply, contentReply } from '../content-reply.ts';
import type { GatewayContext } from '../context.ts';
import { describeListed, describePath, type Listed } from '../describe.ts';
import { withOwners, withUsage } from '../details.ts';
import { decodeName, encodeName, encodePath, parsePath } from '../path.ts';
import { CONTENT_HEADERS, disposition, flagOf, json, numberOf } from '../replies.ts';
import { sendFile } from '../send-file.ts';
import { sortedPage } from './sorted-list.ts';

/**
 * GET and HEAD /v1/files/PATH: the content of a file. If the path ends with a slash, the entries of
 * a directory.
 */
export async function getFile(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { signal } = request;
  const path = parsePath(request.rest);
  if (path.directory) return await listDirectory(context, request);
  const { attr } = await find(context.tree, path, { followLast: true }, signal);
  if (isDirectory(attr)) throw new FsError('EISDIR', 'add a slash to the path to list a directory');
  return await namedFileReply(context, request, attr, path.names.at(-1) ?? EMPTY_BYTES);
}

/** `fileReply` with the type that the name stands for. Throws EOPNOTSUPP. */
export async function namedFileReply(
  context: GatewayContext,
  request: HttpRequest,
  attr: Attr,
  name: Uint8Array,
): Promise<HttpReply> {
  if (!isRegular(attr)) throw new FsError('EOPNOTSUPP', 'only regular files can be read');
  const download = flagOf(request.query['download'], 'download');
  return await fileReply(context, request, attr, {
    'content-type': typeOf(name),
    ...(download && { 'content-disposition': disposition(name) }),
  });
}

/** The answer to GET or HEAD of a regular file. `described` are the headers about its content. */
export async function fileReply(
  context: GatewayContext,
  request: HttpRequest,
  attr: Attr,
  described: Readonly<Record<string, string>>,
): Promise<HttpReply> {
  const { method, headers, signal } = request;
  // `Range` applies only to GET (RFC 9110, 14.2).
  const asked = method === 'HEAD' ? { ...headers, range: undefined } : headers;
  const answer = (file: Attr): ContentReply =>
    contentReply(
      asked,
      { ...stateOf(file), size: file.size },
      CONTENT_HEADERS,
      described,
      context.datesOf(request),
    );
  if (method !== 'HEAD') return await sendFile(context, attr.ino as Ino, signal, answer);
  await requireAccess(context.tree, attr.ino, R_OK, signal);
  return answer(attr).reply;
}

/** The type that the extension of a name stands for. */
export function typeOf(name: Uint8Array): string {
  const extension = /\.[A-Za-z0-9]+$/.exec(textOf(name))?.[0];
  return (extension !== undefined && contentType(extension)) || 'application/octet-stream';
}

/** GET /v1/list/PATH: a page of entries, in the byte order of their names or by `sort`. */
export async function listDirectory(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { query, signal } = request;
  const { tree } = context;
  const { meta } = tree;
  const path = parsePath(request.rest);
  const limit = numberOf(query['limit'], 'limit', READDIR_ENTRIES_MAX, READDIR_ENTRIES_MAX);
  const from = query['sort'] === undefined ? positionOf(query['after']) : undefined;
  const names: Uint8Array[] = [];
  const { attr } = await find(tree, { ...path, directory: true }, { followLast: true, names }, signal);
  const [asked, real] = [path.names, names].map((each) => encodePath([...context.top, ...each]));
  const shown = { path: asked, ...(real !== asked && { realPath: real }) };
  const details = flagOf(query['details'], 'details');
  const described = async (found: readonly Listed[]): Promise<object[]> =>
    (details ? await withOwners(context.overview, await withUsage(tree, found, signal)) : found).map(
      describeListed,
    );
  if (from === undefined) {
    const page = await sortedPage(context, attr.ino as Ino, limit, request);
    return json(200, { ...shown, ...page, entries: await described(page.entries) });
  }
  const { entries, end, next } = await listEntries(meta, attr.ino as Ino, from, limit, true, signal);
  return json(200, {
    ...shown,
    entries: await described(await completeEntries(meta, attr.ino as Ino, entries, signal)),
    next: end ? null : `${encodeName(next.after)}/${next.startVersion}`,
  });
}

/** `after` is `next` of the previous page, or a name after which a new listing starts. */
function positionOf(after: string | undefined): ListingPosition {
  if (after === undefined) return { after: EMPTY_BYTES, startVersion: undefined };
  const [, name, startVersion] = /^(.*?)(?:\/(\d{1,15}))?$/s.exec(after) ?? [];
  return {
    after: decodeName(name ?? ''),
    startVersion: startVersion === undefined ? undefined : Number(startVersion),
  };
}

/** GET /v1/stat/PATH: lstat(2). */
export async function statFile(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const path = parsePath(request.rest);
  const { attr } = await find(context.tree, path, { followLast: false }, request.signal);
  return json(200, describePath([...context.top, ...path.names], attr));
}
