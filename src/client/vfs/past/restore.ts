import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { CHUNK_SIZE_BYTES, READDIR_ENTRIES_MAX } from '../../../base/limits.ts';
import { isDirectory, isRegular, isSymlink, RENAME_NOREPLACE, S_IFDIR } from '../../../base/posix.ts';
import { endOf } from '../../../core/namespace/extents.ts';
import { ACL_DEFAULT_NAME } from '../../../core/namespace/posix-acl.ts';
import type { Attr, Extent } from '../../../gen/ringfs/v1/namespace.ts';
import type { Entry } from '../../../ports/file-system.ts';
import { BlocksMissing, type MetaService } from '../../../ports/meta-service.ts';
import { listAll } from '../listing.ts';
import * as op from '../op.ts';
import { type NewInode, OpQueue } from './op-queue.ts';

/** One operation has so many extents, or one inline extent. */
const EXTENTS_PER_OP = 256;
const PRIVATE_DIRECTORY = S_IFDIR | 0o700;

export interface RestoreComponents {
  readonly past: MetaService;
  readonly present: MetaService;
  readonly signal?: AbortSignal | undefined;
  readonly onProgress?: ((sums: RestoreSums) => void) | undefined;
}

export interface RestoreSums {
  /** All names that are no directories. */
  readonly files: number;
  readonly directories: number;
  readonly bytes: number;
}

/**
 * Makes a copy of a file or a tree of a snapshot, with owners, modes, times, extended attributes
 * and hard links. The copy refers to the blocks of the snapshot, so no content is sent.
 *
 * It is built in a private directory `staging` beside the target, and then appears at once. After a
 * failure the caller removes that directory. Throws FsError, EEXIST if the target exists.
 */
export async function restore(
  components: RestoreComponents,
  source: Attr,
  target: Entry,
  staging: { readonly name: Uint8Array; readonly uid: number; readonly gid: number },
): Promise<RestoreSums> {
  const { present, signal } = components;
  const { parent, name } = target;
  const queue = new OpQueue((ops) =>
    present.commit(ops, { signal }).catch((error: unknown) => {
      throw error instanceof BlocksMissing ? new FsError('ESTALE', 'the snapshot was deleted') : error;
    }),
  );
  const node = { ...staging, parent, mode: PRIVATE_DIRECTORY, rdev: 0, symlinkTarget: EMPTY_BYTES, umask: 0 };
  const inherits = (await present.getattr(parent, signal)).hasDefaultAcl;
  const holder = await queue.make(() => op.makeNode(node));
  // The copy must inherit neither a group nor an access list.
  await queue.add(() => op.setAttr({ ino: holder.ino, mode: 0o700, clearSuidSgid: false }));
  if (inherits) await queue.add(() => op.removeXattr(holder.ino, ACL_DEFAULT_NAME));
  const builder = new TreeBuilder(components, queue);
  await builder.copy(source, holder, name);
  await queue.flush();
  const move = { parent: holder.ino, name, newParent: parent, newName: name, flags: RENAME_NOREPLACE };
  await present.commit([op.rename(move), op.removeDir(parent, staging.name)], { signal });
  await present.durable(signal);
  return builder.sums;
}

class TreeBuilder {
  readonly sums = { files: 0, directories: 0, bytes: 0 };
  readonly #c: RestoreComponents;
  readonly #queue: OpQueue;
  /** The copies of files with several names, by their old numbers. */
  readonly #linked = new Map<number, NewInode>();

  constructor(components: RestoreComponents, queue: OpQueue) {
    this.#c = components;
    this.#queue = queue;
  }

  async copy(attr: Attr, parent: NewInode, name: Uint8Array): Promise<void> {
    const known = this.#linked.get(attr.ino);
    if (known === undefined) await this.#make(attr, parent, name);
    else await this.#queue.add(() => op.link(known.ino, parent.ino, name));
    this.sums[isDirectory(attr) ? 'directories' : 'files']++;
    this.#c.onProgress?.(this.sums);
  }

  async #make(attr: Attr, parent: NewInode, name: Uint8Array): Promise<void> {
    const { uid, gid, rdev, symlinkTarget } = attr;
    // A directory gets its mode and its access lists last, because new entries would inherit them.
    const mode = isDirectory(attr) ? PRIVATE_DIRECTORY : attr.mode;
    const node = { name, mode, uid, gid, rdev, symlinkTarget, umask: 0 };
    const made = await this.#queue.make(() => op.makeNode({ ...node, parent: parent.ino }));
    if (isDirectory(attr)) await this.#copyEntries(attr, made);
    else if (attr.nlink > 1) this.#linked.set(attr.ino, made);
    if (isRegular(attr)) await this.#copyContent(attr, made);
    if (attr.hasXattrs) await this.#copyXattrs(attr, made);
    const last = {
      mode: isSymlink(attr) ? undefined : attr.mode & 0o7777,
      atime: { sec: attr.atimeSec, nsec: attr.atimeNsec },
      mtime: { sec: attr.mtimeSec, nsec: attr.mtimeNsec },
    };
    await this.#queue.add(() => op.setAttr({ ...last, ino: made.ino, clearSuidSgid: false }));
  }

  async #copyEntries({ ino }: Attr, made: NewInode): Promise<void> {
    const { past, signal } = this.#c;
    for await (const part of listAll(past, ino as Ino, { limit: READDIR_ENTRIES_MAX, signal })) {
      for (const { name, attr } of part) await this.copy(attr, made, name);
    }
  }

  async #copyContent({ ino, size, allocatedBytes }: Attr, made: NewInode): Promise<void> {
    const { past, signal } = this.#c;
    const plain = { clearSuidSgid: false, keepSize: false, keepTimes: false };
    let end = 0;
    for (let index = allocatedBytes > 0 ? 0 : undefined; index !== undefined; ) {
      const [chunk] = (await past.getChunks(ino as Ino, index, 1, signal)).chunks;
      for (const extents of inParts(chunk?.extents ?? [])) {
        await this.#queue.add(() => op.writeExtents({ ...plain, ino: made.ino, extents }));
        end = endOf(extents.at(-1)!);
      }
      index =
        (index + 1) * CHUNK_SIZE_BYTES < size
          ? await past.nextChunk(ino as Ino, index + 1, signal)
          : undefined;
    }
    if (end < size) await this.#queue.add(() => op.setAttr({ ino: made.ino, size, clearSuidSgid: false }));
    this.sums.bytes += size;
  }

  async #copyXattrs({ ino }: Attr, made: NewInode): Promise<void> {
    const { past, signal } = this.#c;
    for (const name of await past.listxattr(ino as Ino, signal)) {
      const value = await past.getxattr(ino as Ino, name, signal);
      await this.#queue.add(() => op.setXattr({ ino: made.ino, name, value, flags: 0, clearSgid: false }));
    }
  }
}

function* inParts(extents: readonly Extent[]): Generator<Extent[], void> {
  let part: Extent[] = [];
  for (const extent of extents) {
    part.push(extent);
    if (part.length < EXTENTS_PER_OP && extent.inline.length === 0) continue;
    yield part;
    part = [];
  }
  if (part.length > 0) yield part;
}
