import { createReadStream } from 'node:fs';
import { lstat, readdir, readlink, stat } from 'node:fs/promises';
import path from 'node:path';
import { reasonOf, type Session, withFiles } from '../../../admin/file-session.ts';
import { msOfInstant } from '../../../base/instant.ts';
import { ACCESS_LIST } from '../../../client/files/access-list.ts';
import type { CopyEnds, SourceEntry } from '../../../client/files/copy-tree.ts';
import { fileTypeOf } from '../../../client/files/file-info.ts';
import type { Files } from '../../../client/files/files.ts';
import type { OpenFile } from '../../../client/files/open-file.ts';
import { modeWithoutList } from '../../../core/access/copied-mode.ts';
import { localList } from '../../../io/os/local-rights.ts';
import type { Instant } from '../../../ports/clock.ts';
import { CliError } from '../../../text/cli-error.ts';
import { printable } from '../../../text/terminal-text.ts';
import type { TransferFlags } from '../../definitions/files.ts';
import {
  errandsInTree,
  instantOf,
  makeTargetDirectory,
  prepareTargetFile,
  replaceLink,
  setRights,
} from './cluster-files.ts';
import { atPath, joinPath } from './paths.ts';
import { hasSameContent } from './same-content.ts';
import { counted, followsChmod, rightsOf, sameTime, Transfer } from './transfer.ts';

/** Size of one piece of a file that is read. It is large enough that a block takes few steps. */
const READ_BYTES = 1024 * 1024;

interface LocalEntry extends SourceEntry {
  readonly mode: number;
  readonly list: Uint8Array | undefined;
  readonly mtime: Instant;
  readonly changedMs: number;
}

/** Copies local files and directories into the tree of the cluster. */
export async function runPut(first: string, paths: readonly string[], flags: TransferFlags): Promise<void> {
  await withFiles(flags, async (session) => {
    const { files } = session;
    const errands = await errandsInTree(files, [first, ...paths], (source) =>
      path.basename(path.resolve(source)),
    );
    using transfer = new Transfer(flags);
    for (const { from, to } of errands) {
      if (from === '-') await atPath(to, files.write(to, process.stdin));
      else await transfer.copy({ from, to }, new Upload(session, from, to));
    }
    transfer.report();
  });
}

/**
 * Links of the tree below `root` are copied as links. If `root` is a link, its target is copied.
 */
class Upload implements CopyEnds<LocalEntry> {
  readonly #session: Session;
  readonly #files: Files;
  readonly #from: string;
  readonly #to: string;

  constructor(session: Session, from: string, to: string) {
    this.#session = session;
    this.#files = session.files;
    this.#from = from;
    this.#to = to;
  }

  async *entries(): AsyncGenerator<LocalEntry, void> {
    const root = await localInfo(Buffer.from(this.#from), Buffer.alloc(0), stat).catch((error: unknown) => {
      throw new CliError(printable(`${this.#from}: ${reasonOf(error)}`));
    });
    yield root;
    if (root.type === 'directory') yield* this.#below(root.path);
  }

  async *#below(directory: Uint8Array): AsyncGenerator<LocalEntry, void> {
    for (const name of await readdir(this.#local(directory), 'buffer')) {
      const below = joinPath(directory, joinPath('/', name));
      const entry = await localInfo(this.#local(below), below, lstat);
      yield entry;
      if (entry.type === 'directory') yield* this.#below(below);
    }
  }

  #local(below: Uint8Array): Buffer {
    return Buffer.concat([Buffer.from(this.#from), below]);
  }

  async makeDirectory(entry: LocalEntry): Promise<void> {
    await makeTargetDirectory(this.#files, this.#to, {
      ...entry,
      mode: modeWithoutList(entry.mode, entry.list),
    });
  }

  async finishDirectory({ path: below, mode, list, mtime }: LocalEntry): Promise<void> {
    await setRights(this.#files, joinPath(this.#to, below), list, { mode, mtime });
  }

  async copyFile(entry: LocalEntry, onBytes: (count: number) => void): Promise<boolean> {
    const target = joinPath(this.#to, entry.path);
    const { mode, list, mtime } = entry;
    const old = await prepareTargetFile(this.#files, this.#to, entry.path);
    if (
      old?.type === 'file' &&
      old.size === entry.size &&
      sameTime(old.modified.getTime(), msOfInstant(mtime)) &&
      (await hasSameContent(this.#session, target, old, this.#local(entry.path)))
    ) {
      if (followsChmod({ ...entry, hasList: list !== undefined }, rightsOf(old))) {
        await this.#files.setAttributes(target, { mode });
      }
      return false;
    }
    const local = createReadStream(this.#local(entry.path), { highWaterMark: READ_BYTES });
    // A file that exists keeps its rights. A new one follows the default list of its directory.
    const prepare = async (file: OpenFile): Promise<void> => {
      if (old === undefined && list !== undefined) await file.setXattr(ACCESS_LIST, list);
      // A write clears the set-id bits.
      await file.setAttributes(old === undefined && mode > 0o777 ? { mode, mtime } : { mtime });
    };
    await this.#files.write(target, counted(local, onBytes), { mode: modeWithoutList(mode, list), prepare });
    return true;
  }

  async copyLink({ path: below }: LocalEntry): Promise<void> {
    const content = await readlink(this.#local(below), 'buffer');
    await replaceLink(this.#files, content, joinPath(this.#to, below));
  }
}

async function localInfo(
  file: Buffer,
  below: Uint8Array,
  look: typeof stat | typeof lstat,
): Promise<LocalEntry> {
  const { mode, size, mtimeNs, ctimeMs } = await look(file, { bigint: true });
  const type = fileTypeOf(Number(mode));
  const list = type === 'symlink' ? undefined : localList(file);
  const times = { mtime: instantOf(mtimeNs), changedMs: Number(ctimeMs) };
  return { path: below, type, size: Number(size), mode: Number(mode) & 0o7777, list, ...times };
}
