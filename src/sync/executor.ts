import { unreachable } from '../base/assert.ts';
import { unless } from '../base/errno.ts';
import { instantOfMs } from '../base/instant.ts';
import { Hole } from '../base/parts.ts';
import { modeAfterChmod } from '../base/posix.ts';
import { modeWithoutListAt } from '../client/files/access-list.ts';
import type { FileInfo } from '../client/files/file-info.ts';
import type { Files, WriteFileOptions } from '../client/files/files.ts';
import type { OpenFile } from '../client/files/open-file.ts';
import type { Clock } from '../ports/clock.ts';
import { LocalChanged, type LocalEntry, type LocalFolder, type StagedFile } from '../ports/local-folder.ts';
import { type BlockPart, blockPartsOf } from './blocks.ts';
import { hashOf } from './content-hash.ts';
import type { ExaminedEntry, RemoteEntry, SyncedEntry } from './entries.ts';
import { reasonOfOne } from './failures.ts';
import { copyName } from './git.ts';
import { CONFLICT_NAMES_MAX, PIECED_FILE_BYTES_MIN } from './limits.ts';
import type { Rows } from './pending-rows.ts';
import { type ContentDigest, Digester } from './pieces.ts';
import { modeToFill, type Step } from './plan.ts';
import { receive } from './receiver.ts';
import { PieceSender } from './sender.ts';

export interface ExecutorComponents {
  /** The directory of the cluster, as a tree that follows no link. */
  readonly files: Files;
  readonly local: LocalFolder;
  readonly index: Rows;
  readonly clock: Pick<Clock, 'wallTime'>;
}

export interface ExecutorOptions {
  /** Name of this machine, for conflict names. */
  readonly host: string;
  readonly onConflict: (path: string, copy: string) => void;
  readonly repositories: ReadonlySet<string>;
}

type StepOf<A extends Step['action']> = Extract<Step, { action: A }>;

/**
 * Carries out the steps of a plan. Each one first changes a side, and then the index. After a crash
 * between the two, the next comparison finds equal content on both sides and records it.
 */
export class Executor {
  /** Bytes of files that the cluster did not have. */
  sentBytes = 0;
  readonly #c: ExecutorComponents;
  readonly #options: ExecutorOptions;
  #sender: PieceSender | undefined;

