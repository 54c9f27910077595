import { FsError, unless } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import type { Attr, Owner } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import { inParts, TreeBuilder } from '../builder.ts';
import { chunksOf, xattrsOf } from '../inode-rows.ts';
import type { NewInode, OpQueue } from '../op-queue.ts';
import { type SourceEntry, sourceTree } from '../source-tree.ts';
import { ownCopyOf } from './own-copy.ts';
import { mayCopy, type Person } from './own-rights.ts';
import type { Survey, SurveyComponents } from './survey.ts';

const OWNER_WRITES = 0o200;

export interface RestoreSums {
  /** All names that are no directories. */
  readonly files: number;
  readonly directories: number;
  readonly bytes: number;
}

export interface CopyComponents extends SurveyComponents {
  readonly present: MetaService;
  /** The owner of all copies, for a client whose key has one. */
  readonly squash?: Owner | undefined;
  /** `total` is the number of all files and directories. */
  readonly onProgress?: ((sums: RestoreSums, total: number) => void) | undefined;
  /** Gets the top directory of each copied tree. */
  readonly onTree?: ((top: NewInode) => void) | undefined;
  /** A hard link that still has another name gets its names back, unless it has changed. */
  readonly relinks?: boolean | undefined;
  readonly person?: Person | undefined;
}

/** A directory of the past, of which only one entry is wanted. */
export interface Ancestor {
  readonly attr: Attr;
  readonly child: Uint8Array;
}

/** An inode that needs a copy. Of an ancestor, the caller may lack the right to read it. */
export interface Original extends SourceEntry {
  readonly attr: Attr;
  readonly isAncestor: boolean;
}

/**
 * Copies the files and trees that a survey has found, with owners, modes, times, extended
 * attributes and hard links. A subclass makes the single inodes, which it knows as `Made`.
 */
export abstract class PastCopy<Made> {
  readonly sums = { files: 0, directories: 0, bytes: 0 };
  protected readonly c: CopyComponents;
  protected readonly survey: Survey;

  constructor(components: CopyComponents, survey: Survey) {
    this.c = components;
    this.survey = survey;
  }

  protected abstract entries(directory: SourceEntry): AsyncIterable<SourceEntry>;
  /** Gives the copy of a file one more name. False: there is no such copy. */
  protected abstract link(original: Original, parent: Made): Promise<boolean>;
  /** Makes a copy. It calls `fill` for the entries, before the copy gets its mode and its times. */
  protected abstract build(
    original: Original,
    parent: Made,
    fill: (made: Made) => Promise<void>,
  ): Promise<void>;

  /** `parent` must hand down neither a group nor an access list. Throws ENODATA for a gap. */
  async copy(entry: SourceEntry, parent: Made, [outer, ...inner]: readonly Ancestor[] = []): Promise<void> {
    if (!this.survey.takes(entry)) return;
    const attr = outer?.attr ?? entry.attr!;
    const original = { ...entry, attr, isAncestor: outer !== undefined };
    const isLinked = !isDirectory(attr) && attr.nlink > 1 && (await this.link(original, parent));
    if (isLinked) return this.count(attr, 0);
    await this.build(original, parent, async (made) => {
      if (outer !== undefined) await this.copy({ ...entry, name: outer.child }, made, inner);
      else if (isDirectory(attr)) for await (const child of this.entries(entry)) await this.copy(child, made);
    });
    this.count(attr, isRegular(attr) ? attr.size : 0);
  }

  protected count(attr: Attr, bytes: number): void {
    this.sums[isDirectory(attr) ? 'directories' : 'files']++;
    this.sums.bytes += bytes;
    this.c.onProgress?.(this.sums, this.survey.entries);
  }
}

/** Queues the operations for the copies. They refer to the old blocks. */
export class QueuedCopy extends PastCopy<NewInode> {
  readonly #source = sourceTree(this.c.past, 'copy', this.c);
  readonly #builder: TreeBuilder;
  /** The copies of files with several names, by their old numbers. */
  readonly #linked = new Map<number, NewInode>();
  /** The directories that it has made. */
  readonly #directories = new WeakSet<NewInode>();

  constructor(components: CopyComponents, survey: Survey, queue: OpQueue) {
    super(components, survey);
    this.#builder = new TreeBuilder(queue, components.squash);
  }

  protected entries(directory: SourceEntry): AsyncIterable<SourceEntry> {
    return this.#source.entries(directory);
  }

  protected async link({ attr, name }: Original, parent: NewInode): Promise<boolean> {
    if (!this.#linked.has(attr.ino) && this.c.relinks === true && (await this.#survives(attr))) {
      this.#linked.set(attr.ino, { ino: attr.ino });
    }
    const known = this.#linked.get(attr.ino);
    if (known !== undefined) await this.#builder.link(known, parent, name);
    return known !== undefined;
  }

  async #survives({ ino, nlink, dataVersion }: Attr): Promise<boolean> {
    const now = await this.c.present.getattr(ino as Ino, this.c.signal).catch(unless('ESTALE'));
    return now !== undefined && now.nlink > 0 && now.nlink < nlink && now.dataVersion === dataVersion;
  }

  protected async build(
    { attr, name, firstChunk, isAncestor }: Original,
    parent: NewInode,
    fill: (made: NewInode) => Promise<void>,
  ): Promise<void> {
    const { past, signal, onTree, person } = this.c;
    if (!isAncestor && !(await mayCopy(this.c, attr))) {
      throw new FsError('EACCES', 'a file of that moment was closed meanwhile');
    }
    const own = person && ownCopyOf(person.user, attr, await person.xattrsOf({ tree: past, attr }, signal));
    // She must be able to write her copy until it is finished.
    const first = own === undefined ? attr : { ...own.attr, mode: own.attr.mode | OWNER_WRITES };
    const copy = { ...(await this.#builder.make(first, parent, name)), attr: own?.attr ?? attr };
    if (isDirectory(attr)) {
      this.#directories.add(copy.inode);
      if (!this.#directories.has(parent)) onTree?.(copy.inode);
      await fill(copy.inode);
    } else if (attr.nlink > 1) this.#linked.set(attr.ino, copy.inode);
    if (isRegular(attr)) {
      for await (const { extents } of chunksOf(past, attr, signal, firstChunk)) {
        for (const part of inParts(extents)) await this.#builder.write(copy, part);
      }
    }
    await this.#builder.finish(copy, own?.xattrs ?? (await xattrsOf(past, attr, signal)));
  }
}
