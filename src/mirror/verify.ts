import { Semaphore, TaskGroup } from '../base/async.ts';
import { EMPTY_BYTES } from '../base/bytes.ts';
import { type BlockId, ROOT_INO } from '../base/ids.ts';
import { LruMap } from '../base/lru-map.ts';
import { pathBelow } from '../base/path-bytes.ts';
import { isDirectory, isRegular } from '../base/posix.ts';
import { areSameBytes, layoutDifferences, xattrDifferences } from '../client/tree/differences.ts';
import { chunksOf } from '../client/tree/inode-rows.ts';
import { blockOf } from '../content/extents.ts';
import { isSameKind } from '../core/namespace/mirror/import-inode.ts';
import type { Attr, Snapshot } from '../gen/ringfs/v1/namespace.ts';
import { unlessLost } from '../ports/block-service.ts';
import { ALL_CHANGED, type Baseline, MomentBaseline, NOTHING_CHANGED } from './baseline.ts';
import { COMPARED } from './inode-writer.ts';
import {
  BLOCKS_IN_FLIGHT_MAX,
  CHECKED_BLOCKS_MAX,
  DIRECTORIES_IN_FLIGHT_MAX,
  FILES_IN_FLIGHT_MAX,
} from './limits.ts';
import { loadPairs, type Pair, pairedPages, type Trees } from './paired-pages.ts';
import { needsRejoin, notEmpty, relationOf, sidesOf } from './pairing.ts';
import { MirrorError, type Site } from './site.ts';

const LISTED_MAX = 100;

export interface Finding {
  readonly path: Uint8Array;
  readonly problem:
    | 'missing'
    | 'surplus'
    | 'another file'
    | 'attributes'
    | 'xattrs'
    | 'content'
    | 'unreadable';
}

export interface Verdict {
  equal: number;
  /** At the source since the last delta, so they were not compared. */
  changed: number;
  different: number;
  /** The different paths that only the standby has. */
  surplus: number;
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
  readonly #directories = new TaskGroup(DIRECTORIES_IN_FLIGHT_MAX);
  readonly #files = new Semaphore(FILES_IN_FLIGHT_MAX);
  readonly #readsBlocks: boolean;
  readonly #reading = new Semaphore(BLOCKS_IN_FLIGHT_MAX);
  readonly #readable = new LruMap<BlockId, Promise<boolean>>(CHECKED_BLOCKS_MAX);

  constructor(sites: readonly [Site, Site], trees: Trees, baseline: Baseline, readsBlocks: boolean) {
    this.#readsBlocks = readsBlocks;
    const knowsChanges = baseline !== ALL_CHANGED;
    this.#sites = sites;
    this.#trees = trees;
    this.#baseline = knowsChanges ? baseline : NOTHING_CHANGED;
    this.verdict = { equal: 0, changed: 0, different: 0, surplus: 0, findings: [], knowsChanges };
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
    if (this.#readsBlocks && isRegular(found) && !(await this.#isReadable(found))) {
      return this.#note(path, 'unreadable');
    }
    this.#note(path, hasChanged ? 'changed' : await this.#problem(wanted, found));
    if (isDirectory(wanted)) this.#directories.add(() => this.#entries(path, wanted.ino, hasChanged));
  }

  async #entries(directory: Uint8Array, ino: number, hasChanged: boolean): Promise<void> {
    for await (const { after, pairs } of pairedPages(this.#trees, ino)) {
      const compare = async (): Promise<void> => {
        await Promise.all([this.#baseline.expect(ino, after, pairs.length), loadPairs(this.#trees, pairs)]);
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
      const isSame = await areSameBytes(rings, difference.wanted, difference.found).catch(unlessLost);
      if (isSame !== true) return isSame === false ? 'content' : 'unreadable';
    }
    return 'equal';
  }

  /** Of a file of the standby. */
  async #isReadable(attr: Attr): Promise<boolean> {
    const { target: tree, signal } = this.#trees;
    for await (const { extents } of chunksOf(tree, attr, signal)) {
      const ids = extents.flatMap((extent) => blockOf(extent) ?? []);
      if ((await Promise.all(ids.map((id) => this.#hasBlock(id)))).includes(false)) return false;
    }
    return true;
  }

  #hasBlock(id: BlockId): Promise<boolean> {
    const read = async (): Promise<boolean> => {
      this.#trees.signal?.throwIfAborted();
      return (await this.#sites[1].blocks.getStored(id).catch(unlessLost)) !== undefined;
    };
    const has = this.#readable.get(id) ?? this.#reading.run(read);
    this.#readable.set(id, has);
    return has;
  }

  #note(path: Uint8Array, outcome: Finding['problem'] | 'equal' | 'changed'): void {
    if (outcome === 'surplus') this.verdict.surplus++;
    if (outcome === 'equal' || outcome === 'changed') this.verdict[outcome]++;
    else if (this.verdict.different++ < LISTED_MAX) this.verdict.findings.push({ path, problem: outcome });
  }
}

const isSameInode = (a: Attr, b: Attr): boolean => a.ino === b.ino && isSameKind(a, b);

/** Throws MirrorError and FsError. */
export async function verify(
  source: Site,
  target: Site,
  signal: AbortSignal | undefined,
  readsBlocks = true,
): Promise<Verdict> {
  const [from, to] = await sidesOf(source, target, signal);
  const relation = relationOf(from, to);
  if (relation === 'set-back' || relation === 'recovered') throw needsRejoin(from, to, relation);
  const { row } = to.state;
  if (relation !== 'standby' || row.source!.moment === 0 || row.ownMoment !== row.shown) {
    throw new MirrorError(`${target.name} has no moment of ${source.name} yet`, 'see: ringfs mirror status');
  }
  return await compare(source, target, { since: row.source!.moment, readsBlocks }, signal);
}

/**
 * The differences that a full delta would remove. Undefined: the target is empty, and would become
 * a standby. Changes no file and no role. Throws the refusals of a mirror, and FsError.
 */
export async function preview(
  source: Site,
  target: Site,
  signal: AbortSignal | undefined,
  readsBlocks: boolean,
): Promise<Verdict | undefined> {
  const [from, to] = await sidesOf(source, target, signal);
  const relation = relationOf(from, to);
  if (relation === 'standby') return await compare(source, target, { since: 0, readsBlocks }, signal);
  if (relation !== 'new') throw needsRejoin(from, to, relation);
  if ((await target.meta.getattr(ROOT_INO, signal)).size !== 0) throw notEmpty(target);
  return undefined;
}

/** Leaves out what the source has changed after the log index `since`, unless that is 0. */
async function compare(
  source: Site,
  target: Site,
  { since, readsBlocks }: { readonly since: number; readonly readsBlocks: boolean },
  signal: AbortSignal | undefined,
): Promise<Verdict> {
  const holding = <T>(site: Site, work: (snapshot: Snapshot) => Promise<T>): Promise<T> =>
    site.meta.versions.holding({ ino: ROOT_INO, path: '/' }, work, signal);
  // In this order, the moment of the standby is between the baseline and the snapshot of the
  // source.
  return await holding(target, (ofTarget) =>
    holding(source, async (ofSource) => {
      const baseline = await MomentBaseline.sinceIndex(source, since, ofSource.moment, signal);
      const trees = {
        source: source.meta.snapshots.open(ofSource),
        target: target.meta.snapshots.open(ofTarget),
        signal,
      };
      return await new Comparison([source, target], trees, baseline, readsBlocks).run();
    }),
  );
}
