import { unreachable } from '../base/assert.ts';
import { conflictName } from '../base/conflict-name.ts';
import { FsError } from '../base/errno.ts';
import { instantOfMs } from '../base/instant.ts';
import { type FileInfo, versionOf } from '../files/file-info.ts';
import type { Files } from '../files/files.ts';
import type { OpenFile } from '../files/open-file.ts';
import type { Clock } from '../ports/clock.ts';
import { LocalChanged, type LocalEntry, type LocalFolder, type StagedFile } from '../ports/local-folder.ts';
import type { PersistentMap } from '../ports/persistent-map.ts';
import type { ExaminedEntry, RemoteEntry, SyncedEntry } from './entries.ts';
import { CONFLICT_NAMES_MAX } from './limits.ts';
import { type ContentDigest, Digester } from './pieces.ts';
import type { Step } from './plan.ts';
import { hashOf } from './scan.ts';
import { PieceSender } from './sender.ts';

export interface SyncComponents {
  readonly files: Files;
  readonly local: LocalFolder;
  readonly index: PersistentMap<SyncedEntry>;
  readonly clock: Pick<Clock, 'wallTime'>;
}

export interface ExecutorOptions {
  /** Directory of the cluster. */
  readonly root: string;
  /** Name of this machine, for conflict names. */
  readonly host: string;
  readonly onConflict: (path: string, copy: string) => void;
  readonly onBytes: (count: number) => void;
}

type StepOf<A extends Step['action']> = Extract<Step, { action: A }>;

/**
 * Carries out the steps of a plan. Each one first changes a side, and then the index. After a crash
 * between the two, the next comparison finds equal content on both sides and records it.
 */
export class Executor {
  /** Bytes of files that the cluster did not have. */
  sentBytes = 0;
  readonly #c: SyncComponents;
  readonly #options: ExecutorOptions;
  #sender: PieceSender | undefined;

  constructor(components: SyncComponents, options: ExecutorOptions) {
    this.#c = components;
    this.#options = options;
  }

  readonly #remote = (path: string): string => `${this.#options.root}/${path}`;

  /**
   * Throws errors for which `isOvertaken` is true if a side is in another state than `step` says.
   */
  async run(step: Step): Promise<void> {
    const { files, local, index } = this.#c;
    switch (step.action) {
      case 'upload':
        return await this.#upload(step);
      case 'download':
        return await this.#download(step);
      case 'reconcile':
        return await this.#reconcile(step);
      case 'record':
        return await this.#record(step);
      case 'step-aside':
        await this.#stepAside(step.path);
        return index.delete(step.path);
      case 'remove-local':
        await local.remove(step.path, step.local.stamp);
        return index.delete(step.path);
      case 'remove-remote': {
        const { type, version } = step.remote;
        // The version of a directory changes with its entries. A file may have taken its place.
        const expected = type === 'directory' ? { directory: true } : { ifVersion: version };
        await files.remove(this.#remote(step.path), expected);
        return index.delete(step.path);
      }
      case 'move-local':
        await local.rename(step.path, step.to);
        return this.#moved(step);
      case 'move-remote':
        await files.rename(this.#remote(step.path), this.#remote(step.to), { noReplace: true });
        return this.#moved(step);
      case 'forget':
        return index.delete(step.path);
      default:
        return unreachable(step);
    }
  }

  #moved({ path, to }: StepOf<'move-local' | 'move-remote'>): void {
    const { index } = this.#c;
    const entry = index.entries.get(path);
    if (entry !== undefined) index.set(to, { ...entry, local: { ...entry.local, stamp: '' } });
    index.delete(path);
  }

  // To the cluster --------------------------------------------------------------------------------

  async #upload({ path, local, remote }: StepOf<'upload'>): Promise<void> {
    const { files, index } = this.#c;
    if (local.type === 'file') return await this.#uploadFile(path, local, remote);
    const there = this.#remote(path);
    if (local.type === 'directory') await files.mkdir(there, { mode: local.mode });
    else {
      if (remote !== undefined) await files.remove(there, { ifVersion: remote.version });
      await files.symlink(local.target ?? '', there);
    }
    index.set(path, syncedEntry(local, remoteState(await files.stat(there, { followLinks: false }))));
  }

  async #uploadFile(path: string, local: ExaminedEntry, remote: RemoteEntry | undefined): Promise<void> {
    const { files, index } = this.#c;
    const digester = new Digester(local.size);
    this.#sender ??= new PieceSender(files, index.entries, this.#remote);
    const sender = this.#sender;
    const prepare = async (file: OpenFile): Promise<void> => {
      const content = this.#counted(this.#c.local.read(path, local.stamp));
      this.sentBytes += await sender.send(file, content, digester);
      await file.setAttributes({ mode: local.mode, mtime: instantOfMs(local.mtimeMs) });
    };
    const options = { ifVersion: remote?.version ?? null, followLinks: false, mode: local.mode, prepare };
    const info = await files.write(this.#remote(path), [], options);
    index.set(path, syncedEntry(local, remoteState(info), digester.result()));
  }

