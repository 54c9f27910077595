import { EMPTY_BYTES } from '../../../../base/bytes.ts';
import { asFsError, FsError } from '../../../../base/errno.ts';
import type { Ino } from '../../../../base/ids.ts';
import { FILE_SIZE_BYTES_MAX } from '../../../../base/limits.ts';
import { isDirectory, isRegular } from '../../../../base/posix.ts';
import { textOf } from '../../../../client/files/file-info.ts';
import { SMALL_FILE_BYTES_MAX } from '../../../../client/files/limits.ts';
import { makeDirectory } from '../../../../client/files/make-directory.ts';
import type { Description } from '../../../../client/files/new-content.ts';
import { removeChecked } from '../../../../client/files/remove-file.ts';
import { removeTree } from '../../../../client/files/remove-tree.ts';
import type { HttpReply } from '../../../../ports/http.ts';
import { etagOf, lastModified, stateOf } from '../../conditions.ts';
import { digestedBody } from '../../digest.ts';
import { GatewayError } from '../../errors.ts';
import { uploadOf } from '../../places.ts';
import { CONTENT_HEADERS, empty } from '../../replies.ts';
import { namedFileReply } from '../../routes/read.ts';
import { checkedBody } from '../../upload.ts';
import type { Call } from '../call.ts';
import { permit } from '../locks/permit.ts';
import { depthOf, entryOf, existing, hrefOf, locateTarget, type Resource, shownAs } from '../resource.ts';
import { ownerAt, save } from '../save.ts';
import { traitsOfDocument } from '../vacated-names.ts';

const FOLDER_TEXT =
  'This is a WebDAV folder of RingFS. Open its address in a file manager. The web page is at /.\n';

const notAllowed = (message: string): GatewayError =>
  new GatewayError('METHOD_NOT_ALLOWED', message, {
    allow: 'OPTIONS, GET, HEAD, DELETE, PROPFIND, PROPPATCH, COPY, MOVE, LOCK, UNLOCK',
  });

/** GET and HEAD. */
export async function get(call: Call): Promise<HttpReply> {
  const { attr, names } = existing(await locateTarget(call));
  if (isDirectory(attr)) {
    const headers = { ...CONTENT_HEADERS, 'content-type': 'text/plain; charset=utf-8' };
    return { status: 200, headers, body: FOLDER_TEXT };
  }
  return await namedFileReply(call.context, call.request, attr, names.at(-1) ?? EMPTY_BYTES);
}

/** PUT: makes or replaces a file as a whole. */
export async function put(call: Call): Promise<HttpReply> {
  const { request, context } = call;
  const { headers } = request;
  if (headers['content-range'] !== undefined) {
    throw new GatewayError('BAD_REQUEST', 'upload the whole file, without Content-Range');
  }
  // The Finder sends chunks, and tells their sum. Some proxies drop such a body.
  const expected = wholeNumber(headers['x-expected-entity-length'], 'X-Expected-Entity-Length');
  if ((expected ?? Number(headers['content-length'] ?? 0)) > FILE_SIZE_BYTES_MAX) throw new FsError('EFBIG');
  // The header of ownCloud, with which rclone and apps of phones keep the time of a file.
  const modified = wholeNumber(headers['x-oc-mtime']?.replace(/\.\d*$/, ''), 'X-OC-Mtime');
  const content = digestedBody(request);
  const resource = await locateTarget(call);
  if (resource.attr !== undefined && isDirectory(resource.attr)) throw notAllowed('this is a folder');
  if (request.rest.endsWith('/')) throw notAllowed('the path of a file must not end with a slash');
  const describe = (size: number): Description => {
    if (expected !== undefined && size !== expected) {
      throw new GatewayError('INCOMPLETE', `the body has ${size} bytes, and ${expected} were announced`);
    }
    return modified === undefined ? {} : { attributes: { mtime: { sec: modified, nsec: 0 } } };
  };
  using _slot = await context.place(uploadOf(request), request.signal);
  const { attr, created } = await save(call, resource, {
    content,
    describe,
    // Each check of an existing file asks the cluster for its locks.
    checksLate: headers['expect'] === undefined && Number(headers['content-length']) <= SMALL_FILE_BYTES_MAX,
    check: (current) => permit(call, current, [{ resource: current, kind: 'write' }]),
  });
  const accepted = modified === undefined ? {} : { 'x-oc-mtime': 'accepted' };
  // The Finder begins a new file with an empty PUT, mostly in the same second as the real one.
  if (attr.size > 0) context.datesOf(request).note(stateOf(attr));
  // Without the date, a Mac would fetch its own file again.
  return empty(created ? 201 : 204, { etag: etagOf(attr), 'last-modified': lastModified(attr), ...accepted });
}

