import { randomBytes } from 'node:crypto';
import { posix } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { FsError, unless } from '../base/errno.ts';
import type { RingFs } from '../library/index.ts';
import { formatBytes } from '../text/output.ts';
import {
  DATA_FOLDER,
  digest,
  folderOf,
  handleOf,
  isStatic,
  noVolume,
  parseHandle,
  RECORD_VERSION,
  type VolumeRecord,
} from './layout.ts';
import type { VolumeOptions } from './options.ts';
import {
  hasFolder,
  type OnUnreadable,
  readRecord,
  skipping,
  subdirectories,
  writeRecord,
} from './records.ts';
import { Trash } from './trash.ts';
import { invalid, nameTaken, VolumeError } from './volume-error.ts';
import { VolumeSnapshots } from './volume-snapshots.ts';

export interface Volume extends VolumeRecord {
  readonly handle: string;
  /** The directory that containers get. */
  readonly path: string;
  /** Null: no limit. */
  readonly bytes: number | null;
  readonly files: number | null;
  readonly usedBytes: number;
  readonly usedFiles: number;
}

/** The handle of what a new volume is a copy of. */
interface Origin {
  readonly fromVolume?: string;
  readonly fromSnapshot?: string;
}

export interface VolumeRequest {
  readonly name: string;
  readonly bytes: number | undefined;
  readonly options: VolumeOptions & Origin;
  /** `namespace/name` in Kubernetes. */
  readonly claim?: string | undefined;
}

/** Any user of a container can write. The directory above keeps the users of a machine out. */
const MODE_DEFAULT = 0o777;

/**
 * The volumes below one directory of a cluster. A volume appears and disappears by one rename, so
 * each call can be repeated after a kill. The methods throw VolumeError and FsError.
 */
export class Volumes {
  readonly trash: Trash;
  readonly snapshots: VolumeSnapshots;
  readonly #tree: RingFs;
  readonly #root: string;
  readonly #nowMs: () => number;
  /** The start of the id of each volume that is made here. */
  readonly #home: string;

