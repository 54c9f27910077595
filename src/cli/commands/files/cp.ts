import { posix } from 'node:path';
import { type Session, withFiles } from '../../../admin/file-session.ts';
import type { Ino } from '../../../base/ids.ts';
import { instantOfMs } from '../../../base/instant.ts';
import { accessListAt, modeWithoutListAt } from '../../../client/files/access-list.ts';
import type { CopyEnds } from '../../../client/files/copy-tree.ts';
import type { Files } from '../../../client/files/files.ts';
import { CliError } from '../../../text/cli-error.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { CpFlags } from '../../definitions/files.ts';
import {
  errandsInTree,
  infoOrNothing,
  makeTargetDirectory,
  prepareTargetFile,
  replaceLink,
  setRights,
  type TreeFile,
  treeFiles,
} from './cluster-files.ts';
import { atPath, type Errand, joinPath } from './paths.ts';
import { Transfer } from './transfer.ts';

/** Copies within the cluster. The copies share the stored blocks, so no content is sent. */
export async function runCp(first: string, paths: readonly string[], flags: CpFlags): Promise<void> {
  await withFiles(flags, async (session) => {
    const { files } = session;
    const errands = await errandsInTree(files, [first, ...paths]);
    using transfer = new Transfer(flags);
    for (const { from, to } of errands) {
      await checkSource(session, { from, to }, flags.recursive === true);
      await transfer.copy({ from, to }, new ClusterCopy(files, from, to));
    }
    transfer.report();
  });
}

async function checkSource(session: Session, { from, to }: Errand, recursive: boolean): Promise<void> {
  const source = await atPath(from, session.files.stat(from));
  if (source.type !== 'directory') return;
  if (!recursive) {
    throw new CliError(`${printable(from)} is a directory`, 'to copy it with its content, add -r');
  }
  if (await atPath(to, isWithin(session, to, source.ino))) {
    throw new CliError(`${printable(from)} cannot be copied into itself`);
  }
}

/** Whether `path` leads to `directory` or below it. Symbolic links on the way are followed. */
async function isWithin(
  { files, client: { meta } }: Session,
  path: string,
  directory: number,
): Promise<boolean> {
  const existing = (await infoOrNothing(files, path, true)) ?? (await files.stat(posix.dirname(path)));
  if (existing.type !== 'directory') return false;
  let ino = existing.ino;
  while (ino !== directory && ino !== meta.root) ino = (await meta.getattr(ino as Ino)).parent;
  return ino === directory;
}

class ClusterCopy implements CopyEnds<TreeFile> {
  readonly #files: Files;
  readonly #from: string;
  readonly #to: string;

  constructor(files: Files, from: string, to: string) {
    this.#files = files;
    this.#from = from;
    this.#to = to;
  }

  entries(): AsyncGenerator<TreeFile, void> {
    return treeFiles(this.#files, this.#from);
  }

  async makeDirectory(entry: TreeFile): Promise<void> {
    const mode = await modeWithoutListAt(this.#files, joinPath(this.#from, entry.path), entry);
    await makeTargetDirectory(this.#files, this.#to, { ...entry, mode });
  }

  async finishDirectory(entry: TreeFile): Promise<void> {
    const { path: below, mode, modified } = entry;
    const list = await accessListAt(this.#files, joinPath(this.#from, below), entry);
    const mtime = instantOfMs(modified.getTime());
    await setRights(this.#files, joinPath(this.#to, below), list, { mode, mtime });
  }

  async copyFile(
    { path: below, size, modified }: TreeFile,
    onBytes: (count: number) => void,
  ): Promise<boolean> {
    const old = await prepareTargetFile(this.#files, this.#to, below);
    const options =
      old === undefined ? { preserve: true } : { attributes: { mtime: instantOfMs(modified.getTime()) } };
    await this.#files.copy(joinPath(this.#from, below), joinPath(this.#to, below), options);
    onBytes(size);
    return true;
  }

  async copyLink({ path: below, target = '' }: TreeFile): Promise<void> {
    await replaceLink(this.#files, target, joinPath(this.#to, below));
  }
}
