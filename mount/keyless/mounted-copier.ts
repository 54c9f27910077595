import { constants, fstatSync, fsyncSync, mkdirSync, symlinkSync } from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FsError } from '../../src/base/errno.ts';
import { fileType, isDirectory, isRegular, isSymlink } from '../../src/base/posix.ts';
import { entriesOf, type TreeEntry } from '../../src/client/tree/entries.ts';
import { xattrsOf } from '../../src/client/tree/inode-rows.ts';
import { modeOfOwnCopy } from '../../src/client/tree/restore/own-copy.ts';
import type {
  CopierComponents,
  Overwritten,
  OwnCopier,
  Placing,
} from '../../src/client/tree/restore/own-rights.ts';
import type { Ancestor } from '../../src/client/tree/restore/past-copy.ts';
import type { StagingName } from '../../src/client/tree/staging.ts';
import type { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import {
  linkOpenFile,
  makeNode,
  O_PATH,
  pathOfFd,
  renameToFree,
  withErrno,
} from '../../src/io/os/file-calls.ts';
import { copyContent, copyTimes, copyXattrs, setMode, takeOwner } from './copy-inode.ts';
import { closing, closingLater, openEntry, reopen, tolerating } from './descriptors.ts';
import type { MountedTree } from './mounted-tree.ts';
import { PRIVATE, withStaging } from './staging-directory.ts';

const { O_CREAT, O_DIRECTORY, O_EXCL, O_TRUNC, O_WRONLY, S_IWUSR } = constants;

export interface MountedCopierComponents extends Omit<CopierComponents, 'past'> {
  readonly past: MountedTree;
  readonly present: MountedTree;
  /** False for the inodes that the survey has refused. */
  readonly isAllowed: (attr: Attr) => boolean;
  /** A copy has not got the old owner or group. */
  readonly onOtherOwner: () => void;
}

/** The parent of a copied tree: first the staging directory, and then the target. */
interface Home {
  open: () => number;
}

/** A directory of the copy, or the staging directory. */
interface Parent {
  readonly fd: number;
  readonly home: Home;
  /** From `home`. */
  readonly names: readonly Uint8Array[];
}

/** The copy of a file with several names. */
interface Linked extends Omit<Parent, 'fd'> {
  readonly ino: bigint;
}

/** Copies files and trees of the past with system calls, so the kernel checks each step. */
export class MountedCopier implements OwnCopier {
  readonly sums = { files: 0, directories: 0, bytes: 0 };
  readonly #c: MountedCopierComponents;
  readonly #staging: StagingName;
  /** By their old numbers. */
  readonly #linked = new Map<number, Linked>();

  constructor(components: MountedCopierComponents, staging: StagingName) {
    this.#c = components;
    this.#staging = staging;
  }

  async place(entries: readonly TreeEntry[], directory: number, placing: Placing = {}): Promise<void> {
    const wanted = entries.filter((entry) => this.#isWanted(entry));
    if (wanted.length === 0) return;
    await closingLater(this.#c.present.open(directory), (target) =>
      withStaging(target, this.#staging, async (staging) => {
        for (const entry of wanted) {
          const home = { open: () => reopen(staging, O_PATH) };
          await this.#copy(entry, { fd: staging, home, names: [] }, placing.ancestors);
          moveOut(staging, target, entry.name, placing.aside);
          home.open = () => this.#c.present.open(directory);
        }
      }),
    );
  }

  /** The copy of the present content is durable first, so an interruption loses nothing. */
  async writeOver(source: Attr, { parent, aside, attr }: Overwritten): Promise<void> {
    const { past, present, signal } = this.#c;
    const ignore = (): void => undefined;
    const keeper = new MountedCopier(
      { past: present, present, signal, isAllowed: () => true, onCopied: ignore, onOtherOwner: ignore },
      this.#staging,
    );
    await closingLater(past.openToRead(source.ino), async (from) => {
      await keeper.place([{ name: aside, ino: attr.ino, type: fileType(attr), attr }], parent);
      const opened = closing(present.open(attr.ino), (fd) => reopen(fd, O_WRONLY | O_TRUNC));
      await closingLater(opened, async (to) => {
        // No signal ends this copy, because the file would stay incomplete.
        await copyContent(from, to, source);
        withErrno(() => fsyncSync(to));
      });
    });
    this.sums.files++;
    this.sums.bytes += source.size;
    this.#c.onCopied(this.sums);
  }

  setTimes(directory: number, old: Attr): void {
    tolerating(['EPERM', 'EACCES'], () => this.#c.present.with(directory, (path) => copyTimes(path, old)));
  }

  #isWanted({ ino, attr }: TreeEntry): boolean {
    if (this.#c.omissions?.reasonFor(ino) !== undefined) return false;
    if (attr !== undefined) return this.#c.isAllowed(attr);
    if (this.#c.skipMissing === true) return false;
    throw new FsError('ENODATA', 'history has given up a file of that moment meanwhile');
  }

  async #copy(entry: TreeEntry, parent: Parent, ancestors: readonly Ancestor[] = []): Promise<void> {
    await nextTurn();
    this.#c.signal?.throwIfAborted();
    const attr = ancestors[0]?.attr ?? entry.attr!;
    if (!this.#link(attr, parent.fd, entry.name)) {
      await closingLater(make(attr, parent.fd, entry.name), (fd) =>
        this.#build(attr, entry, { ...parent, fd, names: [...parent.names, entry.name] }, ancestors),
      );
    }
    this.sums[isDirectory(attr) ? 'directories' : 'files']++;
    this.#c.onCopied(this.sums);
  }

  async #build(
    attr: Attr,
    entry: TreeEntry,
    made: Parent,
    [outer, ...inner]: readonly Ancestor[],
  ): Promise<void> {
    const { past, signal, onOtherOwner } = this.#c;
    const { fd } = made;
    // First, so that the content counts for the quota of the right group.
    const owner = takeOwner(fd, attr);
    if (owner.uid !== attr.uid || owner.gid !== attr.gid) onOtherOwner();
    if (outer !== undefined) await this.#copy({ ...entry, name: outer.child }, made, inner);
    else if (isDirectory(attr)) {
      for await (const child of entriesOf({ tree: past, ino: attr.ino }, signal)) {
        if (this.#isWanted(child)) await this.#copy(child, made);
      }
    } else if (attr.nlink > 1) this.#linked.set(attr.ino, { ...made, ino: inodeOf(fd) });
    if (isRegular(attr)) {
      await closingLater(past.openToRead(attr.ino), (from) => copyContent(from, fd, attr, signal));
      this.sums.bytes += attr.size;
    }
    // The user may have passed an ancestor without the right to read it.
    const xattrs = outer === undefined || past.mayRead(attr) ? await xattrsOf(past, attr, signal) : [];
    const hasLists = owner.gid === attr.gid && xattrs.length > 0;
    copyXattrs(fd, xattrs, hasLists);
    // The group bits of a file with an access list are its mask.
    const lostList = attr.hasAccessAcl && !hasLists ? 0o077 : 0;
    if (!isSymlink(attr)) setMode(fd, modeOfOwnCopy(attr, owner) & ~lostList);
    copyTimes(pathOfFd(fd), attr);
  }

  /** False: the file has no copy yet, or that is out of reach by now. */
  #link({ ino }: Attr, directory: number, name: Uint8Array): boolean {
    const first = this.#linked.get(ino);
    if (first === undefined) return false;
    const link = (fd: number): boolean => {
      if (inodeOf(fd) !== first.ino) return false;
      linkOpenFile(fd, directory, name);
      return true;
    };
    const openFirst = (): number =>
      first.names.reduce((above, each) => closing(above, () => openEntry(above, each)), first.home.open());
    return tolerating(['EACCES', 'ENOENT', 'ENOTDIR', 'ESTALE'], () => closing(openFirst(), link)) === true;
  }
}

const inodeOf = (fd: number): bigint => withErrno(() => fstatSync(fd, { bigint: true })).ino;

/** Makes a private inode of the type of `attr`, and opens it. */
function make(attr: Attr, directory: number, name: Uint8Array): number {
  if (isRegular(attr)) return openEntry(directory, name, O_WRONLY | O_CREAT | O_EXCL, 0o600);
  const path = pathOfFd(directory, name);
  if (isDirectory(attr)) withErrno(() => mkdirSync(path, PRIVATE));
  else if (isSymlink(attr)) withErrno(() => symlinkSync(Buffer.from(attr.symlinkTarget), path));
  else makeNode(directory, name, fileType(attr) | 0o600, attr.rdev);
  return openEntry(directory, name, isDirectory(attr) ? O_PATH | O_DIRECTORY : O_PATH);
}

/** Gives a finished copy its place. The present entry gets the name `aside` just before. */
function moveOut(staging: number, target: number, name: Uint8Array, aside: Uint8Array | undefined): void {
  closing(openEntry(staging, name), (copy) => {
    const stats = withErrno(() => fstatSync(copy));
    // A directory with a new parent gets a new entry `..`, which needs the right to write.
    const isLocked = stats.isDirectory() && (stats.mode & S_IWUSR) === 0;
    if (isLocked) setMode(copy, (stats.mode & 0o7777) | S_IWUSR);
    if (aside !== undefined) renameToFree(target, name, target, aside);
    try {
      renameToFree(staging, name, target, name);
    } catch (error) {
      if (aside !== undefined) tolerating(['EEXIST'], () => renameToFree(target, aside, target, name));
      throw error;
    }
    if (isLocked) setMode(copy, stats.mode & 0o7777);
  });
}
