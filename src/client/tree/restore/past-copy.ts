import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { Attr, Owner } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import { inParts, TreeBuilder } from '../builder.ts';
import { chunksOf, type NamedValue, xattrsOf } from '../inode-rows.ts';
import type { NewInode, OpQueue } from '../op-queue.ts';
import { type SourceEntry, type SourceTree, sourceTree } from '../source-tree.ts';
import type { Omissions } from './omissions.ts';
import { ownCopyOf } from './own-copy.ts';

const OWNER_WRITES = 0o200;

export interface RestoreSums {
  /** All names that are no directories. */
  readonly files: number;
  readonly directories: number;
  readonly bytes: number;
}

export interface BuilderComponents {
  readonly past: MetaService;
  readonly present: MetaService;
  /** The owner of all copies, for a client whose key has one. */
  readonly squash?: Owner | undefined;
  readonly signal?: AbortSignal | undefined;
  /** Leaves out the files of which history has not kept the version. */
  readonly skipMissing?: boolean | undefined;
  readonly onCopied: (sums: RestoreSums) => void;
  /** Gets the top directory of each copied tree. */
  readonly onTree?: ((top: NewInode) => void) | undefined;
  /** A hard link that still has another name gets its names back, unless it has changed. */
  readonly relinks?: boolean | undefined;
  readonly omissions?: Omissions | undefined;
  readonly person?: CopyingPerson | undefined;
}

/** A user with a key, who gets only what she could copy with `cp -a`. */
export interface CopyingPerson {
  readonly user: Identity;
  mayCopy(tree: MetaService, attr: Attr): Promise<boolean>;
  /** The extended attributes that she may read. */
  xattrsOf(tree: MetaService, attr: Attr, signal: AbortSignal | undefined): Promise<NamedValue[]>;
}

/** A directory of the past, of which only one entry is wanted. */
export interface Ancestor {
  readonly attr: Attr;
  readonly child: Uint8Array;
}

/**
 * Queues the operations that copy files and trees of the past, with owners, modes, times, extended
 * attributes and hard links. A copy refers to the blocks of its source, so no content is sent.
 */
export class PastCopy {
  readonly sums = { files: 0, directories: 0, bytes: 0 };
  readonly #source: SourceTree;
  readonly #c: BuilderComponents;
  readonly #builder: TreeBuilder;
  /** The copies of files with several names, by their old numbers. */
  readonly #linked = new Map<number, NewInode>();
  /** The directories that it has made. */
  readonly #directories = new WeakSet<NewInode>();

  constructor(components: BuilderComponents, queue: OpQueue) {
    this.#c = components;
    this.#builder = new TreeBuilder(queue, components.squash);
    this.#source = sourceTree(components.past, 'copy', components);
  }

  /** `parent` must hand down neither a group nor an access list. Throws ENODATA for a gap. */
  async copy(entry: SourceEntry, parent: NewInode, ancestors: readonly Ancestor[] = []): Promise<void> {
    if (this.#c.omissions?.reasonFor(entry.ino) !== undefined) return;
    const attr = ancestors[0]?.attr ?? entry.attr;
    if (attr === undefined) {
      if (this.#c.skipMissing === true) return;
      throw new FsError('ENODATA', 'history has given up a file of that moment meanwhile');
    }
    if (ancestors.length === 0 && (await this.#c.person?.mayCopy(this.#c.past, attr)) === false) {
      if (this.#c.skipMissing === true) return;
      throw new FsError('EACCES', 'a file of that moment was closed meanwhile');
    }
    const known = await this.#copyOf(attr);
    if (known !== undefined) await this.#builder.link(known, parent, entry.name);
    else await this.#build(attr, entry, parent, ancestors);
    this.sums[isDirectory(attr) ? 'directories' : 'files']++;
    this.#c.onCopied(this.sums);
  }

  async #copyOf(attr: Attr): Promise<NewInode | undefined> {
    if (isDirectory(attr) || attr.nlink === 1) return undefined;
    if (!this.#linked.has(attr.ino) && this.#c.relinks === true && (await this.#survives(attr))) {
      this.#linked.set(attr.ino, { ino: attr.ino });
    }
    return this.#linked.get(attr.ino);
  }

  async #survives({ ino, nlink, dataVersion }: Attr): Promise<boolean> {
    try {
      const now = await this.#c.present.getattr(ino as Ino, this.#c.signal);
      return now.nlink > 0 && now.nlink < nlink && now.dataVersion === dataVersion;
    } catch (error) {
      if (error instanceof FsError && error.code === 'ESTALE') return false;
      throw error;
    }
  }

  async #build(
    attr: Attr,
    entry: SourceEntry,
    parent: NewInode,
    ancestors: readonly Ancestor[],
  ): Promise<void> {
    const { past, signal, onTree, person } = this.#c;
    const [outer, ...inner] = ancestors;
    const own = person && ownCopyOf(person.user, attr, await person.xattrsOf(past, attr, signal));
    // She must be able to write her copy until it is finished.
    const first = own === undefined ? attr : { ...own.attr, mode: own.attr.mode | OWNER_WRITES };
    const copy = { ...(await this.#builder.make(first, parent, entry.name)), attr: own?.attr ?? attr };
    const made = copy.inode;
    if (isDirectory(attr)) {
      this.#directories.add(made);
      if (!this.#directories.has(parent)) onTree?.(made);
      if (outer !== undefined) await this.copy({ ...entry, name: outer.child }, made, inner);
      else for await (const child of this.#source.entries(entry)) await this.copy(child, made);
    } else if (attr.nlink > 1) this.#linked.set(attr.ino, made);
    if (isRegular(attr)) {
      for await (const { extents } of chunksOf(past, attr, signal, entry.firstChunk)) {
        for (const part of inParts(extents)) await this.#builder.write(copy, part);
      }
      this.sums.bytes += attr.size;
    }
    await this.#builder.finish(copy, own?.xattrs ?? (await xattrsOf(past, attr, signal)));
  }
}
