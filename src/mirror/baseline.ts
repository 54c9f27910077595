import { unless } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import { READDIR_ENTRIES_MAX } from '../base/limits.ts';
import { isDirectory } from '../base/posix.ts';
import { momentName } from '../core/namespace/history/moments.ts';
import type { Attr, Snapshot } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { Site } from './site.ts';

/** Tells what one cluster has changed since the common state. It may name more, but never less. */
export interface Baseline {
  /** The attributes that an inode had. Undefined: it may be new. */
  before(attr: Attr): Promise<Attr | undefined>;
  /** Counts only if `before` has given the present version of the directory. */
  hasChangesBelow(directory: number): boolean;
  /** `before` is about to be called for these entries. */
  expect(directory: number, after: Uint8Array, count: number): Promise<void>;
}

export const NOTHING_CHANGED: Baseline = {
  before: async (attr) => attr,
  hasChangesBelow: () => false,
  expect: async () => undefined,
};

export const ALL_CHANGED: Baseline = {
  before: async () => undefined,
  hasChangesBelow: () => true,
  expect: async () => undefined,
};

/** Undefined if the past does not have it. */
export function unlessGone<T>(work: Promise<T>): Promise<T | undefined> {
  return work.catch(unless('ENOENT', 'ESTALE', 'ENOTDIR'));
}

type Unchanged = (directories: number[]) => Promise<ReadonlySet<number> | undefined>;

/** The marks of directories need no history. They say nothing of the files in a changed one. */
class MarkBaseline implements Baseline {
  readonly #unchanged: Unchanged;
  readonly #ofFiles: Baseline;
  /** The directories that are asked for in one turn share a request. */
  #next: { readonly directories: number[]; readonly answer: ReturnType<Unchanged> } | undefined;

  constructor(unchanged: Unchanged, ofFiles: Baseline) {
    this.#unchanged = unchanged;
    this.#ofFiles = ofFiles;
  }

  async before(attr: Attr): Promise<Attr | undefined> {
    if (!isDirectory(attr)) return await this.#ofFiles.before(attr);
    if (this.#next === undefined || this.#next.directories.length === READDIR_ENTRIES_MAX) {
      const directories: number[] = [];
      const answer = Promise.resolve().then(() => {
        this.#next = undefined;
        return this.#unchanged(directories);
      });
      this.#next = { directories, answer };
    }
    this.#next.directories.push(attr.ino);
    return (await this.#next.answer)?.has(attr.ino) === true ? attr : undefined;
  }

  /** `before` calls such a directory new. */
  hasChangesBelow(): boolean {
    return false;
  }

  expect(directory: number, after: Uint8Array, count: number): Promise<void> {
    return this.#ofFiles.expect(directory, after, count);
  }
}

/** Versions count the changes of an inode, and the journal names the directories above them. */
export class MomentBaseline implements Baseline {
  readonly #tree: MetaService;
  /** Undefined: the journal cannot tell. */
  readonly #changed: ReadonlySet<number> | undefined;
  readonly #signal: AbortSignal | undefined;

  private constructor(tree: MetaService, changed: ReadonlySet<number> | undefined, signal?: AbortSignal) {
    this.#tree = tree;
    this.#changed = changed;
    this.#signal = signal;
  }

  /** Without `to`, the changes up to the present count. */
  static async since(
    { meta }: Site,
    from: Snapshot,
    to?: number,
    signal?: AbortSignal,
  ): Promise<MomentBaseline> {
    const changed = await unlessGone(meta.versions.changed(from.moment, to, signal));
    return new MomentBaseline(meta.snapshots.open(from), changed, signal);
  }

  /**
   * Since the last moment of history before `index`. If the journal cannot tell, the marks of the
   * directories may, but only with `to`. ALL_CHANGED if neither a moment nor the marks are there.
   */
  static async sinceIndex(site: Site, index: number, to?: number, signal?: AbortSignal): Promise<Baseline> {
    const { mirror, snapshots } = site.meta;
    const moment = index === 0 ? 0 : await mirror.momentBefore(index, signal);
    const from = moment === 0 ? undefined : await unlessGone(snapshots.find(momentName(moment), signal));
    const ofMoment = from && (await MomentBaseline.since(site, from, to, signal));
    const known = ofMoment ?? ALL_CHANGED;
    if (index === 0 || to === undefined || (ofMoment !== undefined && ofMoment.#changed !== undefined)) {
      return known;
    }
    const unchanged: Unchanged = (directories) =>
      site.meta.versions.unchanged({ directories, from: index, to }, signal);
    return (await unchanged([])) === undefined ? known : new MarkBaseline(unchanged, known);
  }

  before({ ino }: Attr): Promise<Attr | undefined> {
    return unlessGone(this.#tree.getattr(ino as Ino, this.#signal));
  }

  hasChangesBelow(directory: number): boolean {
    return this.#changed?.has(directory) ?? true;
  }

  async expect(directory: number, after: Uint8Array, count: number): Promise<void> {
    await unlessGone(this.#tree.readdir(directory as Ino, after, count, true, this.#signal));
  }
}
