import { assert } from '../../../base/assert.ts';
import { concatBytes, EMPTY_BYTES } from '../../../base/bytes.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { S_IFDIR, S_IFREG } from '../../../base/posix.ts';
import { ChangeType, EventKind, type JournalEvent, type PathChange } from '../../../gen/ringfs/v1/journal.ts';
import { R_OK, X_OK } from '../../access/permission.ts';
import { isAt, isOfNames, type Node, type Place, replacedBy, type Span, sourceOf } from './span.ts';

/** A path from the directory `root` on. Nothing outside the directory `fence` is told. */
export interface Watched {
  readonly root: number;
  readonly names: readonly Uint8Array[];
  readonly fence: number;
  /** Whether the reader has these rights of access(2) to a directory. Undefined: it has all. */
  readonly mayUse?: ((directory: number, wanted: number) => Promise<boolean>) | undefined;
}

export type Found = Omit<PathChange, 'author' | 'cursor'>;

/** A path below the watched one. Paths share their beginnings, so deep trees take little memory. */
interface Path {
  readonly above: Path | undefined;
  /** The directory at `above`. */
  readonly parent: number;
  readonly name: Uint8Array;
}

const TOP: Path = { above: undefined, parent: 0, name: EMPTY_BYTES };
const SLASH = Uint8Array.of(0x2f);
/** A tree has no cycle. This ends the walk if damaged rows have one. */
const DEPTH_MAX = 1 << 20;

/**
 * Turns the events of a span into the changes at and below one path. The path is followed, not its
 * inode: if a directory above it is renamed, the path is removed.
 */
export class WatchedPath {
  readonly #span: Span;
  readonly #watched: Watched;
  /** The root, and what the names lead to from there, as far as they do. */
  #way: Node[] = [];
  /** Cached path of each directory. Null: the directory is not below the watched path. */
  readonly #paths = new Map<number, Path | null>();
  readonly #listable = new Map<number, boolean>();

  private constructor(span: Span, watched: Watched) {
    this.#span = span;
    this.#watched = watched;
  }

  /** `changesAt` must then be called for each event from `at` on, in order. */
  static async before(span: Span, watched: Watched, at: number): Promise<WatchedPath> {
    const path = new WatchedPath(span, watched);
    if (await path.#hasRoot(at)) await path.#follow(0, at);
    return path;
  }

  get #target(): Node | undefined {
    return this.#way[this.#watched.names.length];
  }

  async changesAt(at: number): Promise<Found[]> {
    const { event } = this.#span.events[at]!;
    if (!isOfNames(event)) return await this.#inodeChanges(event, at);
    const before = this.#target;
    await this.#followAgain(event, at + 1);
    const after = this.#target;
    if (before?.ino !== after?.ino) {
      this.#paths.clear();
      return replacement(TOP, before, after, event.fromParent !== 0);
    }
    const changes = await this.#nameChanges(event, at);
    if (movesDirectory(event)) this.#paths.clear();
    return changes;
  }

  async #hasRoot(at: number): Promise<boolean> {
    const { root, fence, mayUse } = this.#watched;
    if ((await mayUse?.(root, 0)) === false) return false;
    for (let ino = root, depth = 0; ino !== fence; depth++) {
      assert(depth < DEPTH_MAX, 'directories have no cycle');
      if (ino === ROOT_INO || ino === 0) return false;
      ino = await this.#span.parentOf(ino, at);
    }
    return fence === ROOT_INO || (await this.#span.parentOf(fence, at)) !== 0;
  }

