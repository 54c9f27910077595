import { equalBytes } from '../../../base/bytes.ts';
import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isBefore } from '../../../base/instant.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { isDirectory, isSymlink } from '../../../base/posix.ts';
import type { Identity } from '../../../core/access/person.ts';
import { sessionOf } from '../../../core/namespace/history/snapshots.ts';
import type { Attr, Snapshot } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import { NoSuchSnapshot } from '../../../ports/snapshots.ts';
import { Sight, type View } from '../../vfs/questions/sight.ts';
import type { CallOptions } from '../call-options.ts';
import { failedAt } from '../failed-at.ts';
import { textOf } from '../file-info.ts';
import { checkedMeta } from '../person/checked-meta.ts';
import { type Place, type ResolveOptions, resolve, type TreeNames } from '../resolve.ts';
import { clientRoot } from '../tree.ts';
import { type FilePath, isDots, pathText, splitNames, treePath } from '../tree-path.ts';
import type { HistoryComponents } from './components.ts';

/** The name of a snapshot, a time such as `2026-01-31T17:00` (UTC) or `-2h`, or `@INDEX`. */
export type When = string | Date;

export type Names = readonly Uint8Array[];

export const textOfNames = (names: Names): string => textOf(bytesOfNames(names)) || '/';

/** Runs `work` with the names of a path. Errors that name no other path name this one. */
export async function named<T>(
  path: FilePath,
  { signal }: CallOptions,
  work: (names: Names) => Promise<T>,
): Promise<T> {
  try {
    return await work(treePath(path).names);
  } catch (thrown) {
    return failedAt(path, signal)(thrown);
  }
}

export const namesOf = (path: FilePath): Promise<Names> => named(path, {}, async (names) => names);

/** A slash after a symbolic link means its present target, which may be deleted. */
export async function followedNames(
  c: Present,
  path: FilePath,
  signal: AbortSignal | undefined,
): Promise<Names> {
  const { names: typed } = treePath(path);
  const last = /\/\.?$/.test(pathText(path)) ? await attrIn(presentOf(c), typed, signal) : undefined;
  if (last === undefined || !isSymlink(last)) return typed;
  const names: Uint8Array[] = [];
  await resolve(presentOf(c), { names: typed, directory: true }, { followLast: true, names }, signal).catch(
    unless('ENOENT'),
  );
  return names;
}

/**
 * History knows a file only by its real path. This finds that path through the symbolic links of
 * the present. A path for which `events` has something stays as it is, because its link has
 * replaced a directory.
 */
export async function namesInHistory(
  c: Present,
  typed: Names,
  events: (names: Names) => AsyncIterable<unknown>,
  { followLast = false, signal }: CallOptions & { readonly followLast?: boolean },
): Promise<Names> {
  const names: Uint8Array[] = [];
  const isResolved = await placeIn(presentOf(c), typed, signal, { followLast, names })
    .catch(unless('ENOENT', 'ENOTDIR'))
    .then(() => true, unless('EACCES', 'ELOOP'));
  // The dots of a link stay unresolved behind a missing directory.
  if (isResolved !== true || names.some((name) => isDots(name, 1) || isDots(name, 2))) return typed;
  if (equalBytes(bytesOfNames(names), bytesOfNames(typed))) return typed;
  const known = events(typed)[Symbol.asyncIterator]();
  const { done } = await known.next();
  await known.return?.();
  return done === true ? names : typed;
}

/** A tree, and the directory at which paths begin. */
export interface Rooted {
  readonly meta: TreeNames['meta'];
  readonly root: Ino;
}

/** A snapshot or a moment, in which a path of the tree is wanted. */
export interface Past extends Rooted {
  /** It makes no checks. */
  readonly meta: MetaService;
  /** As in HistoryComponents. */
  readonly user: Identity | undefined;
  readonly snapshot: Snapshot;
  /** So many names of the path lead to `root`. */
  readonly depth: number;
}

type Present = Pick<HistoryComponents, 'present' | 'visitor' | 'user'>;

const checkedFor = (user: Identity | undefined, meta: MetaService): Rooted['meta'] =>
  user === undefined ? meta : checkedMeta(meta, user);

export const presentOf = ({ present, visitor, user }: Present): Rooted => ({
  meta: checkedFor(user, present),
  root: visitor?.root ?? clientRoot(present),
});

/** What a person finds of the past of a path. Throws EACCES as `Sight.of` does. */
export async function sightOf(
  c: HistoryComponents,
  user: Identity,
  names: Names,
  signal: AbortSignal | undefined,
  wanted = 0,
): Promise<Sight> {
  const { present, snapshots, visitor } = c;
  const anchor = await present.getattr(presentOf(c).root, signal);
  const root = async (): Promise<Ino> => snapshots.numberOf(anchor.ino as Ino);
  const components = { present, snapshots, listName: undefined, added: visitor?.added, root, user, signal };
  return await Sight.of(components, anchor, names, wanted);
}

const pastIn = ({ snapshot, depth, tree, top }: View, user: Identity): Past => ({
  snapshot,
  depth,
  meta: tree,
  root: top,
  user,
});