function wholeNumber(text: string | undefined, header: string): number | undefined {
  if (text === undefined) return undefined;
  if (/^-?\d{1,15}$/.test(text)) return Number(text);
  throw new GatewayError('BAD_REQUEST', `${header} must be a whole number`);
}

/** MKCOL: makes a folder. */
export async function mkcol(call: Call): Promise<HttpReply> {
  for await (const { length } of checkedBody(call.request)) {
    if (length > 0) throw new GatewayError('UNSUPPORTED_BODY', 'MKCOL takes no body');
  }
  const resource = await locateTarget(call, false);
  if (resource.attr !== undefined) throw notAllowed('the name exists');
  const entry = entryOf(resource);
  await permit(call, resource, [{ resource, kind: 'write' }]);
  const ctx = { ...call.ctx, caller: await ownerAt(call, resource) };
  await makeDirectory(ctx, call.tree, entry).catch((thrown: unknown) => {
    throw asFsError(thrown).code === 'EEXIST' ? notAllowed('the name exists') : thrown;
  });
  return empty(201);
}

/** The lock files and temporary files that Office, LibreOffice and macOS make for a save. */
const SCRATCH = /\/(~\$|\.~lock\.|\._)[^/]*$|\/(\.DS_Store|[^/]*\.tmp)$|\.sb-[0-9a-f]{8}-\w{6}(\/|$)/;

/**
 * A client takes a link for a folder, and may delete that file by file. Its requests are the same
 * as those for a single file. Throws FORBIDDEN.
 */
function refuseLinked({ isLinked, names }: Resource): void {
  if (!isLinked || SCRATCH.test(`/${names.map(textOf).join('/')}`)) return;
  const reason = `this path leads through a symbolic link; delete the real file at ${hrefOf(names, false)}`;
  throw new GatewayError('FORBIDDEN', reason);
}

/** DELETE: removes a file, a symbolic link, or a folder with all that is in it. */
export async function remove(call: Call): Promise<HttpReply> {
  const { ctx, tree, locks } = call;
  const resource = existing(await locateTarget(call, false));
  const entry = entryOf(resource);
  refuseLinked(resource);
  if (isDirectory(resource.attr)) {
    depthOf(call, 'infinity');
    await permit(call, resource, [{ resource, kind: 'remove' }]);
    const ended = [...locks.on(resource.attr.ino), ...(await locks.below(call, resource.attr))];
    await removeTree(ctx, tree, { ...entry, ino: resource.attr.ino as Ino }, Number.POSITIVE_INFINITY);
    await locks.end(ended);
    return empty(204);
  }
  let { ino } = resource.attr;
  await removeChecked(ctx, tree, entry, resource.attr, async (attr) => {
    if (attr === undefined) return;
    const current = { ...resource, attr };
    await permit(call, await shownAs(call, current), [{ resource: current, kind: 'remove' }]);
    if (isRegular(attr)) call.vacated.note(call.login, entry, await traitsOfDocument(call, attr));
    ({ ino } = attr);
  });
  await locks.end(locks.on(ino));
  return empty(204);
}
