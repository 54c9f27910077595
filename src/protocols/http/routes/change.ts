import * as z from 'zod';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, RENAME_NOREPLACE } from '../../../base/posix.ts';
import { decodeText } from '../../../base/text-file.ts';
import { makeDirectoryAt } from '../../../client/files/make-directory.ts';
import { removeChecked, removeFile } from '../../../client/files/remove-file.ts';
import { removeTree } from '../../../client/files/remove-tree.ts';
import { type Entry, type Place, resolveName } from '../../../client/files/resolve.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import { checkFile, isConditional } from '../conditions.ts';
import type { GatewayContext } from '../context.ts';
import { describePath } from '../describe.ts';
import { GatewayError } from '../errors.ts';
import { GATEWAY_DELETE_ENTRIES_MAX, GATEWAY_JSON_BYTES_MAX } from '../limits.ts';
import { newOwner } from '../new-owner.ts';
import { parsePath, parseRooted } from '../path.ts';
import { empty, flagOf, json } from '../replies.ts';
import { bytesUpTo } from '../upload.ts';

/** POST /v1/mkdir/PATH. */
export async function makeDirectory(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { signal } = request;
  const path = parsePath(request.rest);
  const parents = flagOf(request.query['parents'], 'parents');
  const caller = await newOwner(context, path, request);
  const { attr, created } = await makeDirectoryAt({ caller, signal }, context.tree, path, { parents });
  return json(created ? 201 : 200, describePath(path.names, attr));
}

/**
 * DELETE /v1/files/PATH: deletes a file, a symbolic link, an empty directory, or with `recursive` a
 * directory tree.
 */
export async function deleteFile(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { headers, query, signal } = request;
  const { tree, caller } = context;
  const ctx = { caller, signal };
  const path = parsePath(request.rest);
  const { entry, attr } = await resolveName(tree, path, signal);
  if (attr === undefined) throw new FsError('ENOENT');
  if (entry === undefined) throw new FsError('EBUSY');
  if (!isDirectory(attr)) {
    if (!isConditional(headers)) await removeFile(ctx, tree, entry);
    else await removeChecked(ctx, tree, entry, attr, (found) => checkFile(headers, found));
    return empty(204);
  }
  if (isConditional(headers)) throw new GatewayError('BAD_REQUEST', 'conditions apply only to files');
  if (!flagOf(query['recursive'], 'recursive')) {
    await tree.files.rmdir(ctx, entry.parent, entry.name);
    return empty(204);
  }
  const root = { ...entry, ino: attr.ino as Ino };
  const { removed, done } = await removeTree(ctx, tree, root, GATEWAY_DELETE_ENTRIES_MAX);
  return json(done ? 200 : 202, { removed, done });
}

const renameSchema = z.strictObject({ from: z.string(), to: z.string(), noReplace: z.boolean().optional() });

/** POST /v1/rename: atomic, like rename(2). The paths are percent-encoded, as in a URL. */
export async function renameFile(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { signal } = request;
  const wanted = renameSchema.safeParse(await jsonBody(request));
  if (!wanted.success) {
    throw new GatewayError(
      'BAD_REQUEST',
      'the body must be {"from": PATH, "to": PATH, "noReplace": BOOLEAN}',
    );
  }
  const { from, to, noReplace } = wanted.data;
  const source = await resolveName(context.tree, parseRooted(from), signal);
  if (source.attr === undefined) throw new FsError('ENOENT');
  const old = entryOf(source);
  const path = parseRooted(to);
  // A slash at the end requires that a directory is moved. The new name need not exist (rename(2)).
  if (path.directory && !isDirectory(source.attr)) throw new FsError('ENOTDIR');
  const target = entryOf(await resolveName(context.tree, path, signal));
  const flags = noReplace === true ? RENAME_NOREPLACE : 0;
  const ctx = { caller: context.caller, signal };
  await context.tree.files.rename(ctx, old.parent, old.name, target.parent, target.name, flags);
  return empty(204);
}

function entryOf({ entry }: Place): Entry {
  if (entry === undefined) throw new FsError('EBUSY');
  return entry;
}

/** Throws TOO_LARGE, BAD_REQUEST. */
export async function jsonBody({ body }: HttpRequest): Promise<unknown> {
  const tooLarge = (): Error =>
    new GatewayError('TOO_LARGE', `the body has more than ${GATEWAY_JSON_BYTES_MAX} bytes`);
  const bytes = await bytesUpTo(body, GATEWAY_JSON_BYTES_MAX, tooLarge);
  try {
    return JSON.parse(decodeText(bytes, { fatal: true }));
  } catch {
    throw new GatewayError('BAD_REQUEST', 'the body is not JSON');
  }
}