  constructor(components: ExecutorComponents, options: ExecutorOptions) {
    this.#c = components;
    this.#options = options;
  }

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
        await files.remove(step.path, expected);
        return index.delete(step.path);
      }
      case 'move-local':
        await local.rename(step.path, step.to);
        return this.#moved(step);
      case 'move-remote':
        await files.rename(step.path, step.to, { noReplace: true });
        return this.#moved(step);
      case 'forget':
        return index.delete(step.path);
      default:
        return unreachable(step);
    }
  }

  #moved({ path, to, disk }: StepOf<'move-local' | 'move-remote'>): void {
    const { index } = this.#c;
    const entry = index.entries.get(path);
    if (entry !== undefined) {
      const { mode, mtimeMs } = entry.local;
      index.set(to, { ...entry, local: { mode, mtimeMs, stamp: '', ...(disk && { disk }) } });
    }
    index.delete(path);
  }

  // To the cluster --------------------------------------------------------------------------------

  async #upload({ path, local, remote }: StepOf<'upload'>): Promise<void> {
    const { files, index } = this.#c;
    if (local.type === 'file') return await this.#uploadFile(path, local, remote);
    const mode = local.type === 'directory' ? modeToFill(local.mode) : local.mode;
    if (local.type === 'directory') await files.mkdir(path, { mode });
    else {
      if (remote !== undefined) await files.remove(path, { ifVersion: remote.version });
      await files.symlink(local.target ?? '', path);
    }
    const state = await this.#remoteState(path, await files.stat(path, { followLinks: false }));
    index.set(path, syncedEntry({ ...local, mode }, state));
  }

  async #uploadFile(path: string, scanned: ExaminedEntry, remote: RemoteEntry | undefined): Promise<void> {
    const { index } = this.#c;
    // The scan may be long ago. Without its stamp, the next run would read the file again.
    const local = { ...scanned, settled: scanned.settled || this.#c.local.isSettled(scanned.mtimeMs) };
    const known = remote?.type === 'file' ? index.entries.get(path) : undefined;
    const keepsMode = known?.local.mode === local.mode;
    const chmod = remote?.type !== 'file' || keepsMode ? {} : { mode: remoteMode(remote, local.mode) };
    const { info, content } = await this.#send(path, local, {
      ifVersion: remote?.version ?? null,
      followLinks: false,
      mode: local.mode,
      attributes: { ...chmod, mtime: instantOfMs(local.mtimeMs) },
    });
    const state = await this.#remoteState(path, info);
    // The next comparison must still see a chmod in the cluster.
    const mode = keepsMode ? known.remote.mode : state.mode;
    index.set(path, syncedEntry(local, { ...state, mode }, content));
  }

  async #send(
    path: string,
    { size, stamp }: LocalEntry,
    options: WriteFileOptions,
  ): Promise<{ readonly info: FileInfo; readonly content: ContentDigest }> {
    const { files, local, index } = this.#c;
    const digester = new Digester(size);
    if (size < PIECED_FILE_BYTES_MIN) {
      const parts: Uint8Array[] = [];
      for await (const part of digester.through(local.read(path, stamp))) {
        parts.push(part instanceof Hole ? new Uint8Array(part.length) : part);
      }
      const info = await files.write(path, parts.length === 1 ? parts[0]! : parts, options);
      this.sentBytes += info.size;
      return { info, content: digester.result() };
    }
    this.#sender ??= new PieceSender(files, index.entries);
    const sender = this.#sender;
    const prepare = async (file: OpenFile): Promise<void> => {
      const sentBytes = await sender.send(file, local.read(path, stamp), digester);
      this.sentBytes += sentBytes;
    };
    const info = await files.write(path, [], { ...options, prepare });
    // Without them, the next download of the file fetches all of it.
    const blocks = await this.#blocksAt(path, info).catch((thrown: unknown) => void reasonOfOne(thrown));
    return { info, content: { ...digester.result(), ...(blocks && { blocks }) } };
  }

  async #blocksAt(path: string, info: FileInfo): Promise<BlockPart[] | undefined> {
    await using file = await this.#c.files.open(path);
    return await blockPartsOf(file, info.version);
  }

  async #remoteState(path: string, info: FileInfo): Promise<SyncedEntry['remote']> {
    const state = { mode: info.mode & 0o777, mtimeMs: info.modified.getTime(), version: info.version };
    if (info.hasAccessList !== true) return state;
    const mode = (await modeWithoutListAt(this.#c.files, path, info).catch(unless('ENOENT'))) ?? info.mode;
    return { ...state, mode: mode & 0o777, listedMode: state.mode };
  }

  // From the cluster ------------------------------------------------------------------------------

  async #download({ path, local: here, remote }: StepOf<'download'>): Promise<void> {
    const { local, index } = this.#c;
    if (remote.type === 'file') {
      const known = index.entries.get(path);
      const keepsMode = here?.type === 'file' && known?.remote.mode === remote.mode;
      const wanted = keepsMode ? { ...remote, mode: here.mode } : remote;
      const { staged, content, containsOld } = await receive(this.#c, path, wanted, here && known);
      // A log that grows would fill the trash with its own beginnings.
      const old = here && { stamp: here.stamp, contained: containsOld };
      const placed = await local.place(staged, path, old).catch(this.#discarding(staged));
      // The next comparison must still see a local chmod.
      const mode = keepsMode && here.mode !== known.local.mode ? known.local.mode : placed.mode;
      return index.set(path, syncedEntry({ ...placed, mode }, remote, content));
    }
    if (remote.type === 'symlink') {
      const link = await local.symlink(remote.target ?? '', path, here && { stamp: here.stamp });
      return index.set(path, syncedEntry(link, remote));
    }
    const mode = modeToFill(remote.mode);
    const made = await local.makeDirectory(path, mode);
    index.set(path, syncedEntry(made, { ...remote, mode }));
  }

  /** For `catch`: a staged file must not stay after a failure. */
  #discarding(staged: StagedFile): (thrown: unknown) => Promise<never> {
    return async (thrown) => {
      await this.#c.local.discard(staged);
      throw thrown;
    };
  }

  // Both sides ------------------------------------------------------------------------------------

  async #reconcile({ path, local: here, remote }: StepOf<'reconcile'>): Promise<void> {
    const { local, index } = this.#c;
    if (here.type === 'symlink') {
      if (here.target === remote.target) return index.set(path, syncedEntry(here, remote));
      await this.#stepAside(path);
      return index.delete(path);
    }
    const { staged, content } = await receive(this.#c, path, remote);
    const discard = this.#discarding(staged);
    const hash = here.size === remote.size && (await hashOf(local.read(path, here.stamp)).catch(discard));
    if (hash === content.hash) {
      await local.discard(staged);
      // As if the cluster had changed the local attributes. So the next comparison takes its own.
      return index.set(path, syncedEntry(here, { ...here, version: remote.version }, content));
    }
    await this.#stepAside(path).catch(discard);
    const placed = await local.place(staged, path, undefined).catch(discard);
    index.set(path, syncedEntry(placed, remote, content));
  }

  /** Renames a local entry to a free conflict name. The next comparison uploads it from there. */
  async #stepAside(path: string): Promise<void> {
    const when = new Date(this.#c.clock.wallTime().sec * 1000);
    const { host, repositories } = this.#options;
    for (let count = 1; count <= CONFLICT_NAMES_MAX; count++) {
      const copy = copyName(path, repositories, { host, when, count });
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
        ...(mode === undefined ? {} : { mode: remoteMode(remote, mode) }),
        ...(mtimeMs === undefined ? {} : { mtime: instantOfMs(mtimeMs) }),
      };
      await files.setAttributes(path, request, { followLinks: false });
    }
    const after = { ...here, ...setLocal, settled: here.settled && !changesLocal };
    index.set(path, syncedEntry(after, { ...remote, ...setRemote }, known));
  }
}

/** The mode that a file in the cluster gets if its local copy has got the mode `wanted`. */
const remoteMode = ({ mode, listedMode = mode }: RemoteEntry, wanted: number): number =>
  modeAfterChmod(listedMode, mode, wanted);

function syncedEntry(
  { type, size, target, mode, mtimeMs, stamp, settled, disk }: LocalEntry,
  remote: SyncedEntry['remote'],
  content: Partial<ContentDigest> = {},
): SyncedEntry {
  return {
    type,
    size,
    ...(target === undefined ? {} : { target }),
    ...(content.hash === undefined ? {} : { hash: content.hash }),
    ...(content.pieces === undefined ? {} : { pieces: content.pieces }),
    ...(content.blocks === undefined ? {} : { blocks: content.blocks }),
    local: { mode, mtimeMs, stamp: settled ? stamp : '', ...(disk && { disk }) },
    remote: {
      mode: remote.mode,
      ...(remote.listedMode === undefined ? {} : { listedMode: remote.listedMode }),
      mtimeMs: remote.mtimeMs,
      version: remote.version,
    },
  };
}
