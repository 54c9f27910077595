import { lstat, open, readdir, readFile, readlink, stat } from 'node:fs/promises';
import path from 'node:path';
import { Readable } from 'node:stream';
import { reasonOf, type Session, withFiles } from '../../../admin/file-session.ts';
import { msOfInstant } from '../../../base/instant.ts';
import { writeParts } from '../../../base/parts.ts';
import type { CopyEnds, SourceEntry } from '../../../client/files/copy-tree.ts';
import { fileTypeOf } from '../../../client/files/file-info.ts';
import type { Files } from '../../../client/files/files.ts';
import { SMALL_FILE_BYTES_MAX } from '../../../client/files/limits.ts';
import type { OpenFile } from '../../../client/files/open-file.ts';
import { modeWithoutList } from '../../../core/access/copied-mode.ts';
import { localParts } from '../../../io/os/local-parts.ts';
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

/** Names of a directory that are examined together. Their subdirectories share a commit. */
const NAMES_AT_ONCE = 64;
const SLASH = 0x2f;

interface LocalEntry extends SourceEntry {
  readonly mode: number;
  readonly list: Uint8Array | undefined;
  readonly mtime: Instant;
  readonly changedMs: number;
  /** The copy has made the directory of its target, so there is no old file to compare. */
  isInNew?: boolean;
  /** For a directory: resolves when its target exists, with whether that is new. */
  made?: Promise<boolean>;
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
      if (from === '-') await transfer.stream(process.stdin, (parts) => atPath(to, files.write(to, parts)));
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
    if (root.type === 'directory') yield* this.#below(root);
  }

  async *#below(directory: LocalEntry): AsyncGenerator<LocalEntry, void> {
    const isInNew = await this.#make(directory);
    const names = await readdir(this.#local(directory.path), 'buffer');
    for (let at = 0; at < names.length; at += NAMES_AT_ONCE) {
      const paths = names
        .slice(at, at + NAMES_AT_ONCE)
        .map((name) => joinPath(directory.path, joinPath('/', name)));
      const entries = await Promise.all(paths.map((below) => localInfo(this.#local(below), below, lstat)));
      // `makeDirectory` reports a failure.
      await Promise.allSettled(
        entries.filter(({ type }) => type === 'directory').map((each) => this.#make(each)),
      );
      for (const entry of entries) {
        entry.isInNew = isInNew;
        yield entry;
        if (entry.type === 'directory') yield* this.#below(entry);
      }
    }
  }

  #make(entry: LocalEntry): Promise<boolean> {
    const mode = modeWithoutList(entry.mode, entry.list);
    entry.made ??= makeTargetDirectory(this.#files, this.#to, { path: entry.path, mode });
    return entry.made;
  }

  #local(below: Uint8Array): Buffer {
    return Buffer.concat([Buffer.from(this.#from), below]);
  }

  async makeDirectory(entry: LocalEntry): Promise<void> {
    await this.#make(entry);
  }

  depthOf({ path: below }: LocalEntry): number {
    return below.filter((byte) => byte === SLASH).length;
  }

  isSmall({ size }: LocalEntry): boolean {
    return size <= SMALL_FILE_BYTES_MAX;
  }

  async finishDirectory({ path: below, mode, list, mtime }: LocalEntry): Promise<void> {
    await setRights(this.#files, joinPath(this.#to, below), list, { mode, mtime });
  }

  async copyFile(entry: LocalEntry, onBytes: (count: number) => void): Promise<boolean> {
    const target = joinPath(this.#to, entry.path);
    const { mode, list, mtime } = entry;
    const old =
      entry.isInNew === true ? undefined : await prepareTargetFile(this.#files, this.#to, entry.path);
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
    const local = this.#local(entry.path);
    const small = this.isSmall(entry) ? await readFile(local) : undefined;
    // A file that exists keeps its rights. A new one follows the default list of its directory.
    await this.#files.write(target, small ?? [], {
      prepare: small === undefined ? (file) => fill(file, local, onBytes) : undefined,
      mode: modeWithoutList(mode, list),
      accessList: old === undefined ? list : undefined,
      // A write clears the set-id bits.
      attributes: old === undefined && mode > 0o777 ? { mode, mtime } : { mtime },
      followLinks: entry.path.length === 0,
    });
    if (small !== undefined) onBytes(small.length);
    return true;
  }

  async copyLink({ path: below }: LocalEntry): Promise<void> {
    const content = await readlink(this.#local(below), 'buffer');
    await replaceLink(this.#files, content, joinPath(this.#to, below));
  }
}

async function fill(target: OpenFile, local: Buffer, onBytes: (count: number) => void): Promise<void> {
  await using source = await open(local);
  const { size, blocks } = await source.stat();
  const parts = localParts({ fd: source.fd, size, blocks });
  try {
    // The stream reads the next part while this one is written.
    await writeParts(target, counted(Readable.from(parts, { highWaterMark: 1 }), onBytes));
  } finally {
    // That read must end before its descriptor is closed.
    await parts.return();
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
