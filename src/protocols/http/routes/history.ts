import { compareBytes, EMPTY_BYTES } from '../../../base/bytes.ts';
import { dateOf, roundedUp } from '../../../base/instant.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { Restored } from '../../../client/files/history/restoring.ts';
import type { FileVersion } from '../../../client/files/history/versions.ts';
import { splitNames } from '../../../client/files/tree-path.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import { describeInfo } from '../describe.ts';
import { GatewayError } from '../errors.ts';
import { GATEWAY_FOUND_MAX } from '../limits.ts';
import { atOf } from '../past.ts';
import { decodeName, encodeName, encodePath, parsePath, parseRooted } from '../path.ts';
import { flagOf, json, numberOf } from '../replies.ts';

/** The first `limit` items that fit, and whether these are all. */
async function firstOf<T>(
  items: AsyncIterable<T>,
  { query }: HttpRequest,
  fits: (item: T) => boolean = () => true,
): Promise<{ readonly first: T[]; readonly complete: boolean }> {
  const limit = numberOf(query['limit'], 'limit', GATEWAY_FOUND_MAX, GATEWAY_FOUND_MAX);
  const first: T[] = [];
  for await (const item of items) {
    if (!fits(item)) continue;
    if (first.length === limit) return { first, complete: false };
    first.push(item);
  }
  return { first, complete: true };
}

function describeVersion(name: Uint8Array, version: FileVersion): object {
  const { event, type, time, info, at, snapshots, current, client, key, uid } = version;
  return {
    event,
    type,
    time: time?.toISOString() ?? null,
    at: at ?? null,
    snapshots,
    current,
    by: { client: client ?? null, key: key ?? null, uid: uid ?? null },
    entry: info === undefined ? null : describeInfo(name, info),
  };
}

/** GET /v1/history/PATH: the versions of all files that had this path, newest first. */
export async function listVersions(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { names } = parsePath(request.rest);
  const all = context.history.versions(bytesOfNames(names), request);
  using _slot = await context.place('listings', request.signal);
  const { first, complete } = await firstOf(all, request);
  const versions = first.map((version) => describeVersion(names.at(-1) ?? EMPTY_BYTES, version));
  return json(200, { path: encodePath(names), versions, complete });
}

/** GET /v1/deleted/PATH: the names that a directory has lost, in their byte order. */
export async function listDeleted(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { names } = parsePath(request.rest);
  const after = request.query['after'] === undefined ? EMPTY_BYTES : decodeName(request.query['after']);
  const nameOf = ({ path }: { readonly path: Uint8Array }): Uint8Array => splitNames(path).at(-1)!;
  const all = context.history.deleted(bytesOfNames(names), request);
  using _slot = await context.place('listings', request.signal);
  const { first, complete } = await firstOf(all, request, (file) => compareBytes(nameOf(file), after) > 0);
  const deleted = first.map((file) => {
    const name = nameOf(file);
    return { name: textOf(name), encoded: encodeName(name), ...describeVersion(name, file) };
  });
  return json(200, { path: encodePath(names), deleted, next: complete ? null : deleted.at(-1)?.encoded });
}

/** GET /v1/snapshots/PATH: the snapshots of a directory and of those above it, newest first. */
export async function listSnapshots(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { names } = parsePath(request.rest);
  const { first, complete } = await firstOf(context.history.snapshotsOn(names, request.signal), request);
  const snapshots = first.map(({ snapshot: { name, time = { sec: 0, nsec: 0 } }, depth }) => ({
    name,
    path: encodePath(names.slice(0, depth)),
    time: dateOf(roundedUp(time)).toISOString(),
  }));
  return json(200, { path: encodePath(names), snapshots, complete });
}

/** POST /v1/restore/PATH?at=WHEN: copies a file or a tree as it was. */
export async function restorePath(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { query, signal } = request;
  const { names } = parsePath(request.rest);
  const at = atOf(request);
  if (at === undefined) throw new GatewayError('BAD_REQUEST', 'say what to restore: ?at=WHEN');
  const to = query['to'] === undefined ? undefined : parseRooted(query['to']).names;
  const options = {
    at,
    to: to && bytesOfNames(to),
    replace: flagOf(query['replace'], 'replace'),
    keepExtension: flagOf(query['keepExtension'], 'keepExtension'),
    skipMissing: flagOf(query['skipMissing'], 'skipMissing'),
    signal,
  };
  using _slot = await context.place('small uploads', signal);
  return restoredReply(to ?? names, await context.history.restore(bytesOfNames(names), options));
}

/** POST /v1/undelete/PATH: brings back what was deleted, and replaces nothing. */
export async function undeletePath(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { query, signal } = request;
  const { names } = parsePath(request.rest);
  const options = {
    at: atOf(request),
    all: flagOf(query['all'], 'all'),
    skipMissing: flagOf(query['skipMissing'], 'skipMissing'),
    signal,
  };
  using _slot = await context.place('small uploads', signal);
  return restoredReply(names, await context.history.undelete(bytesOfNames(names), options));
}

function restoredReply(names: readonly Uint8Array[], restored: Restored): HttpReply {
  const { at, time, files, directories, bytes, skipped, replaced, paths, omitted } = restored;
  const earlier = restored.earlier ?? restored.former;
  return json(201, {
    path: encodePath(names),
    ...{ at, time: time.toISOString(), files, directories, bytes, skipped, earlier, paths, omitted },
    replaced: replaced ?? null,
    settings: restored.settings,
    partial: restored.partial,
  });
}
