import { forEachLimited, Semaphore, TaskGroup } from '../base/async.ts';
import { EMPTY_BYTES, toHex } from '../base/bytes.ts';
import { FsError } from '../base/errno.ts';
import { type Ino, ROOT_INO } from '../base/ids.ts';
import { pathBelow } from '../base/path-bytes.ts';
import { isDirectory, isRegular } from '../base/posix.ts';
import type { Random } from '../base/random.ts';
import type { RateLimiter } from '../base/rate-limiter.ts';
import * as op from '../client/vfs/op.ts';
import type { DamagedFile } from '../gen/ringfs/v1/mirror.ts';
import type { Attr, Op } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';
import { type Baseline, unlessGone } from './baseline.ts';
import { BlockCopier } from './block-copier.ts';
import { Committer } from './committer.ts';
import { Damage } from './damage.ts';
import { DirectoryMover, type Place } from './directory-mover.ts';
import { type InodeWriterComponents, setAttributes, writeInode } from './inode-writer.ts';
import { BLOCKS_IN_FLIGHT_MAX, DIRECTORIES_IN_FLIGHT_MAX, FILES_IN_FLIGHT_MAX } from './limits.ts';
import { loadPairs, type Pair, pairedPages } from './paired-pages.ts';
import type { Site } from './site.ts';

export interface DeltaComponents {
  readonly from: Site;
  /** The moment of `from` that `to` shall have. */
  readonly tree: MetaService;
  readonly to: Site;
  readonly baselines: { readonly source: Baseline; readonly target: Baseline };
  /** Also read the blocks that the standby should have already. */
  readonly checksAll?: boolean;
  /** What earlier deltas have passed over. */
  readonly damaged?: readonly DamagedFile[] | undefined;
  readonly bandwidth: RateLimiter;
  readonly random: Random;
  readonly signal: AbortSignal | undefined;
  readonly onProgress?: ((sums: DeltaSums) => void) | undefined;
}

export interface DeltaSums {
  /** That were made or changed. */
  readonly inodes: number;
  readonly blocks: number;
  /** Of blocks and of inline content. */
  readonly bytes: number;
}

/** A directory that the standby has in another place. */
interface Move extends Place {
  readonly attr: Attr;
  readonly parentAttr: Attr;
}

/** A file that may differ. Without `withContent`, only in its attributes. */
interface StaleFile {
  readonly wanted: Attr;
  /** Undefined if it has just got its name. */
  readonly found: Attr | undefined;
  readonly withContent: boolean;
}

const TOKEN_BYTES = 8;

/** Gives a name to the inode with this number, and makes that if it is missing. */
function place({ parent, name }: Place, attr: Attr): Op {
  const { ino, mode, uid, gid, rdev, symlinkTarget } = attr;
  const imported = { sec: attr.btimeSec, nsec: attr.btimeNsec };
  return op.makeNode({ parent, name, ino, mode, uid, gid, rdev, symlinkTarget, umask: 0, imported });
}

/**
 * Makes the tree of a standby equal to one moment of the source, from whatever state it is in. Both
 * sides have the same inode numbers. It uses the operations of a mount, so the standby checks all
 * that it gets. docs/internals/mirror.md has the reasons.
 */
export class Delta {
  readonly #c: DeltaComponents;
  readonly #abort = new AbortController();
  readonly #io: InodeWriterComponents;
  readonly #mover: DirectoryMover;
  readonly #directories = new TaskGroup(DIRECTORIES_IN_FLIGHT_MAX);
  readonly #files = new Semaphore(FILES_IN_FLIGHT_MAX);
  readonly #moves: Move[] = [];
  /** Files with several names that a task has taken. */
  readonly #linked = new Set<number>();
  readonly #bytesBefore: number;
  #inodes = 0;

