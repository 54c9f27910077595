import type { Stats } from 'node:fs';
import { chmod, lstat, mkdir, readlink, rm, stat, symlink, utimes } from 'node:fs/promises';
import { dirname } from 'node:path';
import { reasonOf } from '../../../admin/file-session.ts';
import { utimesSeconds } from '../../../base/instant.ts';
import { writeParts } from '../../../base/parts.ts';
import { accessListAt, modeWithoutListAt } from '../../../client/files/access-list.ts';
import type { CopyEnds } from '../../../client/files/copy-tree.ts';
import { crc32 } from '../../../content/checksum.ts';
import { type DiskCalls, diskCallsFor } from '../../../io/os/disk-calls.ts';
import { localTarget } from '../../../io/os/local-parts.ts';
import { localList, passOnRights, setLocalRights } from '../../../io/os/local-rights.ts';
import { CliError } from '../../../text/cli-error.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { TransferFlags } from '../../definitions/files.ts';
import { type TreeFile, treeFiles } from './cluster-files.ts';
import { type ListingSession, withGaps } from './gaps.ts';
import { errandsOf, joinPath, linkInTheWay } from './paths.ts';
import { hasSameContent } from './same-content.ts';
import { counted, followsChmod, rightsOf, sameTime, Transfer } from './transfer.ts';

/** Only its owner reads a file or a directory that is not complete. */
const PRIVATE_FILE_MODE = 0o600;
const PRIVATE_DIRECTORY_MODE = 0o700;

/** Copies files and directories of the cluster to the local disk. */
export async function runGet(first: string, paths: readonly string[], flags: TransferFlags): Promise<void> {
  const target = paths.at(-1) ?? '.';
  const sources = [first, ...paths.slice(0, -1)];
  await withGaps(flags, async (session) => {
    using transfer = new Transfer(flags);
    const isDirectory = (await stat(target).catch(() => undefined))?.isDirectory() === true;
    const disk = await diskCallsFor(isDirectory ? target : dirname(target));
    for (const { from, to } of errandsOf(sources, target, isDirectory)) {
      await transfer.copy({ from, to }, new Download(session, disk, from, to));
    }
    transfer.report();
  });
}

async function leadsToDescriptor(link: Buffer): Promise<boolean> {
  return (await readlink(link).catch(() => '')).startsWith('/proc/self/fd/');
}

/** Whether only the content can tell a local file from one of the cluster. */
const looksEqual = (local: Stats | undefined, file: TreeFile): boolean =>
  local?.isFile() === true && local.size === file.size && sameTime(local.mtimeMs, file.modified.getTime());

class Download implements CopyEnds<TreeFile> {
  readonly #session: ListingSession;
  readonly #disk: DiskCalls;
  readonly #from: string;
  readonly #to: string;
  /** Inode numbers differ only within one cluster. */
  readonly #cluster: string;

  constructor(session: ListingSession, disk: DiskCalls, from: string, to: string) {
    this.#session = session;
    this.#disk = disk;
    this.#from = from;
    this.#to = to;
    this.#cluster = crc32(Buffer.from(session.client.clusterId)).toString(16);
  }

