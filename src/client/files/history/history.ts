import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { bytesOfNames } from '../../../base/path-bytes.ts';
import { fileType } from '../../../base/posix.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { CallOptions } from '../call-options.ts';
import { failedAt } from '../failed-at.ts';
import type { FilePath } from '../tree-path.ts';
import { type Difference, type Placed, TreeComparison } from './compare-trees.ts';
import type { HistoryComponents, Visitor } from './components.ts';
import {
  attrIn,
  attrInPast,
  followedNames,
  type Names,
  namesInHistory,
  openPast,
  type Past,
  presentOf,
  snapshotsOn,
  type When,
} from './past.ts';
import { withRightsOfPerson } from './person.ts';
import {
  type CopyingOptions,
  type GapOptions,
  type OmissionOptions,
  type ReplaceOptions,
  type Restored,
  Restoring,
} from './restoring.ts';
import { type DeletedFile, deletedIn, type FileVersion, versionsOf } from './versions.ts';

export interface DiffOptions extends CallOptions {
  readonly from: When;
  /** Default: the present. */
  readonly to?: When | undefined;
  /**
   * Gets the directories whose entries the user may not list, and which are therefore not compared.
   * @internal
   */
  readonly onClosed?: ((path: Uint8Array) => void) | undefined;
}

export interface RestoreAtOptions extends CopyingOptions, GapOptions, ReplaceOptions {
  readonly at: When;
  /** The path of the copy. Default: that of the source. */
  readonly to?: FilePath | undefined;
}

export interface UndeleteOptions extends CopyingOptions, GapOptions, OmissionOptions {
  /** Default: the moment before the last run of removals, else the last snapshot with the path. */
  readonly at?: When | undefined;
}

export interface CloneOptions extends CopyingOptions, ReplaceOptions {}

/**
 * The past of files, from history and from snapshots. All paths are those of the tree. A copy has
 * the old owners, modes, times, extended attributes and hard links, and shares the old blocks. With
 * a person's key, it is hers, and she gets only what `.snapshots` would show her.
 *
 * Every method throws FsError. Those that copy throw GapsError before they change anything.
 */
export class History {
  readonly #given: HistoryComponents;
  readonly #c: HistoryComponents;

  /** @internal */
  constructor(components: HistoryComponents) {
    this.#given = components;
    this.#c = withRightsOfPerson(components);
  }

