import { FsError } from '../../../src/base/errno.ts';
import type { Random } from '../../../src/base/random.ts';
import { type Files, VersionMismatch } from '../../../src/client/files/files.ts';
import type { MemoryFolder } from '../../support/sync/memory-folder.ts';

const NAMES = ['a', 'b', 'a.txt'] as const;
/** The first machine has another disk here. */
export const DISK = 'disk';
/** A directory of the cluster beside the synced one. Links lead there, and it must stay empty. */
export const OUTSIDE = '/outside';
/** Every version of the top ignore file hides this name. */
export const SECRET = 'secret';
const LINKED_DIRECTORIES = [OUTSIDE, 'a', '.'] as const;

/** Only the events of their own kind change these. */
const isOrdinary = (path: string): boolean =>
  path !== DISK && !path.startsWith('.ringfsignore') && !path.endsWith(SECRET);

/**
 * People who change folders and the cluster. Each content is written once. So the contents that
 * were replaced or deleted by a person who saw them are known exactly.
 */
export class Users {
  readonly written = new Set<string>();
  /** Contents that a person has replaced or deleted. These may be gone. */
  readonly seen = new Set<string>();
  readonly #random: Random;
  #renamed = 0;

  constructor(random: Random) {
    this.#random = random;
  }

  #path(): string {
    const depth = 1 + this.#random.below(3);
    const path = Array.from({ length: depth }, () => NAMES[this.#random.below(NAMES.length)]).join('/');
    return this.#random.below(5) === 0 ? `${DISK}/${path}` : path;
  }

  #content(): string {
    const content = `content ${this.written.size + 1}.`;
    this.written.add(content);
    return content;
  }

  #linkTarget(): string {
    return LINKED_DIRECTORIES[this.#random.below(LINKED_DIRECTORIES.length)]!;
  }

  /** One change in a local folder. Returns a description. */
  changeFolder(folder: MemoryFolder, diskAway: boolean): string {
    const paths = [...folder.nodes.keys()].filter(isOrdinary);
    const old = paths[this.#random.below(Math.max(1, paths.length))];
    const fresh = this.#path();
    // What is written to a bare mount point disappears below the disk.
    if (diskAway && fresh.startsWith(DISK)) return 'nothing';
    const kind = this.#random.below(12);
    if (old === undefined || kind < 4) {
      return this.write(folder, kind < 2 && old !== undefined ? old : fresh);
    }
    if (kind < 6) {
      this.deleteIn(folder, old);
      return `delete ${old}`;
    }
    if (kind === 6) {
      if (!isFree(folder, fresh)) return 'nothing';
      folder.mkdir(fresh);
      return `mkdir ${fresh}`;
    }
    if (kind === 7) {
      folder.chmod(old, [0o700, 0o744, 0o755][this.#random.below(3)]!);
      return `chmod ${old}`;
    }
    if (kind === 8) {
      this.deleteIn(folder, old);
      folder.link(this.#linkTarget(), old);
      return `replace ${old} by a link to a directory`;
    }
    if (folder.nodes.has(fresh) || `${fresh}/`.startsWith(`${old}/`)) return 'nothing';
    this.#makeWay(folder, fresh);
    folder.move(old, fresh);
    return `move ${old} to ${fresh}`;
  }

  /** Deletes files and links that have the names of the directories above `path`. */
  #makeWay(folder: MemoryFolder, path: string): void {
    for (const parent of parentsOf(path)) {
      if (folder.nodes.has(parent) && folder.nodes.get(parent)!.type !== 'directory') {
        this.deleteIn(folder, parent);
      }
    }
  }

  write(folder: MemoryFolder, path: string): string {
    if (path.includes('.ringfsignore')) return 'nothing';
    this.#makeWay(folder, path);
    this.deleteIn(folder, path);
    const content = this.#content();
    if (this.#random.below(8) === 0) folder.link(content, path);
    else folder.write(path, content);
    return `write ${content} to ${path}`;
  }

  deleteIn(folder: MemoryFolder, path: string): void {
    for (const [key, { content }] of folder.nodes) {
      if (key === path || key.startsWith(`${path}/`)) this.seen.add(content);
    }
    folder.delete(path);
  }

  /** Renames a directory at the top of the cluster, and leaves a link that leads out of it. */
  async linkOutside(files: Files): Promise<string> {
    const name = NAMES[this.#random.below(NAMES.length)]!;
    try {
      if ((await files.stat(name)).type !== 'directory') return 'nothing';
      await files.rename(name, `${name}.${++this.#renamed}`, { noReplace: true });
      await files.symlink(OUTSIDE, name);
      return `cluster: rename ${name}, and link it to ${OUTSIDE}`;
    } catch (thrown) {
      if (!(thrown instanceof FsError)) throw thrown;
      return `cluster: ${thrown.message}`;
    }
  }

  /** One change in the cluster, by a program that has read the file before. It follows no link. */
  async changeCluster(files: Files): Promise<string> {
    const found: { path: string; type: string; version: string }[] = [];
    for await (const { path, type, version } of files.walk('/')) {
      const name = Buffer.from(path).toString().slice(1);
      if (isOrdinary(name) || name === DISK) found.push({ path: name, type, version });
    }
    const old = found[this.#random.below(Math.max(1, found.length))];
    const fresh = this.#path();
    const kind = this.#random.below(4);
    const content = old === undefined || kind === 0 || kind === 2 ? this.#content() : '';
    try {
      if (old === undefined || kind === 0) {
        await files.write(fresh, content, { ifVersion: null, parents: true, followLinks: false });
        return `cluster: create ${fresh}`;
      }
      if (kind === 1) {
        await files.rename(old.path, fresh, { noReplace: true });
        return `cluster: move ${old.path} to ${fresh}`;
      }
      if (old.type === 'directory' && old.path !== DISK && kind === 3) {
        await files.rename(old.path, `${old.path}.${++this.#renamed}`, { noReplace: true });
        await files.symlink(this.#linkTarget(), old.path);
        return `cluster: rename ${old.path}, and put a link to a directory there`;
      }
      if (old.type !== 'file') throw new FsError('EINVAL', 'only files are changed in place');
      const before = Buffer.from(await files.readFile(old.path)).toString();
      const options = { ifVersion: old.version, followLinks: false };
      if (kind === 2) await files.write(old.path, content, options);
      else await files.remove(old.path, options);
      this.seen.add(before);
      return `cluster: ${kind === 2 ? 'write' : 'delete'} ${old.path}`;
    } catch (thrown) {
      // The directory is in another state than a moment ago. The content was never stored.
      if (!(thrown instanceof FsError || thrown instanceof VersionMismatch)) throw thrown;
      this.seen.add(content);
      return `cluster: ${thrown.message}`;
    }
  }
}

const parentsOf = (path: string): string[] =>
  path.split('/').flatMap((_, i, names) => (i === 0 ? [] : [names.slice(0, i).join('/')]));

const isFree = (folder: MemoryFolder, path: string): boolean =>
  !folder.nodes.has(path) &&
  parentsOf(path).every((parent) => (folder.nodes.get(parent)?.type ?? 'directory') === 'directory');
