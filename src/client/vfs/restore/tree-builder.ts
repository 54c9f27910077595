import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory, isRegular, isSymlink, S_IFDIR } from '../../../base/posix.ts';
import { endOf } from '../../../core/namespace/extents.ts';
import { isContentRecord, recordOfCopy } from '../../../core/namespace/paths/content-record.ts';
import type { Attr, Extent, Op, Owner } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import * as op from '../op.ts';
import type { Omissions } from './omissions.ts';
import type { NewInode, OpQueue } from './op-queue.ts';
import { extentsOf, type SourceEntry, SourceTree } from './source-tree.ts';

/** One operation has so many extents, or one inline extent. */
const EXTENTS_PER_OP = 256;
export const PRIVATE_DIRECTORY = S_IFDIR | 0o700;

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
}

/** A directory of the past, of which only one entry is wanted. */
export interface Ancestor {
  readonly attr: Attr;
  readonly child: Uint8Array;
}

/** Gives an inode the times of `attr`. */
export const withTimes = (ino: number, attr: Attr, mode?: number): Op =>
  op.setAttr({
    ino,
    mode,
    atime: { sec: attr.atimeSec, nsec: attr.atimeNsec },
    mtime: { sec: attr.mtimeSec, nsec: attr.mtimeNsec },
    clearSuidSgid: false,
  });

/**
 * Queues the operations that copy files and trees of the past, with owners, modes, times, extended
 * attributes and hard links. A copy refers to the blocks of its source, so no content is sent.
 */
export class TreeBuilder {
  readonly sums = { files: 0, directories: 0, bytes: 0 };
  readonly source: SourceTree;
  readonly #c: BuilderComponents;
  readonly #queue: OpQueue;
  /** The copies of files with several names, by their old numbers. */
  readonly #linked = new Map<number, NewInode>();
  /** The directories that this builder has made. */
  readonly #directories = new WeakSet<NewInode>();

  constructor(components: BuilderComponents, queue: OpQueue) {
    this.#c = components;
    this.#queue = queue;
    this.source = new SourceTree(components.past, { ...components, withContent: true });
  }

  /** `parent` must hand down neither a group nor an access list. Throws ENODATA for a gap. */
  async copy(entry: SourceEntry, parent: NewInode, ancestors: readonly Ancestor[] = []): Promise<void> {
    if (this.#c.omissions?.reasonFor(entry.ino) !== undefined) return;
    const [outer, ...inner] = ancestors;
    const attr = outer?.attr ?? entry.attr;
    if (attr === undefined) {
      if (this.#c.skipMissing === true) return;
      throw new FsError('ENODATA', 'history has given up a file of that moment meanwhile');
    }
    const known = await this.#copyOf(attr);
    if (known !== undefined) await this.#queue.add(() => op.link(known.ino, parent.ino, entry.name));
    else {
      const made = await this.#make(attr, parent, entry.name);
      if (outer !== undefined) await this.copy({ ...entry, name: outer.child }, made, inner);
      else if (isDirectory(attr)) await this.#copyEntries(attr, made);
      else if (isRegular(attr)) await this.#copyContent(attr, entry, made);
      if (attr.hasXattrs) await this.#copyXattrs(attr, made);
      await this.#queue.add(() =>
        withTimes(made.ino, attr, isSymlink(attr) ? undefined : attr.mode & 0o7777),
      );
    }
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

  async #make(attr: Attr, parent: NewInode, name: Uint8Array): Promise<NewInode> {
    const { uid, gid } = this.#c.squash ?? attr;
    // A directory gets its mode and its access lists last, because new entries would inherit them.
    const mode = isDirectory(attr) ? PRIVATE_DIRECTORY : attr.mode;
    const node = { name, mode, uid, gid, rdev: attr.rdev, symlinkTarget: attr.symlinkTarget, umask: 0 };
    const made = await this.#queue.make(() => op.makeNode({ ...node, parent: parent.ino }));
    if (!isDirectory(attr) && attr.nlink > 1) this.#linked.set(attr.ino, made);
    if (isDirectory(attr)) {
      this.#directories.add(made);
      if (!this.#directories.has(parent)) this.#c.onTree?.(made);
    }
    return made;
  }

  async #copyEntries({ ino }: Attr, made: NewInode): Promise<void> {
    for await (const entry of this.source.entries(ino)) await this.copy(entry, made);
  }

  async #copyContent(attr: Attr, { firstChunk }: SourceEntry, made: NewInode): Promise<void> {
    const { size } = attr;
    const plain = { clearSuidSgid: false, keepSize: false, keepTimes: false };
    let end = 0;
    for await (const ofChunk of extentsOf(this.#c.past, attr, this.#c.signal, firstChunk)) {
      for (const extents of inParts(ofChunk)) {
        await this.#queue.add(() => op.writeExtents({ ...plain, ino: made.ino, extents }));
        end = endOf(extents.at(-1)!);
      }
    }
    if (end < size) await this.#queue.add(() => op.setAttr({ ino: made.ino, size, clearSuidSgid: false }));
    this.sums.bytes += size;
  }

  async #copyXattrs(attr: Attr, made: NewInode): Promise<void> {
    const { ino } = attr;
    const { past, signal } = this.#c;
    for (const name of await past.listxattr(ino as Ino, signal)) {
      const value = await past.getxattr(ino as Ino, name, signal);
      await copyXattr(this.#queue, attr, { name, value }, made);
    }
  }
}

/** The extents of each operation. An inline one ends its part. */
export function* inParts(extents: readonly Extent[], countMax = EXTENTS_PER_OP): Generator<Extent[], void> {
  let part: Extent[] = [];
  for (const extent of extents) {
    part.push(extent);
    if (part.length < countMax && extent.inline.length === 0) continue;
    yield part;
    part = [];
  }
  if (part.length > 0) yield part;
}

/**
 * Gives a copy one extended attribute of `original`. The content of the copy must be queued before.
 */
export async function copyXattr(
  queue: OpQueue,
  original: Attr,
  { name, value }: { readonly name: Uint8Array; readonly value: Uint8Array },
  copy: NewInode,
): Promise<void> {
  const plain = { name, flags: 0, clearSgid: false };
  await queue.add(() => op.setXattr({ ...plain, ino: copy.ino, value }));
  if (!isContentRecord(name)) return;
  queue.afterCommit(copy, (attr) =>
    op.setXattr({ ...plain, ino: attr.ino, value: recordOfCopy(value, original, attr) }),
  );
}