  /** Keeps the way up to the directory of the name `depth`, and looks up the rest. */
  async #follow(depth: number, at: number): Promise<void> {
    const { root, names, mayUse } = this.#watched;
    const way = depth === 0 ? [{ ino: root, type: S_IFDIR }] : this.#way.slice(0, depth + 1);
    for (const name of names.slice(depth)) {
      const { ino: parent, type } = way.at(-1)!;
      const isOpen = type === S_IFDIR && (await mayUse?.(parent, X_OK)) !== false;
      const next = isOpen ? await this.#span.lookup({ parent, name }, at) : undefined;
      if (next === undefined) break;
      way.push(next);
    }
    this.#way = way;
  }

  /** `at` is the place after the event. */
  async #followAgain(event: JournalEvent, at: number): Promise<void> {
    const { root, names, fence } = this.#watched;
    const mayCross = fence !== ROOT_INO && root !== fence && movesDirectory(event);
    if (mayCross || event.ino === root || event.replaced === root) {
      if (!(await this.#hasRoot(at))) this.#way = [];
      else if (this.#way.length === 0) await this.#follow(0, at);
    }
    const depth = this.#way.findIndex(({ ino }, i) => {
      const name = names[i];
      return name !== undefined && (isAt(event, ino, name) || isAt(sourceOf(event), ino, name));
    });
    if (depth >= 0) await this.#follow(depth, at);
  }

  async #nameChanges(event: JournalEvent, at: number): Promise<Found[]> {
    const { kind } = event;
    const to = await this.#pathOf(event, at);
    if (kind === EventKind.REMOVE) return to ? replacement(to, event, undefined, false) : [];
    const from = kind === EventKind.ADD ? null : await this.#pathOf(sourceOf(event), at);
    const isExchange = kind === EventKind.EXCHANGE;
    if (to && from) {
      const type = isExchange ? ChangeType.EXCHANGE : ChangeType.RENAME;
      return [{ ...found(type, to, event), from: bytesOf(from), fromParent: from.parent }];
    }
    if (to) return replacement(to, replacedBy(event), event, kind !== EventKind.ADD);
    return from ? replacement(from, event, isExchange ? replacedBy(event) : undefined, true) : [];
  }

  async #inodeChanges(event: JournalEvent, at: number): Promise<Found[]> {
    const { kind, ino, parent } = event;
    const type = kind === EventKind.CONTENT ? ChangeType.MODIFY : ChangeType.ATTRIBUTES;
    if (ino === this.#target?.ino) return [found(type, TOP, event)];
    if (event.type === S_IFDIR) {
      const path = await this.#directoryPath(ino, at);
      return path ? [found(type, path, event)] : [];
    }
    const changes: Found[] = [];
    for (const directory of parent === 0 ? event.directories : [{ ino: parent, count: 1 }]) {
      const above = await this.#directoryPath(directory.ino, at);
      if (above === null || !(await this.#mayList(directory.ino))) continue;
      for (const name of await this.#span.namesOf(ino, directory, at)) {
        changes.push(found(type, { above, parent: directory.ino, name }, event));
      }
    }
    return changes;
  }

  async #pathOf({ parent, name }: Place, at: number): Promise<Path | null> {
    const above = await this.#directoryPath(parent, at);
    return above && (await this.#mayList(parent)) ? { above, parent, name } : null;
  }

  async #mayList(directory: number): Promise<boolean> {
    const { mayUse } = this.#watched;
    if (mayUse === undefined) return true;
    const isListable = this.#listable.get(directory) ?? (await mayUse(directory, R_OK | X_OK));
    this.#listable.set(directory, isListable);
    return isListable;
  }

  /** Names are searched only for directories that are inside. */
  async #directoryPath(directory: number, at: number): Promise<Path | null> {
    const target = this.#target;
    if (target?.type !== S_IFDIR) return null;
    const known = (ino: number): Path | null | undefined => {
      if (ino === target.ino) return TOP;
      return ino === ROOT_INO || ino === 0 ? null : this.#paths.get(ino);
    };
    const walked: number[] = [];
    let path = known(directory);
    let parent = directory;
    for (; path === undefined; path = known(parent)) {
      assert(walked.push(parent) < DEPTH_MAX, 'directories have no cycle');
      parent = await this.#span.parentOf(parent, at);
    }
    for (const ino of walked.reverse()) {
      if (path !== null && !(await this.#mayList(parent))) path = null;
      path = path && { above: path, parent, name: await this.#span.nameOf(ino, at) };
      parent = ino;
      this.#paths.set(ino, path);
    }
    return path;
  }
}

const movesDirectory = ({ fromParent, type, replacedType }: JournalEvent): boolean =>
  fromParent !== 0 && (type === S_IFDIR || replacedType === S_IFDIR);

/** A path leads to another inode. A file that takes the place of a file is a new content. */
function replacement(
  path: Path,
  before: Node | undefined,
  after: Node | undefined,
  isMove: boolean,
): Found[] {
  if (before?.type === S_IFREG && after?.type === S_IFREG) return [found(ChangeType.MODIFY, path, after)];
  const whole = (type: ChangeType, node: Node | undefined): Found[] =>
    node === undefined ? [] : [{ ...found(type, path, node), withEntries: isMove && node.type === S_IFDIR }];
  return [...whole(ChangeType.REMOVE, before), ...whole(ChangeType.CREATE, after)];
}

function found(type: ChangeType, path: Path, { ino, type: fileType }: Node): Found {
  const places = { path: bytesOf(path), parent: path.parent, from: EMPTY_BYTES, fromParent: 0 };
  return { type, ...places, ino, fileType, withEntries: false };
}

function bytesOf(path: Path): Uint8Array {
  const parts: Uint8Array[] = [];
  for (let at = path; at.above !== undefined; at = at.above) parts.push(at.name, SLASH);
  return concatBytes(parts.reverse());
}