/**
 * Throws ENOENT if there is no such snapshot or moment, or if the path is outside it. A person
 * gets EACCES if the path is closed to her, now or at that time.
 */
export async function openPast(
  c: HistoryComponents,
  at: When,
  names: Names,
  signal: AbortSignal | undefined,
): Promise<Past> {
  if (at instanceof Date && Number.isNaN(at.getTime())) throw new FsError('EINVAL', 'the date is invalid');
  const name = at instanceof Date ? at.toISOString() : at;
  if (c.user !== undefined) {
    return pastIn(await (await sightOf(c, c.user, names, signal)).enter(name), c.user);
  }
  const [snapshot] =
    c.visitor === undefined ? [await c.snapshots.find(name, signal)] : await listed(c, name, signal);
  if (snapshot === undefined) throw new NoSuchSnapshot(`there is no snapshot or moment ${name}`);
  const depth = depthIn(snapshot, names) ?? (await directoriesOn(c, names, signal)).indexOf(snapshot.root);
  if (depth < 0) throw new FsError('ENOENT', `the snapshot ${snapshot.name} has only ${snapshot.path}`);
  return pastOf(c, snapshot, depth);
}

/** The snapshots of the directories on a path, newest first. */
export async function* snapshotsOn(
  c: HistoryComponents,
  names: Names,
  signal: AbortSignal | undefined,
): AsyncGenerator<Past, void> {
  if (c.user !== undefined) {
    const pasts: Past[] = [];
    for await (const view of (await sightOf(c, c.user, names, signal)).snapshots()) {
      view.tree.dropCache();
      pasts.push(pastIn(view, c.user));
    }
    return yield* pasts.sort((a, b) => b.snapshot.moment - a.snapshot.moment);
  }
  const all = (await listed(c, undefined, signal)).filter((snapshot) => sessionOf(snapshot) === undefined);
  const directories = all.length === 0 ? [] : await directoriesOn(c, names, signal);
  for (const snapshot of all.sort((a, b) => b.moment - a.moment)) {
    const depth = depthIn(snapshot, names) ?? directories.indexOf(snapshot.root);
    if (depth >= 0) yield pastOf(c, snapshot, depth);
  }
}

/** The caller checks that a person may reach the directory of the snapshot. */
export const pastOf = ({ snapshots, user }: HistoryComponents, snapshot: Snapshot, depth: number): Past => ({
  user,
  snapshot,
  depth,
  meta: snapshots.open(snapshot),
  root: snapshot.root as Ino,
});

/** A visitor gets them as the leader shows them to a client with a path. */
async function listed(
  { snapshots, visitor }: HistoryComponents,
  name: string | undefined,
  signal: AbortSignal | undefined,
): Promise<readonly Snapshot[]> {
  const all = await snapshots.list({ name, ino: visitor?.root }, signal);
  if (visitor === undefined) return all;
  const { added, root } = visitor;
  return all
    .filter(({ time }) => time !== undefined && (added === undefined || !isBefore(time, added)))
    .map((snapshot) => ({ ...snapshot, root: snapshots.numberOf(root), path: '/' }));
}

function depthIn({ path }: Snapshot, names: Names): number | undefined {
  const own = splitNames(new TextEncoder().encode(path));
  const fits = own.length <= names.length && own.every((name, at) => equalBytes(name, names[at]!));
  return fits ? own.length : undefined;
}

/** The directories that a path passes now, from the root on. That of a snapshot may be renamed. */
async function directoriesOn(
  c: HistoryComponents,
  names: Names,
  signal: AbortSignal | undefined,
): Promise<number[]> {
  const { present, snapshots } = c;
  const inos = [presentOf(c).root];
  for (const name of names) {
    const attr = await present.lookup(inos.at(-1)!, name, signal);
    if (attr === undefined || !isDirectory(attr)) break;
    inos.push(attr.ino as Ino);
  }
  return inos.map((ino) => snapshots.numberOf(ino));
}

/** Throws ENOENT or ENOTDIR if the directory of the path is missing. */
export const placeIn = (
  tree: Rooted,
  names: Names,
  signal?: AbortSignal,
  options: ResolveOptions = { followLast: false },
): Promise<Place> => resolve(tree, { names, directory: false }, options, signal);

/** Undefined if the path leads nowhere. Throws ENODATA for a gap. */
export async function attrIn(
  tree: Rooted,
  names: Names,
  signal: AbortSignal | undefined,
  followLast = false,
): Promise<Attr | undefined> {
  return (await placeIn(tree, names, signal, { followLast }).catch(unless('ENOENT', 'ENOTDIR')))?.attr;
}

/** `attrIn` for a path of the tree. */
export async function attrInPast(
  past: Past,
  names: Names,
  signal: AbortSignal | undefined,
): Promise<Attr | undefined> {
  const tree = { meta: checkedFor(past.user, past.meta), root: past.root };
  return names.length < past.depth ? undefined : await attrIn(tree, names.slice(past.depth), signal);
}
