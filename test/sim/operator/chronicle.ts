import { FsError } from '../../../src/base/errno.ts';
import type { Snapshot } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { FoundFile } from './ledger.ts';
import type { Site } from './site.ts';
import { TreeReader } from './tree-reader.ts';

interface Entry {
  readonly moment: Snapshot;
  readonly files: readonly FoundFile[];
  readonly atMs: number;
}

/** Notes a moment of history at each audit, and reads all earlier ones again. */
export class Chronicle {
  readonly #site: Site;
  readonly #keepSeconds: number;
  #entries: Entry[] = [];

  constructor(site: Site) {
    this.#site = site;
    this.#keepSeconds = site.pick([5, 20, 86_400, 86_400]);
  }

  /** `present`: the tree that the audit has found. */
  async audit(present: readonly FoundFile[]): Promise<void> {
    const { world } = this.#site;
    const reader = new TreeReader(this.#site);
    const { snapshots } = reader.mount.meta;
    try {
      await snapshots.changeRetention({ path: '/', keepSeconds: this.#keepSeconds, force: false });
      const newest = { moment: await snapshots.find('-0s'), files: present, atMs: world.nowMs };
      const entries = [...this.#entries, newest];
      this.#entries = [];
      for (const entry of entries) {
        const files = await this.#read(entry, reader, entry === newest);
        if (files !== undefined) this.#entries.push({ ...entry, files });
      }
    } finally {
      await reader.close();
    }
  }

  /** The files of the moment. Undefined if it is no longer kept. */
  async #read(
    { moment, files, atMs }: Entry,
    reader: TreeReader,
    isNewest: boolean,
  ): Promise<readonly FoundFile[] | undefined> {
    const { world, wentBack } = this.#site;
    const { snapshots } = reader.mount.meta;
    const found = await reader.read(moment).catch((error: unknown) => {
      if (!(error instanceof FsError)) throw error;
    });
    const isThere = await snapshots.find(moment.name).then(Boolean, () => false);
    if (!isThere) {
      const isOld = world.nowMs - atMs > this.#keepSeconds * 1000;
      world.expect(isOld || wentBack || world.counts.fullDisks > 0, 'past', `${moment.name} is gone`);
      return undefined;
    }
    world.counts.pastReads++;
    const mayHaveGaps = world.nowMs - atMs > this.#keepSeconds * 1000;
    world.expect(found !== undefined || mayHaveGaps, 'past', `${moment.name} cannot be read`);
    if (found === undefined || isSameTree(files, found)) return files;
    // Writes that got ENOSPC are tried again: since the audit has read the present, or since the
    // moment.
    const isPresent = isNewest && isSameTree(found, files, await reader.read());
    world.expect(isPresent, 'past', `${moment.name} has another tree than it had`);
    return found;
  }
}

/** Whether each file is as in one of the `others`. */
function isSameTree(one: readonly FoundFile[], ...others: readonly (readonly FoundFile[])[]): boolean {
  const alike = others.filter(({ length }) => length === one.length);
  const isSame = (a: FoundFile, b: FoundFile): boolean =>
    a.path === b.path && a.ino === b.ino && (a.content ?? b.content) === (b.content ?? a.content);
  return alike.length > 0 && one.every((file, at) => alike.some((other) => isSame(file, other[at]!)));
}
