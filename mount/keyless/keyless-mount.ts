import { closeSync, constants, openSync } from 'node:fs';
import { equalBytes } from '../../src/base/bytes.ts';
import { FsError } from '../../src/base/errno.ts';
import { O_PATH } from '../../src/base/posix.ts';
import type { Names } from '../../src/client/files/history/past.ts';
import { treePath } from '../../src/client/files/tree-path.ts';
import type { AboutMount } from '../../src/gen/ringfs/v1/mount_questions.ts';
import { pathOfFd, withErrno } from '../../src/io/os/file-calls.ts';
import type { MountEntry } from '../mount-point.ts';
import { type AnswerTo, askBelow, askInode, type Question, whenFree } from './ask.ts';
import { closing, descend, reopen, tolerating } from './descriptors.ts';
import { MountedTree, outside } from './mounted-tree.ts';

const { O_DIRECTORY } = constants;

/**
 * A mount as the way into a cluster, for a command without a key. Paths are those of the tree.
 * Every method throws FsError. See docs/internals/past.md.
 */
export class KeylessMount {
  readonly entry: MountEntry;
  readonly about: AboutMount;
  /** The directory of the tree that the mount point shows. */
  readonly directory: string;
  readonly #above: Names;
  readonly #fd: number;

  /** Throws EOPNOTSUPP if the mount takes no questions. */
  constructor(entry: MountEntry, directory: string) {
    this.entry = entry;
    this.directory = directory;
    this.#above = treePath(directory).names;
    this.#fd = withErrno(() => openSync(entry.mountPoint, O_PATH | O_DIRECTORY));
    try {
      this.about = askInode(pathOfFd(this.#fd), { $case: 'about', value: {} });
    } catch (error) {
      this.close();
      throw error;
    }
  }

  close(): void {
    closeSync(this.#fd);
  }

  present(): MountedTree {
    const { ino } = askInode(pathOfFd(this.#fd), { $case: 'attr', value: {} });
    return new MountedTree({ open: () => reopen(this.#fd, O_PATH), ino, above: this.#above }, false);
  }

  /** Returns a new descriptor with O_PATH. */
  openDirectory(names: Names): number {
    const below = this.#below(names);
    return descend(reopen(this.#fd, O_PATH), below, O_PATH | O_DIRECTORY);
  }

  /** A question about no path. */
  askMount<Q extends Question>(question: Q): Promise<AnswerTo<Q>> {
    return whenFree(() => askInode(pathOfFd(this.#fd), question));
  }

  /** Asks the first directory on the path that the user may read. `depth` names lead to that. */
  async ask<Q extends Question>(
    names: Names,
    question: Q,
    signal?: AbortSignal,
  ): Promise<{ readonly answer: AnswerTo<Q>; readonly depth: number }> {
    this.#below(names);
    for (let depth = this.#above.length; depth <= names.length; depth++) {
      const open = (): number => closing(this.openDirectory(names.slice(0, depth)), (fd) => reopen(fd, 0));
      const fd = tolerating(['EACCES', 'ENOENT', 'ENOTDIR'], open);
      if (fd === undefined) continue;
      try {
        return { answer: await whenFree(() => askBelow(fd, names.slice(depth), question), signal), depth };
      } finally {
        closeSync(fd);
      }
    }
    throw new FsError('EACCES');
  }

  #below(names: Names): Names {
    const above = this.#above;
    if (!above.every((name, at) => at < names.length && equalBytes(name, names[at]!))) throw outside();
    return names.slice(above.length);
  }
}