  constructor(tree: RingFs, root: string, nowMs: () => number = Date.now) {
    this.#tree = tree;
    this.#root = posix.resolve('/', root);
    this.#nowMs = nowMs;
    this.#home = digest(`${tree.clusterId}:${this.#root}`, 8);
    this.trash = new Trash(tree, this.#root, nowMs);
    this.snapshots = new VolumeSnapshots(tree.snapshots, this.#root);
  }

  #directoryOf(name: string): string {
    return posix.join(this.#root, folderOf(name));
  }

  /** A copy that an operator has made under another name is no volume. */
  async #record(name: string): Promise<VolumeRecord | undefined> {
    if (!(await hasFolder(this.#tree, this.#directoryOf(name)).catch(unless('ENOTDIR')))) return undefined;
    const record = await readRecord(this.#tree, this.#directoryOf(name));
    return record !== undefined && folderOf(record.name) === folderOf(name) ? record : undefined;
  }

  async describe(record: VolumeRecord, directory = this.#directoryOf(record.name)): Promise<Volume> {
    const path = posix.join(directory, DATA_FOLDER);
    const [{ bytes, files, usedBytes, usedFiles }] = await this.#tree.quotas.get({ path });
    return { ...record, handle: handleOf(record), path, bytes, files, usedBytes, usedFiles };
  }

  async named(name: string): Promise<Volume | undefined> {
    const record = await this.#record(name);
    return record && (await this.describe(record));
  }

  async #find(handle: string): Promise<VolumeRecord | undefined> {
    if (isStatic(handle)) {
      throw invalid(`${handle} is a static volume`, 'manage it with ringfs quota, snapshot, clone and rm');
    }
    const parts = parseHandle(handle);
    const record = parts && (await this.#record(parts.folder));
    return record?.id === parts?.id ? record : undefined;
  }

  async get(handle: string): Promise<Volume> {
    const record = await this.#find(handle);
    if (record === undefined) throw noVolume(handle);
    return await this.describe(record);
  }

  /** Also for static volumes. */
  async exists(handle: string): Promise<boolean> {
    return isStatic(handle) ? await this.#tree.exists(handle) : (await this.#find(handle)) !== undefined;
  }

  async list(onUnreadable: OnUnreadable): Promise<Volume[]> {
    const volumes: Volume[] = [];
    for (const folder of await subdirectories(this.#tree, this.#root)) {
      if (folderOf(folder) !== folder) continue;
      const volume = await this.named(folder).catch(skipping(onUnreadable));
      if (volume !== undefined) volumes.push(volume);
    }
    return volumes;
  }

  /** Returns an existing volume with the same options too. The caller judges its size. */
  async create(request: VolumeRequest): Promise<Volume> {
    const { name, options } = request;
    const directory = this.#directoryOf(name);
    if (!(await this.#tree.exists(directory))) await this.#build(request);
    const volume = await this.named(name);
    if (volume === undefined) {
      throw nameTaken(`${directory} exists, and is no volume`);
    }
    if (isDeepStrictEqual(volume.options, options)) return volume;
    throw nameTaken(`the volume ${name} exists with other parameters`);
  }

  async #build(request: VolumeRequest): Promise<void> {
    const { name, claim, options, bytes } = request;
    const { files, fromVolume: _volume, fromSnapshot: _snapshot, ...attributes } = options;
    const fill = await this.#filler(request);
    const id = this.#home + randomBytes(8).toString('hex');
    const created = new Date(this.#nowMs()).toISOString();
    const record = {
      version: RECORD_VERSION,
      name,
      id,
      created,
      claim,
      requestedBytes: bytes,
      options: { ...options },
    };
    const workspace = await this.trash.workspace(record);
    const path = posix.join(workspace, DATA_FOLDER);
    try {
      await fill(path);
      await this.#tree.setAttributes(path, attributes);
      if ((bytes ?? files) !== undefined) await this.#tree.quotas.set({ path }, { bytes, files });
      await writeRecord(this.#tree, workspace, record);
      await this.#tree.rename(workspace, this.#directoryOf(name), { noReplace: true });
    } catch (error) {
      // If this fails too, a sweep removes the workspace.
      await this.trash.discard(workspace).catch(() => {});
      const hasLostRace = error instanceof FsError && error.code === 'EEXIST';
      if (!hasLostRace) throw error;
    }
  }

  /** Checks the origin, and returns the function that makes the directory of the data. */
  async #filler({ options, bytes }: VolumeRequest): Promise<(path: string) => Promise<unknown>> {
    const { fromVolume, fromSnapshot } = options;
    if (fromVolume !== undefined) {
      const source = await this.get(fromVolume);
      checkRoom(bytes, source.usedBytes);
      return async (path) => {
        const { silentClients } = await this.#tree.history.clone(source.path, path);
        if (silentClients === undefined) return;
        const problem = `the copy could lack changes of ${silentClients.join(', ')}, which did not answer`;
        throw new VolumeError('UNAVAILABLE', problem, 'try again');
      };
    }
    if (fromSnapshot === undefined) return (path) => this.#tree.mkdir(path, { mode: MODE_DEFAULT });
    const snapshot = await this.snapshots.find(fromSnapshot);
    if (snapshot === undefined) {
      throw new VolumeError('NOT_FOUND', `there is no snapshot ${fromSnapshot}`, 'see: ringfs snapshot list');
    }
    checkRoom(bytes, snapshot.bytes);
    return (path) => this.#tree.snapshots.restore(fromSnapshot, { to: path });
  }

  /** Returns the new size. A volume never shrinks, and one that never had a limit gets none. */
  async expand(handle: string, wanted: number): Promise<number> {
    const record = await this.#find(handle);
    if (record === undefined) throw noVolume(handle);
    const { path, bytes: quota } = await this.describe(record);
    const old = quota ?? record.requestedBytes;
    if (old === undefined) return wanted;
    const bytes = Math.max(old, wanted);
    if (bytes !== quota) await this.#tree.quotas.set({ path }, { bytes }, { force: true });
    if (bytes !== record.requestedBytes) {
      await writeRecord(this.#tree, posix.dirname(path), { ...record, requestedBytes: bytes });
    }
    return bytes;
  }

  /** Gives a copy of a volume the limits of its record. Returns the path of a new quota. */
  async restoreLimits(directory: string): Promise<string | undefined> {
    // Any program can have a file with the name of a record.
    const volume = await readRecord(this.#tree, directory)
      .then((record) => record && this.describe(record, directory))
      .catch(skipping(() => {}));
    const limits = volume === undefined ? {} : missingLimits(volume);
    if (volume === undefined || Object.keys(limits).length === 0) return undefined;
    await this.#tree.quotas.set({ path: volume.path }, limits, { force: true });
    return volume.path;
  }

  /** Moves a volume into the trash. Idempotent. */
  async delete(handle: string): Promise<void> {
    const record = await this.#find(handle);
    if (record !== undefined) return await this.trash.put(record);
    const id = parseHandle(handle)?.id;
    if (id === undefined || id.startsWith(this.#home)) return;
    if ((await this.trash.list()).some((deleted) => deleted.record.id === id)) return;
    throw new VolumeError(
      'FAILED_PRECONDITION',
      `${handle} was made in another cluster, or outside of ${this.#root}`,
      'give the driver the servers and the root that it had then',
    );
  }
}

/** The limits that the record of a volume has, and its directory lacks. */
export const missingLimits = ({
  bytes,
  files,
  requestedBytes,
  options,
}: Volume): { bytes?: number; files?: number } => ({
  ...(bytes === null && requestedBytes !== undefined && { bytes: requestedBytes }),
  ...(files === null && typeof options['files'] === 'number' && { files: options['files'] }),
});

function checkRoom(bytes: number | undefined, needed: number): void {
  if (bytes === undefined || bytes >= needed) return;
  throw new VolumeError(
    'OUT_OF_RANGE',
    `the source has ${formatBytes(needed)}`,
    `ask for at least ${needed} bytes`,
  );
}