  entries(): AsyncGenerator<TreeFile, void> {
    const { files, skipping } = this.#session;
    const willRead = async (file: TreeFile): Promise<boolean> => !looksEqual(await this.#oldOf(file), file);
    return files.prefetching(treeFiles(files, this.#from, skipping), willRead);
  }

  /** Follows a symbolic link only if the user has named it. */
  async #oldOf({ path: below }: TreeFile): Promise<Stats | undefined> {
    const target = this.#local(below);
    return await (below.length === 0 ? stat(target).catch(() => undefined) : this.#disk.lstat(target));
  }

  #local(below: Uint8Array): Buffer {
    return Buffer.concat([Buffer.from(this.#to), below]);
  }

  async makeDirectory(entry: TreeFile): Promise<void> {
    const { path: below } = entry;
    const target = this.#local(below);
    try {
      await mkdir(target, { mode: PRIVATE_DIRECTORY_MODE });
    } catch (error) {
      const exists = (error as NodeJS.ErrnoException).code === 'EEXIST' && (await stat(target)).isDirectory();
      if (!exists) throw new CliError(printable(`${target.toString()}: ${reasonOf(error)}`));
      if (below.length > 0 && (await lstat(target)).isSymbolicLink()) throw linkInTheWay(target);
      // Until the copy is complete, the directory is no more open than its source.
      const { mode } = await stat(target);
      const allowed = await modeWithoutListAt(this.#session.files, joinPath(this.#from, below), entry);
      const excess = mode & ~allowed & 0o077;
      if (excess !== 0) await chmod(target, mode & 0o7777 & ~excess);
    }
  }

  async #giveRights(target: Buffer, entry: TreeFile): Promise<void> {
    const list = await accessListAt(this.#session.files, joinPath(this.#from, entry.path), entry);
    const isOutdated = entry.hasAccessList === true && list === undefined;
    setLocalRights(target, isOutdated ? entry.mode & 0o7700 : entry.mode, list);
  }

  async finishDirectory(entry: TreeFile): Promise<void> {
    const target = this.#local(entry.path);
    await this.#giveRights(target, entry);
    const time = utimesSeconds(entry.modified.getTime());
    await utimes(target, time, time);
  }

  async copyFile(file: TreeFile, onBytes: (count: number) => void): Promise<boolean> {
    const target = this.#local(file.path);
    const old = await this.#oldOf(file);
    if (
      old !== undefined &&
      looksEqual(old, file) &&
      (await hasSameContent(this.#session, joinPath(this.#from, file.path), file, target))
    ) {
      const own = {
        mode: old.mode & 0o7777,
        hasList: localList(target) !== undefined,
        changedMs: old.ctimeMs,
      };
      if (followsChmod(rightsOf(file), own)) await chmod(target, file.mode);
      return false;
    }
    if (old?.isDirectory() === true) throw new CliError('the target is a directory');
    // The rename would remove a device such as /dev/null, or the link /dev/stdout.
    const isSpecial = old?.isFile() === false && !old.isSymbolicLink();
    if (isSpecial || (file.path.length === 0 && (await leadsToDescriptor(target)))) {
      throw new CliError('the target is no regular file; use ringfs cat');
    }
    // A killed command leaves this file. The next one with the same files replaces it.
    const part = Buffer.concat([
      target.subarray(0, target.lastIndexOf('/') + 1),
      Buffer.from(`.ringfs-${this.#cluster}-${file.ino}.part`),
    ]);
    try {
      await this.#fill(part, file, onBytes);
      // The rename replaces a symbolic link itself.
      if ((await this.#disk.lstat(target))?.isFile() === true) passOnRights(target, part);
      else await this.#giveRights(part, file);
      await this.#disk.rename(part, target);
    } catch (error) {
      await rm(part, { force: true });
      throw error;
    }
    return true;
  }

  async #fill(part: Buffer, file: TreeFile, onBytes: (count: number) => void): Promise<void> {
    const disk = this.#disk;
    const fd = await this.#create(part);
    try {
      await using source = await this.#session.files.open(joinPath(this.#from, file.path));
      const { size } = await source.hold();
      await writeParts(localTarget(disk, fd), counted(source.parts(0, size), onBytes));
      const time = utimesSeconds(file.modified.getTime());
      await disk.futimes(fd, time, time);
    } finally {
      await disk.close(fd);
    }
  }

  async #create(part: Buffer): Promise<number> {
    try {
      return await this.#disk.open(part, 'wx', PRIVATE_FILE_MODE);
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EEXIST') throw error;
      await rm(part, { force: true });
      return await this.#disk.open(part, 'wx', PRIVATE_FILE_MODE);
    }
  }

  async copyLink({ path: below, target: content = '' }: TreeFile): Promise<void> {
    const target = this.#local(below);
    await rm(target, { force: true });
    await symlink(content, target);
  }
}