  constructor(components: DeltaComponents) {
    this.#c = components;
    this.#bytesBefore = components.bandwidth.bytes;
    const signal = AbortSignal.any([this.#abort.signal, ...(components.signal ? [components.signal] : [])]);
    const blocks = new BlockCopier({ ...components, signal });
    const committer = new Committer((ops) => blocks.commit(ops));
    const damage = new Damage({ source: components.tree, mirror: components.to.meta.mirror, blocks, signal });
    this.#io = { source: components.tree, target: components.to.meta, committer, blocks, damage, signal };
    this.#mover = new DirectoryMover({ ...this.#io, token: toHex(components.random.bytes(TOKEN_BYTES)) });
  }

  get #sums(): DeltaSums {
    const bytes = this.#c.bandwidth.bytes - this.#bytesBefore;
    return { inodes: this.#inodes, blocks: this.#io.blocks.blocks, bytes };
  }

  /** Throws FsError. It sends no commit afterwards. */
  async run(): Promise<DeltaSums> {
    const { source, target, signal } = this.#io;
    try {
      const root = await source.getattr(ROOT_INO, signal);
      const found = await target.getattr(ROOT_INO, signal);
      this.#mover.begin(root, found);
      await this.#compare(root, found);
      await this.#directories.finish();
      while (this.#moves.length > 0) await this.#moveDirectories(this.#moves.splice(0));
      await this.#mover.deleteParked();
      await this.#write(root, false);
      await forEachLimited(this.#c.damaged ?? [], BLOCKS_IN_FLIGHT_MAX, (file) =>
        this.#io.damage.retry(file),
      );
      return this.#sums;
    } finally {
      this.#abort.abort(new FsError('EINTR', 'the delta has ended'));
    }
  }

  /** No other task runs, so each directory stays where it is found. */
  async #moveDirectories(moves: readonly Move[]): Promise<void> {
    const { target, committer, signal } = this.#io;
    for (const move of moves) await this.#mover.move(move.attr.ino, move);
    for (const attr of new Set(moves.map(({ parentAttr }) => parentAttr))) committer.add(setAttributes(attr));
    await committer.settled();
    for (const { attr } of moves) {
      this.#directories.add(async () => this.#compare(attr, await target.getattr(attr.ino as Ino, signal)));
    }
    await this.#directories.finish();
  }

  /**
   * Of an inode that both sides have. Queues a directory that may differ, and returns such a file.
   */
  async #compare(wanted: Attr, found: Attr): Promise<StaleFile[]> {
    const { source, target } = this.#c.baselines;
    const [was, wasFound] = await Promise.all([source.before(wanted), target.before(found)]);
    const isSame = (field: 'version' | 'dataVersion'): boolean =>
      was?.[field] === wanted[field] && wasFound?.[field] === found[field];
    if (!isDirectory(wanted)) {
      return isSame('version') ? [] : [{ wanted, found, withContent: !isSame('dataVersion') }];
    }
    if (!isSame('version') || source.hasChangesBelow(wanted.ino) || target.hasChangesBelow(wanted.ino)) {
      this.#directories.add(() => this.#visit(wanted));
    }
    return [];
  }

  async #visit(directory: Attr): Promise<void> {
    const { source, target } = this.#c.baselines;
    const { ino } = directory;
    const { paths } = this.#io.damage;
    const path = paths.get(directory) ?? EMPTY_BYTES;
    for await (const { after, pairs } of pairedPages(this.#io, ino)) {
      for (const { name, wanted } of pairs) {
        if (wanted !== undefined) paths.set(wanted, pathBelow(path, name));
      }
      const kept = pairs.filter(({ wanted, found }) => wanted?.ino === found?.ino);
      const others = pairs.filter(({ wanted, found }) => wanted?.ino !== found?.ino);
      const compareKept = async (): Promise<void> => {
        await Promise.all([source, target].map((baseline) => baseline.expect(ino, after, pairs.length)));
        const stale = await Promise.all(kept.map(({ wanted, found }) => this.#compare(wanted!, found!)));
        await this.#writeFiles(stale.flat());
      };
      await Promise.all([kept.length > 0 ? compareKept() : undefined, this.#replace(directory, others)]);
    }
    // Parked directories change the root until the end.
    if (ino !== ROOT_INO) await this.#write(directory, false);
  }

  /** Removes what the standby has under these names, and gives them to the inodes of the source. */
  async #replace(directory: Attr, pairs: readonly Pair[]): Promise<void> {
    const { committer } = this.#io;
    const isMoved = await Promise.all(pairs.map(({ wanted }) => this.#hasDirectory(wanted)));
    const placed: Attr[] = [];
    for (const [i, { name, wanted, found }] of pairs.entries()) {
      const at = { parent: directory.ino, name };
      if (found !== undefined && isDirectory(found)) this.#mover.park(found.ino, directory, name);
      else if (found !== undefined) committer.add(op.unlink(at.parent, name));
      if (wanted === undefined) continue;
      if (isMoved[i] === true) this.#moves.push({ ...at, attr: wanted, parentAttr: directory });
      else {
        committer.add(place(at, wanted));
        placed.push(wanted);
      }
    }
    await committer.settled();
    for (const attr of placed.filter(isDirectory)) this.#directories.add(() => this.#visit(attr));
    const files = placed.filter((attr) => !isDirectory(attr));
    await this.#writeFiles(files.map((wanted) => ({ wanted, found: undefined, withContent: true })));
  }

  async #hasDirectory(wanted: Attr | undefined): Promise<boolean> {
    if (wanted === undefined || !isDirectory(wanted)) return false;
    const { target, signal } = this.#io;
    return ((await unlessGone(target.getattr(wanted.ino as Ino, signal)))?.nlink ?? 0) > 0;
  }

  async #writeFiles(stale: readonly StaleFile[]): Promise<void> {
    const files = stale.filter(({ wanted }) => this.#takes(wanted));
    const laidOut = files.filter(({ withContent }) => withContent);
    const write = async (): Promise<void> => {
      await loadPairs(this.#io, laidOut);
      await Promise.all(files.map(({ wanted, withContent }) => this.#write(wanted, withContent)));
    };
    if (files.length > 0) await this.#files.run(write, files.length);
  }

  /** A file with several names is written once. */
  #takes({ ino, nlink }: Attr): boolean {
    if (this.#linked.has(ino)) return false;
    if (nlink > 1) this.#linked.add(ino);
    return true;
  }

  async #write(attr: Attr, withContent: boolean): Promise<void> {
    if (await writeInode(this.#io, attr, withContent)) this.#inodes++;
    if (this.#c.checksAll === true && isRegular(attr)) await this.#io.damage.check(attr);
    this.#c.onProgress?.(this.#sums);
  }
}