  /**
   * The past as `user` finds it on a mount.
   * @internal
   */
  forPerson(user: Identity): History {
    return user.uid === 0 ? this : new History({ ...this.#given, user });
  }

  /**
   * The past as a key for a directory has it. With `squash`, all copies get that owner.
   * @internal
   */
  forVisitor(visitor: Visitor, squash = this.#given.squash, login?: string): History {
    const { versions, snapshots } = this.#given;
    const asked = { root: snapshots.numberOf(visitor.root), added: visitor.added, name: login };
    const isConfined = visitor.root !== ROOT_INO;
    return new History({
      ...this.#given,
      squash,
      login,
      ...(isConfined && { visitor, versions: versions.forVisitor(asked) }),
    });
  }

  /**
   * The versions of all files that had this path, and their deletions. Newest first. A symbolic
   * link on the way means its present target, unless the path has a history of its own.
   */
  async *versions(path: FilePath, { signal }: CallOptions = {}): AsyncGenerator<FileVersion, void> {
    try {
      const typed = await followedNames(this.#c, path, signal);
      yield* versionsOf(this.#c, await this.#realNames(typed, signal), signal);
    } catch (thrown) {
      failedAt(path, signal)(thrown);
    }
  }

  /** The names that a directory had in history, and has no more. In the order of the names. */
  async *deleted(directory: FilePath, { signal }: CallOptions = {}): AsyncGenerator<DeletedFile, void> {
    try {
      const typed = await followedNames(this.#c, directory, signal);
      const lost = (names: Names): AsyncGenerator<DeletedFile, void> => deletedIn(this.#c, names, signal);
      yield* lost(await namesInHistory(this.#c, typed, lost, { followLast: true, signal }));
    } catch (thrown) {
      failedAt(directory, signal)(thrown);
    }
  }

  /**
   * The snapshot or moment in which to read a path. Throws ENOENT.
   * @internal
   */
  open(at: When, names: Names, signal?: AbortSignal): Promise<Past> {
    return openPast(this.#c, at, names, signal);
  }

  /**
   * The snapshots of the directories on a path, newest first.
   * @internal
   */
  snapshotsOn(names: Names, signal?: AbortSignal): AsyncIterable<Past> {
    return snapshotsOn(this.#c, names, signal);
  }

  /** What differs at and below a path, in the order of the paths. Throws ENOENT. */
  diff(path: FilePath, options: DiffOptions): Promise<Difference[]> {
    return this.#named(path, options, (names) => this.#diff(names, options));
  }

  /**
   * Copies a file or a tree as it was. The copy appears at once. Throws EEXIST if the target
   * exists, unless `replace` is set.
   */
  restore(path: FilePath, options: RestoreAtOptions): Promise<Restored> {
    const { at, to, signal } = options;
    return this.#named(path, options, async (names) => {
      const restoring = new Restoring(this.#c, options);
      const target = to === undefined ? undefined : await this.#namesOf(to, options);
      return await restoring.restore(await openPast(this.#c, at, names, signal), names, target);
    });
  }

  /**
   * Brings back a deleted file or tree, with the directories above it. A directory that exists
   * gets what was removed from it, at any depth. Nothing that exists is replaced.
   */
  undelete(path: FilePath, options: UndeleteOptions = {}): Promise<Restored> {
    const { at, signal } = options;
    return this.#named(path, options, async (names) =>
      new Restoring(this.#c, options).undelete(
        at === undefined ? await this.#realNames(names, signal) : names,
        at,
      ),
    );
  }

  /** Copies a file or a tree as it is at one moment. It needs no history. Throws EEXIST. */
  clone(source: FilePath, target: FilePath, options: CloneOptions = {}): Promise<Restored> {
    return this.#named(source, options, async (names) =>
      new Restoring(this.#c, options).clone(names, await this.#namesOf(target, options)),
    );
  }

  #named<T>(path: FilePath, options: CallOptions, work: (names: Names) => Promise<T>): Promise<T> {
    return this.#namesOf(path, options).then(work).catch(failedAt(path, options.signal));
  }

  #namesOf(path: FilePath, { signal }: CallOptions): Promise<Names> {
    return followedNames(this.#c, path, signal).catch(failedAt(path, signal));
  }

  #realNames(typed: Names, signal: AbortSignal | undefined): Promise<Names> {
    return namesInHistory(this.#c, typed, (names) => this.#c.versions.versions(names, signal), { signal });
  }

  async #diff(names: Names, { from, to, signal, onClosed }: DiffOptions): Promise<Difference[]> {
    const { present, versions } = this.#c;
    const first = await openPast(this.#c, from, names, signal);
    const second = to === undefined ? undefined : await openPast(this.#c, to, names, signal);
    const moments = [first.snapshot.moment, second?.snapshot.moment ?? Number.POSITIVE_INFINITY];
    const changed = await versions.changed(Math.min(...moments), second && Math.max(...moments), signal);
    const before = await attrInPast(first, names, signal);
    const after = await (second === undefined
      ? attrIn(presentOf(this.#c), names, signal)
      : attrInPast(second, names, signal));
    if (before === undefined && after === undefined) throw new FsError('ENOENT', 'it exists at neither time');
    const top = (attr: Attr | undefined): Placed | undefined =>
      attr && {
        name: EMPTY_BYTES,
        ino: attr.ino,
        type: fileType(attr),
        attr,
        parent: 0,
        path: bytesOfNames(names),
      };
    const trees = { ...this.#c, first: first.meta, second: second?.meta ?? present, onClosed, signal };
    const mayDiffer = (ino: number): boolean => changed?.has(ino) ?? true;
    return await new TreeComparison({ ...trees, mayDiffer }).run(top(before), top(after));
  }
}
