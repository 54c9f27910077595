import { concatBytes, toBinary } from '../../../base/bytes.ts';
import { asFsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { dateOf } from '../../../base/instant.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { S_IFDIR, S_IFREG } from '../../../base/posix.ts';
import { modeWithoutListAt } from '../../../client/files/access-list.ts';
import { type FileInfo, infoOf, nameTest, textOf } from '../../../client/files/file-info.ts';
import { Files } from '../../../client/files/files.ts';
import { DIRECTORIES_AHEAD } from '../../../client/files/limits.ts';
import { requireAccess } from '../../../client/files/person/tree-rights.ts';
import { directoryAt } from '../../../client/files/resolve.ts';
import type { Tree } from '../../../client/files/tree.ts';
import { splitNames } from '../../../client/files/tree-path.ts';
import type { WalkedFile } from '../../../client/files/walk-tree.ts';
import { R_OK, X_OK } from '../../../core/access/permission.ts';
import { namesBelow } from '../../../core/namespace/paths/names.ts';
import type { HttpReply, HttpRequest } from '../../../ports/http.ts';
import type { GatewayContext } from '../context.ts';
import { describeInfo } from '../describe.ts';
import { GatewayError } from '../errors.ts';
import { GATEWAY_DENIED_PATHS_MAX, GATEWAY_FOUND_MAX, GATEWAY_SEARCH_PROGRESS_ENTRIES } from '../limits.ts';
import { encodePath, parsePath } from '../path.ts';
import { disposition, numberOf, streamed } from '../replies.ts';
import type { ZipMember } from '../zip-writer.ts';

const SLASH = Uint8Array.of(0x2f);
const encoder = new TextEncoder();

/**
 * GET /v1/search/PATH?name=TEXT: entries below a directory whose names contain a text, as lines of
 * JSON. They are sent as soon as they are found.
 */
export async function searchTree(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { query, signal } = request;
  const { name = '' } = query;
  if (name === '') throw new GatewayError('BAD_REQUEST', 'say what to look for: ?name=TEXT');
  const limit = numberOf(query['limit'], 'limit', GATEWAY_FOUND_MAX, GATEWAY_FOUND_MAX);
  const { names } = parsePath(request.rest);
  const { tree } = context;
  const { ino } = await directoryAt(tree, names, signal);
  await requireAccess(tree, ino, R_OK | X_OK, signal);
  const closed: { denied?: number } = {};
  const files = new Files(tree, context.caller).walk(bytesOfNames(names), {
    signal,
    directoriesAhead: DIRECTORIES_AHEAD,
    onDenied: () => {
      closed.denied = (closed.denied ?? 0) + 1;
    },
  });
  const place = await context.place('listings', signal);
  return streamed(place, { 'content-type': 'application/x-ndjson' }, found(files, name, limit, closed));
}

/** The last line has `closed`, which counts the directories that could not be listed. */
async function* found(
  files: AsyncIterable<WalkedFile>,
  text: string,
  limit: number,
  closed: object,
): AsyncGenerator<Uint8Array, void> {
  const line = (value: object): Uint8Array => encoder.encode(`${JSON.stringify(value)}\n`);
  const matches = nameTest(text);
  let looked = 0;
  let count = 0;
  for await (const file of files) {
    if (++looked % GATEWAY_SEARCH_PROGRESS_ENTRIES === 0) yield line({ looked });
    if (!matches(file)) continue;
    if (count++ === limit) {
      yield line({ looked, complete: false, ...closed });
      return;
    }
    yield line({ path: encodePath(splitNames(file.path)), ...describeInfo(file.rawName, file) });
  }
  yield line({ looked, complete: true, ...closed });
}

/**
 * GET /v1/archive/PATH: a directory as a ZIP file. `path` may be repeated, and then only these
 * entries below the directory are in it. Special files are left out. A last member names what
 * the client may not read.
 */
export async function archiveTree(context: GatewayContext, request: HttpRequest): Promise<HttpReply> {
  const { signal, search } = request;
  const { names } = parsePath(request.rest);
  const { tree } = context;
  const asked = new URLSearchParams(search).getAll('path').map((path) => parsePath(path).names);
  const { ino } = await directoryAt(tree, names, signal);
  await requireAccess(tree, ino, asked.length === 0 ? R_OK | X_OK : X_OK, signal);
  const title = [names.at(-1) ?? context.top.at(-1) ?? encoder.encode('files'), encoder.encode('.zip')];
  const headers = {
    'content-type': 'application/zip',
    'content-disposition': disposition(concatBytes(title)),
  };
  const members = new Archive(context, bytesOfNames(names), signal).members(
    asked.length === 0 ? [[]] : outermost(asked),
  );
  const { zipOf } = await import('../zip-writer.ts');
  return streamed(await context.place('downloads', signal), headers, zipOf(members));
}

/** Each entry is in an archive once, also if it is asked for twice or with its directory. */
const outermost = (paths: readonly (readonly Uint8Array[])[]): typeof paths =>
  paths.filter((path, index) =>
    paths.every(
      (top, at) => namesBelow(top, path) === undefined || (top.length === path.length && at >= index),
    ),
  );

/**
 * Whether a symbolic link at `path` names a place inside the tree. A shared link must not tell the
 * names of others. After a name, `..` could lead anywhere, since that name may be a link too.
 */
function pointsInside(path: Uint8Array, target: Uint8Array): boolean {
  const [, up = '', down] = /^((?:\.\.?(?:\/+|$))*)(?!\/)(.*)$/s.exec(toBinary(target)) ?? [];
  const levels = up.split('/').filter((name) => name === '..').length;
  return down?.split('/').includes('..') === false && levels < splitNames(path).length;
}

/** Whether a listed file has no name any more. One that was moved must not be left out silently. */
async function isDeleted({ meta }: Tree, { ino }: FileInfo, signal: AbortSignal): Promise<boolean> {
  if (meta.isPast === true) return false;
  return await meta.getattr(ino as Ino, signal).then(
    ({ nlink }) => nlink === 0,
    (thrown: unknown) => asFsError(thrown).code === 'ESTALE',
  );
}

/** The members of one ZIP file. */
class Archive {
  readonly #tree: Tree;
  readonly #files: Files;
  readonly #root: Uint8Array;
  readonly #signal: AbortSignal;
  readonly #lacking = new LackingPaths();

  constructor({ tree, caller }: GatewayContext, root: Uint8Array, signal: AbortSignal) {
    this.#tree = tree;
    this.#files = new Files(tree, caller);
    this.#root = root;
    this.#signal = signal;
  }

  async *members(asked: readonly (readonly Uint8Array[])[]): AsyncGenerator<ZipMember, void> {
    const [files, signal] = [this.#files, this.#signal];
    const onDenied = (path: Uint8Array): void => this.#lacking.add(concatBytes([this.#nameOf(path), SLASH]));
    for (const names of asked) {
      const path = concatBytes([this.#root, bytesOfNames(names)]);
      try {
        const info = await files.stat(path, { signal, followLinks: names.length === 0 });
        if (names.length > 0) yield* this.#member(path, info);
        if (info.type !== 'directory') continue;
        const walk = files.walk(path, { signal, directoriesAhead: DIRECTORIES_AHEAD, onDenied });
        for await (const file of files.prefetching(walk)) yield* this.#member(file.path, file);
      } catch (thrown) {
        if (names.length === 0 || asFsError(thrown).code !== 'EACCES') throw thrown;
        this.#lacking.add(this.#nameOf(path));
      }
    }
    const note = this.#lacking.note();
    if (note !== undefined) yield { ...note, mode: S_IFREG | 0o644, modified: dateOf(this.#tree.meta.now()) };
  }

  #nameOf(path: Uint8Array): Uint8Array {
    return path.subarray(this.#root.length + 1);
  }

  async #modeOf(path: Uint8Array, info: FileInfo): Promise<number> {
    const mode = await modeWithoutListAt(this.#files, path, info).catch(unless('ENOENT', 'EACCES'));
    return 0o777 & (mode ?? info.mode & 0o700);
  }

  async *#member(path: Uint8Array, info: FileInfo): AsyncGenerator<ZipMember, void> {
    const [tree, signal] = [this.#tree, this.#signal];
    const name = this.#nameOf(path);
    this.#lacking.avoid(name);
    if (info.type === 'directory') {
      // Its owner must be able to unpack the entries.
      const mode = S_IFDIR | (await this.#modeOf(path, info)) | 0o700;
      yield { name: concatBytes([name, SLASH]), modified: info.modified, mode };
    }
    if (info.type === 'symlink') {
      const attr = await tree.meta.getattr(info.ino as Ino, signal).catch(unless('ESTALE'));
      if (attr !== undefined && (tree.followLinks !== false || pointsInside(path, attr.symlinkTarget))) {
        yield { name, modified: info.modified, mode: attr.mode, content: attr.symlinkTarget };
      }
    }
    if (info.type !== 'file') return;
    // The next member is taken when this one is read.
    await using file = await this.#files
      .open(path, { signal })
      .catch(async (thrown: unknown): Promise<undefined> => {
        const { code } = asFsError(thrown);
        if (code === 'EACCES') this.#lacking.add(name);
        else if (code !== 'ENOENT' || !(await isDeleted(tree, info, signal))) throw thrown;
      });
    if (file === undefined) return;
    const held = infoOf(await file.hold());
    const { size, modified } = held;
    const mode = S_IFREG | (await this.#modeOf(path, held));
    yield { name, modified, mode, content: { size, pieces: file.stream(0, size) } };
  }
}

const NOTE = 'NOT-INCLUDED';

/** What a ZIP file lacks because its reader may not read it. */
class LackingPaths {
  readonly #paths: string[] = [];
  #count = 0;
  /** The names of members that the note could collide with. */
  readonly #taken = new Set<string>();

  add(path: Uint8Array): void {
    if (++this.#count <= GATEWAY_DENIED_PATHS_MAX) this.#paths.push(textOf(path));
  }

  avoid(member: Uint8Array): void {
    const name = textOf(member);
    if (name.startsWith(NOTE) && !name.includes('/')) this.#taken.add(name);
  }

  /** The member that lists the paths. Undefined if nothing is lacking. */
  note(): Pick<ZipMember, 'name' | 'content'> | undefined {
    if (this.#count === 0) return undefined;
    let name = `${NOTE}.txt`;
    for (let number = 2; this.#taken.has(name); number++) name = `${NOTE}-${number}.txt`;
    const more = this.#count - this.#paths.length;
    const lines = [
      'This archive lacks these files and folders, because permission to read them was denied:',
      '',
      ...this.#paths,
      ...(more === 0 ? [] : [`and ${more} more`]),
    ];
    return { name: encoder.encode(name), content: encoder.encode(`${lines.join('\n')}\n`) };
  }
}
