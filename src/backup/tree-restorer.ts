import { pathBelow } from '../base/path-bytes.ts';
import { fileType, isDirectory } from '../base/posix.ts';
import { type Copy, inParts, TreeBuilder } from '../client/tree/builder.ts';
import { entriesOf } from '../client/tree/entries.ts';
import type { NamedValue } from '../client/tree/inode-rows.ts';
import type { NewInode, OpQueue } from '../client/tree/op-queue.ts';
import { ownCopyOf } from '../client/tree/restore/own-copy.ts';
import * as op from '../client/vfs/op.ts';
import type { Identity } from '../core/access/person.ts';
import type { BackupSums, BackupXattr } from '../gen/ringfs/v1/backup.ts';
import type { Attr, Extent, Owner } from '../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../ports/meta-service.ts';
import type { BlockRestorer } from './block-restorer.ts';
import { BlockUses } from './block-uses.ts';
import { UNCOMMITTED_BYTES_MAX } from './limits.ts';
import { LinkedFiles } from './linked-files.ts';
import { NameCursor } from './name-cursor.ts';
import { reachOf } from './reach.ts';
import type { Entry, Repository } from './repository.ts';

/** So that the blocks of one operation are stored in a short time. */
const EXTENTS_PER_OP = 16;

export interface TreeRestorerComponents {
  readonly repository: Repository;
  readonly present: MetaService;
  readonly queue: OpQueue;
  readonly blocks: BlockRestorer;
  /** The owner of all copies, for a client whose key has one. */
  readonly squash: Owner | undefined;
  /** She gets the copies that `cp -a` would give her. */
  readonly person?: Identity | undefined;
  /** The blocks of the backup may have bytes of other files, which the cluster must not get. */
  readonly trims: boolean;
  /** As in TreeBuilder. */
  readonly keepsNumbers?: boolean | undefined;
  readonly signal: AbortSignal | undefined;
  /** If set, damaged files and pages are left out. The index must know all damage. */
  readonly onDamage: ((path: Uint8Array) => void) | undefined;
  /** Called for each file of the copy. */
  readonly onFile?: (name: Uint8Array, path: Uint8Array) => void;
  readonly onProgress: (sums: BackupSums) => void;
}

/** The times of an inode are set last. */
const isFinished = (found: Attr, attr: Attr): boolean =>
  fileType(found) === fileType(attr) &&
  found.size === attr.size &&
  found.mtimeSec === attr.mtimeSec &&
  found.mtimeNsec === attr.mtimeNsec;

/**
 * Queues the operations that build a tree of a backup. It goes on with what a killed run has left.
 */
export class TreeRestorer {
  readonly sums: BackupSums = { files: 0, directories: 0, bytes: 0 };
  readonly builder: TreeBuilder;
  readonly #c: TreeRestorerComponents;
  readonly #linked: LinkedFiles;

  constructor(components: TreeRestorerComponents) {
    this.#c = components;
    this.#linked = new LinkedFiles(components.repository.index.listings.scratch, components.queue);
    const { queue, person, squash, keepsNumbers } = components;
    this.builder = new TreeBuilder(queue, person ? undefined : squash, keepsNumbers);
  }

  /** Finds the hard links, and the blocks to trim. Must come before `restore`. */
  async survey(top: Entry): Promise<void> {
    const { repository, blocks, trims, signal } = this.#c;
    const uses = trims ? new BlockUses(repository.index.listings) : undefined;
    const onExtent = (extent: Extent): void => uses?.add(extent);
    top.last?.extents.forEach(onExtent);
    await reachOf(repository, top.pages, signal, {
      onExtent,
      onLinked: ({ ino }) => this.#linked.expect(ino),
    });
    blocks.uses = uses;
  }

  /** `parent` must hand down neither a group nor an access list. `found` has the name already. */
  async restore(entry: Entry, path: Uint8Array, parent: NewInode, found: Attr | undefined): Promise<void> {
    const { signal, onProgress, onDamage } = this.#c;
    const { attr } = entry;
    signal?.throwIfAborted();
    if (isDirectory(attr)) {
      const copy = found ? { attr, inode: found, end: 0 } : await this.#make(attr, parent, entry.name);
      await this.#fill(entry, path, copy, found !== undefined);
      this.sums.directories++;
    } else {
      const made = await this.#file(entry, path, parent, found);
      if (made === undefined) return onDamage?.(path);
      await this.#linked.noteCopy(attr.ino, made);
      this.#c.onFile?.(entry.name, path);
      this.sums.files++;
      this.sums.bytes += attr.size;
    }
    onProgress(this.sums);
  }

  /** Undefined if the file is left out. */
  async #file(
    entry: Entry,
    path: Uint8Array,
    parent: NewInode,
    found: Attr | undefined,
  ): Promise<NewInode | undefined> {
    const { repository, queue, onDamage } = this.#c;
    const { name, attr } = entry;
    if (found !== undefined && isFinished(found, attr)) return { ino: found.ino };
    if (found !== undefined) await queue.add(() => op.unlink(parent.ino, name));
    const known = this.#linked.copyOf(attr.ino);
    if (known !== undefined) {
      await this.builder.link(known, parent, name);
      return known;
    }
    if (onDamage !== undefined && !(await repository.hasAllOf(entry))) return undefined;
    const copy = await this.#make(attr, parent, name);
    await this.#fill(entry, path, copy, false);
    return copy.inode;
  }

  async #fill(entry: Entry, path: Uint8Array, copy: Copy, hasExisted: boolean): Promise<void> {
    const { repository, present, signal, onDamage } = this.#c;
    const made = copy.inode;
    // Entries that this run adds meanwhile have earlier names, so the cursor passes over them.
    const found = hasExisted
      ? new NameCursor(entriesOf({ tree: present, ino: made.ino }, signal))
      : undefined;
    const xattrs: BackupXattr[] = [];
    // A file without one of its pages would have wrong bytes.
    const onLostPage = isDirectory(entry.attr) ? onDamage?.bind(undefined, path) : undefined;
    for await (const page of repository.pagesOf(entry, onLostPage)) {
      for (const child of page.entries as Entry[]) {
        const existing = found && (await found.find(child.name));
        await this.restore(child, pathBelow(path, child.name), made, existing?.attr);
      }
      for (const extents of inParts(page.extents, EXTENTS_PER_OP)) await this.#write(extents, path, copy);
      xattrs.push(...page.xattrs);
    }
    const own = this.copyOf(entry.attr, xattrs);
    await this.builder.finish({ ...copy, attr: own.attr }, own.xattrs);
  }

  #make(attr: Attr, parent: NewInode, name: Uint8Array): Promise<Copy> {
    return this.builder.make(this.copyOf(attr, []).attr, parent, name);
  }

  /** The attributes that the copy of an inode gets. */
  copyOf(attr: Attr, xattrs: readonly NamedValue[]): ReturnType<typeof ownCopyOf> {
    const { person } = this.#c;
    return person === undefined ? { attr, xattrs } : ownCopyOf(person, attr, xattrs);
  }

  async #write(extents: Extent[], path: Uint8Array, copy: Copy): Promise<void> {
    const { queue, blocks, signal, onProgress } = this.#c;
    signal?.throwIfAborted();
    if (blocks.uncommittedBytes >= UNCOMMITTED_BYTES_MAX) await queue.flush();
    await blocks.prepare(extents, path, copy.attr.size);
    await this.builder.write(copy, extents);
    onProgress({ ...this.sums, bytes: this.sums.bytes + copy.end });
  }
}