  async *#counted(content: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array, void> {
    for await (const data of content) {
      yield data;
      this.#options.onBytes(data.length);
    }
  }

  // From the cluster ------------------------------------------------------------------------------

  async #download({ path, local: here, remote }: StepOf<'download'>): Promise<void> {
    const { local, index } = this.#c;
    if (remote.type === 'file') {
      const { staged, content } = await this.#receive(path, remote);
      const placed = await this.#place(staged, path, here?.stamp);
      return index.set(path, syncedEntry(placed, remote, content));
    }
    if (remote.type === 'symlink') {
      const link = await local.symlink(remote.target ?? '', path, here?.stamp);
      return index.set(path, syncedEntry(link, remote));
    }
    // The entries come next, so the directory must be writable until then.
    const mode = remote.mode | 0o700;
    const made = await local.makeDirectory(path, mode);
    index.set(path, syncedEntry(made, { ...remote, mode }));
  }

  /** Stores the file beside the folder's files. Throws if it changes meanwhile. */
  async #receive(
    path: string,
    remote: RemoteEntry,
  ): Promise<{ readonly staged: StagedFile; readonly content: ContentDigest }> {
    const { local, files } = this.#c;
    const digester = new Digester(remote.size);
    await using file = await files.open(this.#remote(path));
    const check = async (): Promise<void> => {
      if (versionOf(await file.attributes()) !== remote.version) {
        throw new FsError('EAGAIN', `${path} has changed`);
      }
    };
    await check();
    const staged = await local.stage(digester.through(this.#counted(file.stream(0, remote.size))), remote);
    try {
      // Programs may write to the file in place. Then the bytes that were read belong to no
      // version.
      await check();
    } catch (thrown) {
      await local.discard(staged);
      throw thrown;
    }
    return { staged, content: digester.result() };
  }

  async #place(staged: StagedFile, path: string, expected: string | undefined): Promise<LocalEntry> {
    const { local } = this.#c;
    try {
      return await local.place(staged, path, expected);
    } catch (thrown) {
      await local.discard(staged);
      throw thrown;
    }
  }

  // Both sides ------------------------------------------------------------------------------------

  async #reconcile(step: StepOf<'reconcile'>): Promise<void> {
    const { path, local: here, remote } = step;
    const { local, index } = this.#c;
    if (here.type === 'symlink') {
      if (here.target === remote.target) return index.set(path, syncedEntry(here, remote));
      await this.#stepAside(path);
      return index.delete(path);
    }
    const { staged, content } = await this.#receive(path, remote);
    try {
      if (here.size === remote.size && (await hashOf(local.read(path, here.stamp))) === content.hash) {
        await local.discard(staged);
        // As if the cluster had changed the local attributes. So the next comparison takes its own.
        return index.set(path, syncedEntry(here, { ...here, version: remote.version }, content));
      }
      await this.#stepAside(path);
    } catch (thrown) {
      await local.discard(staged);
      throw thrown;
    }
    const placed = await this.#place(staged, path, undefined);
    index.set(path, syncedEntry(placed, remote, content));
  }

  /** Renames a local entry to a free conflict name. The next comparison uploads it from there. */
  async #stepAside(path: string): Promise<void> {
    const { sec } = this.#c.clock.wallTime();
    for (let count = 1; count <= CONFLICT_NAMES_MAX; count++) {
      const copy = conflictName(path, this.#options.host, new Date(sec * 1000), count);
      try {
        await this.#c.local.rename(path, copy);
        return this.#options.onConflict(path, copy);
      } catch (thrown) {
        if (!(thrown instanceof LocalChanged)) throw thrown;
      }
    }
    throw new LocalChanged(path);
  }

  async #record({ path, local: here, remote, setLocal, setRemote }: StepOf<'record'>): Promise<void> {
    const { files, local, index } = this.#c;
    const known = index.entries.get(path);
    const changesLocal = Object.keys(setLocal).length > 0;
    if (changesLocal) await local.setAttributes(path, setLocal);
    if (Object.keys(setRemote).length > 0) {
      const { mode, mtimeMs } = setRemote;
      const request = {
        ...(mode === undefined ? {} : { mode }),
        ...(mtimeMs === undefined ? {} : { mtime: instantOfMs(mtimeMs) }),
      };
      await files.setAttributes(this.#remote(path), request, { followLinks: false });
    }
    const after = { ...here, ...setLocal, settled: here.settled && !changesLocal };
    index.set(path, syncedEntry(after, { ...remote, ...setRemote }, known));
  }
}

const remoteState = ({ mode, modified, version }: FileInfo): SyncedEntry['remote'] => ({
  mode: mode & 0o777,
  mtimeMs: modified.getTime(),
  version,
});

function syncedEntry(
  { type, size, target, mode, mtimeMs, stamp, settled }: LocalEntry,
  remote: SyncedEntry['remote'],
  content: Partial<ContentDigest> = {},
): SyncedEntry {
  return {
    type,
    size,
    ...(target === undefined ? {} : { target }),
    ...(content.hash === undefined ? {} : { hash: content.hash }),
    ...(content.pieces === undefined ? {} : { pieces: content.pieces }),
    local: { mode, mtimeMs, stamp: settled ? stamp : '' },
    remote: { mode: remote.mode, mtimeMs: remote.mtimeMs, version: remote.version },
  };
}
