import { Semaphore } from '../base/async.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { ROOT_INO } from '../base/ids.ts';
import { pathBelow } from '../base/path-bytes.ts';
import { isDirectory, isRegular } from '../base/posix.ts';
import { areSameBytes } from '../client/files/history/compare-files.ts';
import { isSameKind } from '../core/namespace/mirror/import-inode.ts';
import type { Attr, Snapshot } from '../gen/ringfs/v1/namespace.ts';
import { ALL_CHANGED, type Baseline, MomentBaseline, NOTHING_CHANGED } from './baseline.ts';
import { COMPARED, layoutDifferences, xattrDifferences } from './differences.ts';
import { DIRECTORIES_IN_FLIGHT_MAX, FILES_IN_FLIGHT_MAX } from './limits.ts';
import { loadLayouts, type Pair, pairedPages, type Trees } from './paired-pages.ts';
import { relationOf, sideOf } from './pairing.ts';
import { Pool } from './pool.ts';
import { MirrorError, type Site } from './site.ts';

const LISTED_MAX = 100;

export interface Finding {
  readonly path: Uint8Array;
  readonly problem: 'missing' | 'surplus' | 'another file' | 'attributes' | 'xattrs' | 'content';
}

export interface Verdict {
  equal: number;
  /** At the source since the last delta, so they were not compared. */
  changed: number;
  different: number;
  /** The first few. */
  readonly findings: Finding[];
  /** False: the source keeps no history, so its latest changes count as differences. */
  readonly knowsChanges: boolean;
}

/** Compares all that the source has not changed since the last delta. It trusts no journal. */
class Comparison {
  readonly verdict: Verdict;
  readonly #sites: readonly [Site, Site];
  readonly #trees: Trees;
  readonly #baseline: Baseline;
  readonly #directories = new Pool(DIRECTORIES_IN_FLIGHT_MAX);
  readonly #files = new Semaphore(FILES_IN_FLIGHT_MAX);

  constructor(sites: readonly [Site, Site], trees: Trees, baseline: Baseline) {
    const knowsChanges = baseline !== ALL_CHANGED;
    this.#sites = sites;
    this.#trees = trees;
    this.#baseline = knowsChanges ? baseline : NOTHING_CHANGED;
    this.verdict = { equal: 0, changed: 0, different: 0, findings: [], knowsChanges };
  }

  async run(): Promise<Verdict> {
    const { source, target, signal } = this.#trees;
    await this.#inode(
      EMPTY_BYTES,
      await source.getattr(ROOT_INO, signal),
      await target.getattr(ROOT_INO, signal),
    );
    await this.#directories.finish();
    return this.verdict;
  }

  async #inode(path: Uint8Array, wanted: Attr, found: Attr): Promise<void> {
    const hasChanged = (await this.#baseline.before(wanted))?.version !== wanted.version;
    this.#note(path, hasChanged ? 'changed' : await this.#problem(wanted, found));
    if (isDirectory(wanted)) this.#directories.add(() => this.#entries(path, wanted.ino, hasChanged));
  }

  async #entries(directory: Uint8Array, ino: number, hasChanged: boolean): Promise<void> {
    for await (const { after, pairs } of pairedPages(this.#trees, ino)) {
      const compare = async (): Promise<void> => {
        await Promise.all([
          this.#baseline.expect(ino, after, pairs.length),
          loadLayouts(
            this.#trees.source,
            pairs.flatMap(({ wanted }) => wanted ?? []),
          ),
          loadLayouts(
            this.#trees.target,
            pairs.flatMap(({ found }) => found ?? []),
          ),
        ]);
        await Promise.all(
          pairs.map((pair) => this.#entry(pathBelow(directory, pair.name), pair, hasChanged)),
        );
      };
      await this.#files.run(compare, pairs.length);
    }
  }

  /** `hasChanged` is about its directory. */
  async #entry(path: Uint8Array, { wanted, found }: Pair, hasChanged: boolean): Promise<void> {
    if (wanted && found && isSameInode(wanted, found)) return await this.#inode(path, wanted, found);
    const problem = found === undefined ? 'missing' : wanted === undefined ? 'surplus' : 'another file';
    this.#note(path, hasChanged ? 'changed' : problem);
  }

  async #problem(wanted: Attr, found: Attr): Promise<Finding['problem'] | 'equal'> {
    const { source: sourceTree, target: targetTree, signal } = this.#trees;
    if ([...COMPARED, 'nlink' as const].some((field) => wanted[field] !== found[field])) return 'attributes';
    const source = { tree: sourceTree, attr: wanted };
    const target = { tree: targetTree, attr: found };
    if ((await xattrDifferences(source, target, signal)).length > 0) return 'xattrs';
    if (!isRegular(wanted)) return 'equal';
    const [from, to] = this.#sites;
    const rings = [
      { blocks: from.blocks, signal },
      { blocks: to.blocks, signal },
    ] as const;
    // Either side may have moved small files into another pack.
    for await (const difference of layoutDifferences(source, target, signal)) {
      if (!(await areSameBytes(rings, difference.wanted, difference.found))) return 'content';
    }
    return 'equal';
  }

  #note(path: Uint8Array, outcome: Finding['problem'] | 'equal' | 'changed'): void {
    if (outcome === 'equal' || outcome === 'changed') this.verdict[outcome]++;
    else if (this.verdict.different++ < LISTED_MAX) this.verdict.findings.push({ path, problem: outcome });
  }
}

const isSameInode = (a: Attr, b: Attr): boolean => a.ino === b.ino && isSameKind(a, b);

/** Throws MirrorError and FsError. */
export async function verify(source: Site, target: Site, signal: AbortSignal | undefined): Promise<Verdict> {
  const [from, to] = await Promise.all([sideOf(source, signal), sideOf(target, signal)]);
  const { row } = to.state;
  if (relationOf(from, to) !== 'standby' || row.source!.moment === 0 || row.ownMoment !== row.shown) {
    throw new MirrorError(`${target.name} has no moment of ${source.name} yet`, 'see: ringfs mirror status');
  }
  const holding = <T>(site: Site, work: (snapshot: Snapshot) => Promise<T>): Promise<T> =>
    site.meta.versions.holding({ ino: ROOT_INO, path: '/' }, work, signal);
  // In this order, the moment of the standby is between the baseline and the snapshot of the
  // source.
  return await holding(target, (ofTarget) =>
    holding(source, async (ofSource) => {
      const baseline = await MomentBaseline.sinceIndex(source, row.source!.moment, ofSource.moment, signal);
      const trees = {
        source: source.meta.snapshots.open(ofSource),
        target: target.meta.snapshots.open(ofTarget),
        signal,
      };
      return await new Comparison([source, target], trees, baseline).run();
    }),
  );
}
