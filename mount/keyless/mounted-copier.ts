import {
  constants,
  fstatSync,
  fsyncSync,
  mkdirSync,
  readdirSync,
  rmdirSync,
  symlinkSync,
  unlinkSync,
} from 'node:fs';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { FsError } from '../../src/base/errno.ts';
import { fileType, isDirectory, isRegular, isSymlink, O_PATH } from '../../src/base/posix.ts';
import { entriesOf, type TreeEntry } from '../../src/client/tree/entries.ts';
import { xattrsOf } from '../../src/client/tree/inode-rows.ts';
import { mayRead } from '../../src/client/tree/restore/own-rights.ts';
import { type CopyComponents, type Original, PastCopy } from '../../src/client/tree/restore/past-copy.ts';
import type { OwnCopier, RestoreTarget } from '../../src/client/tree/restore/restore.ts';
import type { Survey } from '../../src/client/tree/restore/survey.ts';
import type { Overwritten } from '../../src/client/tree/restore/write-over.ts';
import type { StagingName } from '../../src/client/tree/staging.ts';
import { ACL_DEFAULT_NAME } from '../../src/core/namespace/posix-acl.ts';
import type { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import {
  linkOpenFile,
  makeNode,
  pathOfFd,
  removeXattr,
  renameToFree,
  withErrno,
} from '../../src/io/os/file-calls.ts';
import { askInode } from './ask.ts';
import { copyContent, copyTimes, finishCopy, setMode, takeOwner } from './copy-inode.ts';
import { closing, closingLater, descend, openEntry, reopen, tolerating } from './descriptors.ts';
import { mounted } from './mounted-tree.ts';

const { O_CREAT, O_DIRECTORY, O_EXCL, O_TRUNC, O_WRONLY, S_IWUSR } = constants;
const PRIVATE = 0o700;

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

/** Makes the copies with system calls, so the kernel checks each step. */
export class MountedCopier extends PastCopy<Parent> implements OwnCopier {
  readonly #past = mounted(this.c.past);
  readonly #present = mounted(this.c.present);
  readonly #staging: StagingName;
  readonly #onOtherOwner: (() => void) | undefined;
  /** By their old numbers. */
  readonly #linked = new Map<number, Linked>();

  /** `onOtherOwner` hears of each copy that has not got the old owner or group. */
  constructor(components: CopyComponents, survey: Survey, staging: StagingName, onOtherOwner?: () => void) {
    super(components, survey);
    this.#staging = staging;
    this.#onOtherOwner = onOtherOwner;
  }

  async place(
    entries: readonly TreeEntry[],
    { parent, aside, ancestors }: Omit<RestoreTarget, 'name'>,
  ): Promise<void> {
    const wanted = entries.filter((entry) => this.survey.takes(entry));
    if (wanted.length === 0) return;
    await closingLater(this.#present.open(parent), (target) =>
      withStaging(target, this.#staging, async (staging) => {
        for (const entry of wanted) {
          const home = { open: () => reopen(staging, O_PATH) };
          await this.copy(entry, { fd: staging, home, names: [] }, ancestors);
          moveOut(staging, target, entry.name, aside);
          home.open = () => this.#present.open(parent);
        }
      }),
    );
  }

  /** The copy of the present content is durable first, so an interruption loses nothing. */
  async writeOver(source: Attr, { parent, aside, attr }: Overwritten): Promise<void> {
    const { present, signal, ownRights } = this.c;
    const keeper = new MountedCopier(
      { past: present, present, signal, ownRights },
      this.survey,
      this.#staging,
    );
    await closingLater(this.#past.openToRead(source.ino), async (from) => {
      await keeper.place([{ name: aside, ino: attr.ino, type: fileType(attr), attr }], { parent });
      const opened = closing(this.#present.open(attr.ino), (fd) => reopen(fd, O_WRONLY | O_TRUNC));
      await closingLater(opened, async (to) => {
        // No signal ends this copy, because the file would stay incomplete.
        await copyContent(from, to, source);
        withErrno(() => fsyncSync(to));
      });
    });
    this.count(source, source.size);
  }

  setTimes(directory: number, old: Attr): void {
    tolerating(['EPERM', 'EACCES'], () => this.#present.with(directory, (path) => copyTimes(path, old)));
  }

  protected entries({ ino }: TreeEntry): AsyncIterable<TreeEntry> {
    return entriesOf({ tree: this.#past, ino }, this.c.signal);
  }

  protected async build(
    { attr, name, isAncestor }: Original,
    parent: Parent,
    fill: (made: Parent) => Promise<void>,
  ): Promise<void> {
    const { past, signal } = this.c;
    await nextTurn();
    signal?.throwIfAborted();
    await closingLater(make(attr, parent.fd, name), async (fd) => {
      const made = { ...parent, fd, names: [...parent.names, name] };
      // First, so that the content counts for the quota of the right group.
      const owner = takeOwner(fd, attr);
      if (owner.uid !== attr.uid || owner.gid !== attr.gid) this.#onOtherOwner?.();
      if (isDirectory(attr)) await fill(made);
      else if (attr.nlink > 1) this.#linked.set(attr.ino, { ...made, ino: inodeOf(fd) });
      if (isRegular(attr)) {
        await closingLater(this.#past.openToRead(attr.ino), (from) => copyContent(from, fd, attr, signal));
      }
      const isReadable = !isAncestor || (await mayRead(this.c, { tree: past, attr }));
      finishCopy(fd, owner, attr, isReadable ? await xattrsOf(past, attr, signal) : []);
    });
  }

  /** Also false if the first copy is out of reach by now. */
  protected async link({ attr, name }: Original, parent: Parent): Promise<boolean> {
    const first = this.#linked.get(attr.ino);
    if (first === undefined) return false;
    const link = (fd: number): boolean => {
      if (inodeOf(fd) !== first.ino) return false;
      linkOpenFile(fd, parent.fd, name);
      return true;
    };
    const linkFirst = (): boolean => closing(descend(first.home.open(), first.names), link);
    return tolerating(['EACCES', 'ENOENT', 'ENOTDIR', 'ESTALE'], linkFirst) === true;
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

/**
 * Runs `work` with a new private directory in `parent`, and removes that with all that is left in
 * it. The changes of `work` are durable afterwards. Throws FsError.
 */
async function withStaging(
  parent: number,
  { name, uid }: StagingName,
  work: (staging: number) => Promise<void>,
): Promise<void> {
  const path = pathOfFd(parent, name);
  withErrno(() => mkdirSync(path, PRIVATE));
  await closingLater(openEntry(parent, name, O_DIRECTORY), async (fd) => {
    // Another user who may write in `parent` could have exchanged it.
    const made = askInode(pathOfFd(fd), { $case: 'attr', value: {} });
    if (made.uid !== uid || (made.mode & 0o077) !== 0 || made.size > 0) {
      throw new FsError('ESTALE', 'another program has replaced the directory for the copy');
    }
    try {
      if (made.hasDefaultAcl) removeXattr(pathOfFd(fd), ACL_DEFAULT_NAME);
      await work(fd);
      withErrno(() => fsyncSync(fd));
    } catch (error) {
      try {
        empty(fd);
        rmdirSync(path);
      } catch {
        // The first error says more.
      }
      throw error;
    }
    tolerating(['ENOENT'], () => rmdirSync(path));
  });
}

function empty(directory: number): void {
  for (const name of readdirSync(pathOfFd(directory), 'buffer')) {
    const wasDirectory = closing(openEntry(directory, name, O_PATH), (fd) => {
      if (!fstatSync(fd).isDirectory()) return false;
      setMode(fd, PRIVATE);
      empty(fd);
      return true;
    });
    (wasDirectory ? rmdirSync : unlinkSync)(pathOfFd(directory, name));
  }
}
