import { defined } from '../../../base/assert.ts';
import { compareBytes, EMPTY_BYTES, equalBytes, toBinary } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import { pathBelow } from '../../../base/path-bytes.ts';
import { isDirectory, isRegular, isSymlink, S_IFDIR } from '../../../base/posix.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import { areSameBytes, layoutDifferences, type Version, xattrDifferences } from '../../tree/differences.ts';
import { entriesOf, pairedEntries, type TreeEntry } from '../../tree/entries.ts';
import { mayRead } from '../../tree/restore/own-rights.ts';
import { type FileInfo, type FileType, fileTypeOf, infoOf, textOf } from '../file-info.ts';
import type { HistoryComponents } from './components.ts';

/** Entries that a comparison keeps in memory. Each takes about 1 KiB. */
const DIFFERENCES_MAX = 1_000_000;

/** What differs between two versions. `unknown`: history has not kept one of them. */
export type Aspect = 'content' | 'mode' | 'owner' | 'mtime' | 'xattrs' | 'unknown';

/** One way in which two trees differ. */
export interface Difference {
  /** A renamed directory stands for its entries. An added or removed one does not. */
  readonly change: 'added' | 'removed' | 'changed' | 'renamed';
  readonly type: FileType;
  /** In the second tree, or of a removed entry in the first. Every method takes it as it is. */
  readonly path: Uint8Array;
  readonly pathText: string;
  /** The path that a renamed entry had. */
  readonly from: Uint8Array | undefined;
  readonly fromText: string | undefined;
  /** Of a changed or renamed entry. */
  readonly aspects: readonly Aspect[];
  /** Undefined if there is none, or if history has not kept that version. */
  readonly before: FileInfo | undefined;
  readonly after: FileInfo | undefined;
}

/** An entry of one of the two trees. */
export interface Placed extends TreeEntry {
  readonly path: Uint8Array;
  readonly parent: number;
}

export interface ComparedTrees extends Pick<HistoryComponents, 'blocks' | 'ownRights' | 'haveSameBytes'> {
  readonly signal: AbortSignal | undefined;
  readonly first: MetaService;
  readonly second: MetaService;
  /** False if a directory that both trees have is known to be the same, with all below it. */
  readonly mayDiffer: (directory: number) => boolean;
  /** As in DiffOptions. */
  readonly onClosed?: ((path: Uint8Array) => void) | undefined;
}

/** The entries that one tree has, and that have no partner in the other one yet. */
class Side {
  readonly tree: MetaService;
  readonly byIno = new Map<number, Placed[]>();
  /** Directories whose entries are not in `byIno` yet. */
  readonly closed = new Set<Placed>();

  constructor(tree: MetaService) {
    this.tree = tree;
  }

  add(entry: Placed): void {
    this.byIno.set(entry.ino, [...(this.byIno.get(entry.ino) ?? []), entry]);
    if (entry.type === S_IFDIR) this.closed.add(entry);
  }

  /** Removes another name of the same inode: best one that only a move above it has changed. */
  takePartnerOf({ ino, parent, name }: Placed): Placed | undefined {
    const names = this.byIno.get(ino) ?? [];
    const at = names.findIndex((each) => each.parent === parent && equalBytes(each.name, name));
    const [partner] = names.splice(Math.max(at, 0), 1);
    if (names.length === 0) this.byIno.delete(ino);
    return partner;
  }

  get entries(): Placed[] {
    return [...this.byIno.values()].flat();
  }
}

/**
 * Compares two trees of one cluster. Entries are partners if they have the same inode, and else if
 * they have the same place and type. So a file that an editor has replaced counts as changed, and a
 * restored tree as the same.
 */
export class TreeComparison {
  readonly #c: ComparedTrees;
  readonly #gone: Side;
  readonly #come: Side;
  /** Partners with one inode, which were not found in one place. */
  readonly #moved: (readonly [Placed, Placed])[] = [];
  readonly #found: Difference[] = [];

  constructor(trees: ComparedTrees) {
    this.#c = trees;
    this.#gone = new Side(trees.first);
    this.#come = new Side(trees.second);
  }

