import { isUtf8 } from 'node:buffer';
import { equalBytes } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { NAME_BYTES_MAX } from '../../../base/limits.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { isSymlink } from '../../../base/posix.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { Names } from '../../../client/files/history/past.ts';
import { directoryAt, type Entry, type Place, resolve } from '../../../client/files/resolve.ts';
import type { Work } from '../../../client/files/tree.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import { hostOf } from '../browser-address.ts';
import { GatewayError } from '../errors.ts';
import { decodeName, encodeName } from '../path.ts';
import type { Call } from './call.ts';

export const DAV_ROOT = '/dav';

/** The end of a path. Without `entry` and `attr`, a folder on the way is missing. */
export interface Resource extends Place {
  /** The path as the client has written it. Answers repeat it. */
  readonly asked: Names;
  /** The path in the tree of the client, without symbolic links. */
  readonly names: Names;
  /** The path has led through a symbolic link. */
  readonly isLinked: boolean;
}

export interface Existing extends Resource {
  readonly attr: Attr;
}

/**
 * The names of a path below DAV_ROOT. Clients add or omit the last slash as they like, and some
 * double a slash. Throws BAD_PATH.
 */
export const namesOf = (rest: string): Names =>
  rest
    .split('/')
    .filter((part) => part !== '')
    .map(decodeName);

export const hrefOf = (names: Names, isFolder: boolean): string =>
  `${[DAV_ROOT, ...names.map(encodeName)].join('/')}${isFolder ? '/' : ''}`;

/** File managers have schemes of their own: `webdavs` in KDE, and `davs` in GNOME. */
const URL_PARTS = /^(?:(?:http|webdav|dav)s?:\/\/(?:[^/]*@)?([^/]*))?(\/[^?]*)/i;

/**
 * The names of a URL in a header. Undefined if it leads elsewhere. Scheme and port do not count,
 * because a proxy changes them. Throws BAD_PATH.
 */
export function namesOfUrl({ request: { headers }, hosts }: Call, url: string): Names | undefined {
  const [, authority, path = ''] = URL_PARTS.exec(url) ?? [];
  const own = [headers['host'] ?? '', ...(headers['x-forwarded-host']?.split(/\s*,\s*/) ?? [])].map(hostOf);
  if (authority !== undefined && ![...own, ...hosts].includes(hostOf(authority))) return undefined;
  if (!`${path}/`.startsWith(`${DAV_ROOT}/`)) return undefined;
  // Some clients leave spaces and UTF-8 unencoded. Each character of a header is one byte.
  const encoded = path.replace(/[ \x80-\xff]/g, (byte) => `%${byte.charCodeAt(0).toString(16)}`);
  return namesOf(encoded.slice(DAV_ROOT.length));
}

/** Throws ELOOP. */
export async function locate(call: Call, asked: Names, followLast: boolean): Promise<Resource> {
  const isApple = /WebDAVFS|Darwin/.test(call.request.headers['user-agent'] ?? '');
  const path = { names: isApple ? await spelledAsStored(call, asked) : asked, directory: false };
  const names: Uint8Array[] = [];
  const place = await resolve(call.tree, path, { followLast, names }, call.ctx.signal).catch(
    unless('ENOENT', 'ENOTDIR'),
  );
  const isLinked = !equalBytes(bytesOfNames(names), bytesOfNames(path.names));
  return { asked, names, isLinked, entry: place?.entry, attr: place?.attr };
}

/** What the URL of the request names. */
export const locateTarget = (call: Call, followLast = true): Promise<Resource> =>
  locate(call, namesOf(call.request.rest), followLast);

/** The target of a symbolic link. A client sees that, and its conditions are about that. */
export async function shownAs(call: Call, resource: Resource): Promise<Resource> {
  if (resource.attr === undefined || !isSymlink(resource.attr)) return resource;
  return (await locate(call, resource.asked, true).catch(unless('ELOOP', 'EACCES'))) ?? resource;
}

/** Throws ENOENT. */
export function existing(resource: Resource): Existing {
  if (resource.attr === undefined) throw new FsError('ENOENT');
  return { ...resource, attr: resource.attr };
}

/** The name that a request makes, replaces or removes. Throws CONFLICT, FORBIDDEN. */
export function entryOf({ entry, attr }: Resource): Entry {
  if (entry !== undefined) return entry;
  if (attr !== undefined) throw new GatewayError('FORBIDDEN', 'the top folder cannot be changed');
  throw new GatewayError('CONFLICT', 'a folder of this path does not exist');
}

/**
 * Apple's systems take both Unicode forms of a name for the same, and mostly send the decomposed
 * one (NFD). Each name becomes the form that exists. A new one is composed, as Linux and Windows
 * type it.
 */
async function spelledAsStored({ tree, ctx }: Work, asked: Names): Promise<Names> {
  const names: Uint8Array[] = [];
  for (const [index, name] of asked.entries()) {
    const text = isUtf8(name) ? textOf(name) : '';
    const [composed, decomposed] = [text.normalize('NFC'), text.normalize('NFD')];
    if (composed === decomposed) {
      names.push(name);
      continue;
    }
    const above = await directoryAt(tree, names, ctx.signal).catch(unless('ENOENT', 'ENOTDIR'));
    if (above === undefined) return [...names, ...asked.slice(index)];
    const forms = [text, composed, decomposed].map((form) => Buffer.from(form));
    let found: Uint8Array | undefined;
    for (const form of forms.filter(({ length }) => length <= NAME_BYTES_MAX)) {
      if (found === undefined && (await tree.meta.lookup(above.ino as Ino, form, ctx.signal))) {
        found = form;
      }
    }
    names.push(found ?? (text === decomposed ? Buffer.from(composed) : name));
  }
  return names;
}

/** The header `Depth`, which is `infinity` if it is absent. Throws BAD_REQUEST. */
export function depthOf<T extends string>({ request }: Call, ...allowed: readonly T[]): T {
  const given = (request.headers['depth'] ?? 'infinity').toLowerCase();
  const depth = allowed.find((value) => value === given);
  if (depth === undefined) throw new GatewayError('BAD_REQUEST', `Depth must be ${allowed.join(' or ')}`);
  return depth;
}
