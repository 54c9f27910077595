import { unless } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import { momentName } from '../core/namespace/history/moments.ts';
import type { Attr, Snapshot } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { Site } from './site.ts';

/** Tells what one cluster has changed since the common state. It may name more, but never less. */
export interface Baseline {
  /** The attributes that an inode had. Undefined: it may be new. */
  before(attr: Attr): Promise<Attr | undefined>;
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
  static async since({ meta }: Site, from: Snapshot, to?: number, signal?: AbortSignal): Promise<Baseline> {
    const changed = await unlessGone(meta.versions.changed(from.moment, to, signal));
    return new MomentBaseline(meta.snapshots.open(from), changed, signal);
  }

  /** Since the last moment of history before `index`. ALL_CHANGED if there is none. */
  static async sinceIndex(site: Site, index: number, to?: number, signal?: AbortSignal): Promise<Baseline> {
    const { mirror, snapshots } = site.meta;
    const moment = index === 0 ? 0 : await mirror.momentBefore(index, signal);
    const from = moment === 0 ? undefined : await unlessGone(snapshots.find(momentName(moment), signal));
    return from === undefined ? ALL_CHANGED : await MomentBaseline.since(site, from, to, signal);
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