  /** In the order of the paths. Throws FsError, E2BIG if there are too many. */
  async run(first: Placed | undefined, second: Placed | undefined): Promise<Difference[]> {
    await this.#atOnePath(first, second);
    for (let side = this.#sideToOpen(); side !== undefined; side = this.#sideToOpen()) {
      const [directory] = side.closed;
      side.closed.delete(directory!);
      if (!(await this.#mayList(side.tree, directory!))) continue;
      for await (const entry of entriesOf({ tree: side.tree, ino: directory!.ino }, this.#c.signal)) {
        await this.#unpaired(side, placed(directory!, entry));
      }
    }
    await this.#pairByPlace();
    const rank = ({ change }: Difference): number => Number(change !== 'removed');
    return this.#found.sort((a, b) => compareBytes(a.path, b.path) || rank(a) - rank(b));
  }

  /** A directory comes before its entries, whose place depends on its partner. */
  async #pairByPlace(): Promise<void> {
    const partners = new Map<number, number>();
    const placeOf = (parent: number, { name, type }: Placed): string => `${parent}/${type}/${toBinary(name)}`;
    const newPlaceOf = (entry: Placed): string => placeOf(partners.get(entry.parent) ?? entry.parent, entry);
    const come = new Map(this.#come.entries.map((entry) => [placeOf(entry.parent, entry), entry]));
    for (const entry of this.#gone.entries.sort((a, b) => a.path.length - b.path.length)) {
      const partner = come.get(newPlaceOf(entry));
      come.delete(newPlaceOf(entry));
      if (partner === undefined) await this.#add('removed', entry, undefined, []);
      else {
        if (entry.type === S_IFDIR) partners.set(entry.ino, partner.ino);
        await this.#compare(entry, partner, false);
      }
    }
    for (const entry of come.values()) await this.#add('added', undefined, entry, []);
    for (const [first, second] of this.#moved) {
      await this.#compare(first, second, newPlaceOf(first) !== placeOf(second.parent, second));
    }
  }

  async #mayList(tree: MetaService, { attr, path }: Placed): Promise<boolean> {
    if (await mayRead(this.#c, { tree, attr: attr! })) return true;
    this.#c.onClosed?.(path);
    return false;
  }

  #sideToOpen(): Side | undefined {
    return [this.#come, this.#gone].find(({ closed }) => closed.size > 0);
  }

  async #atOnePath(first: Placed | undefined, second: Placed | undefined): Promise<void> {
    if (first !== undefined && first.ino === second?.ino) {
      await this.#compare(first, second, false);
      await this.#compareEntries(first, second);
      return;
    }
    if (first !== undefined) await this.#unpaired(this.#gone, first);
    if (second !== undefined) await this.#unpaired(this.#come, second);
  }

  async #compareEntries(first: Placed, second: Placed): Promise<void> {
    const { ino } = first;
    if (first.type !== S_IFDIR || !this.#c.mayDiffer(ino)) return;
    if (!(await this.#mayList(this.#c.second, second)) || !(await this.#mayList(this.#c.first, first))) {
      return;
    }
    const sides = [
      { tree: this.#c.first, ino },
      { tree: this.#c.second, ino },
    ] as const;
    for await (const [a, b] of pairedEntries(...sides, this.#c.signal)) {
      const isSame =
        a?.ino === b?.ino && a?.type !== S_IFDIR && a?.attr?.version === (b?.attr?.version ?? -1);
      if (!isSame) await this.#atOnePath(a && placed(first, a), b && placed(second, b));
    }
  }

  async #unpaired(side: Side, entry: Placed): Promise<void> {
    const other = side === this.#gone ? this.#come : this.#gone;
    const partner = other.takePartnerOf(entry);
    if (partner === undefined) {
      side.add(entry);
      this.#checkSize();
      return;
    }
    const [first, second] = side === this.#gone ? [entry, partner] : [partner, entry];
    this.#moved.push([first, second]);
    this.#checkSize();
    if (entry.type !== S_IFDIR) return;
    // The entries of the partner may be waiting for theirs already.
    if (other.closed.delete(partner)) await this.#compareEntries(first, second);
    else side.closed.add(entry);
  }

  async #compare(first: Placed, second: Placed, isRenamed: boolean): Promise<void> {
    const aspects: Aspect[] =
      first.attr === undefined || second.attr === undefined
        ? ['unknown']
        : await differingAspects(
            this.#c,
            { tree: this.#c.first, attr: first.attr },
            { tree: this.#c.second, attr: second.attr },
          );
    if (isRenamed || aspects.length > 0) {
      await this.#add(isRenamed ? 'renamed' : 'changed', first, second, aspects);
    }
  }

  async #add(
    change: Difference['change'],
    first: Placed | undefined,
    second: Placed | undefined,
    aspects: Aspect[],
  ): Promise<void> {
    const { type, path } = (second ?? first)!;
    const from = change === 'renamed' ? first!.path : undefined;
    const [before, after] = [
      await this.#info(this.#c.first, first),
      await this.#info(this.#c.second, second),
    ];
    const texts = { pathText: textOf(path) || '/', fromText: from && textOf(from) };
    this.#found.push({ change, type: fileTypeOf(type), path, from, ...texts, aspects, before, after });
    this.#checkSize();
  }

  async #info(tree: MetaService, { attr }: Partial<Placed> = {}): Promise<FileInfo | undefined> {
    if (attr === undefined) return undefined;
    const hidesTarget = isSymlink(attr) && !(await mayRead(this.#c, { tree, attr }));
    return infoOf(hidesTarget ? { ...attr, symlinkTarget: EMPTY_BYTES } : attr);
  }

  #checkSize(): void {
    const waiting = this.#gone.byIno.size + this.#come.byIno.size + this.#moved.length;
    if (Math.max(this.#found.length, waiting) <= DIFFERENCES_MAX) return;
    throw new FsError('E2BIG', 'more than a million entries differ; compare smaller directories');
  }
}

const placed = (directory: Placed, entry: TreeEntry): Placed => ({
  ...entry,
  parent: directory.ino,
  path: pathBelow(directory.path, entry.name),
});

/** Of two inodes of one type. The entries and the time of a directory do not count. */
async function differingAspects(c: ComparedTrees, first: Version, second: Version): Promise<Aspect[]> {
  const [a, b] = [first.attr, second.attr];
  if (a.ino === b.ino && a.version === b.version) return [];
  const hasOtherTime = !isDirectory(a) && (a.mtimeSec !== b.mtimeSec || a.mtimeNsec !== b.mtimeNsec);
  const isReadable = (await mayRead(c, first)) && (await mayRead(c, second));
  // Of a closed file, only what stat(2) shows can be compared.
  const looksSame = isDirectory(a) || (a.size === b.size && !hasOtherTime);
  const aspects: Readonly<Partial<Record<Aspect, boolean>>> = {
    content: !(isReadable ? await hasSameContent(c, first, second, hasOtherTime) : looksSame),
    mode: a.mode !== b.mode,
    owner: a.uid !== b.uid || a.gid !== b.gid,
    mtime: hasOtherTime,
    xattrs: isReadable && (await xattrDifferences(first, second, c.signal)).length > 0,
  };
  return (Object.keys(aspects) as Aspect[]).filter((aspect) => aspects[aspect]);
}

/**
 * Other extents with another time count as other content, so that a comparison need not read each
 * file that was written. With the same time, a compaction may have made them.
 */
async function hasSameContent(
  c: ComparedTrees,
  first: Version,
  second: Version,
  hasOtherTime: boolean,
): Promise<boolean> {
  const [a, b] = [first.attr, second.attr];
  if (!isRegular(a)) return a.rdev === b.rdev && equalBytes(a.symlinkTarget, b.symlinkTarget);
  if (a.size !== b.size) return false;
  if (a.ino === b.ino && a.dataVersion === b.dataVersion) return true;
  if (c.haveSameBytes !== undefined) return c.haveSameBytes(first, second);
  const ring = { blocks: defined(c.blocks, 'the blocks of a comparison'), signal: c.signal };
  for await (const { wanted, found } of layoutDifferences(first, second, c.signal)) {
    if (hasOtherTime || !(await areSameBytes([ring, ring], wanted, found))) return false;
  }
  return true;
}
