import { posix } from 'node:path';
import { unless } from '../base/errno.ts';
import type { SnapshotInfo, Snapshots } from '../library/index.ts';
import { DATA_FOLDER, folderOf, handleOf, parseStamped, stamped, type VolumeRecord } from './layout.ts';

export interface VolumeSnapshot {
  /** Its name in RingFS. */
  readonly handle: string;
  readonly volumeHandle: string;
  /** The size of the volume at that time. 0: it had no limit. */
  readonly bytes: number;
  readonly taken: Date;
}

/** The snapshots of volumes. Their names and paths hold all facts, so one commit makes each. */
export class VolumeSnapshots {
  readonly #snapshots: Snapshots;
  readonly #root: string;

  constructor(snapshots: Snapshots, root: string) {
    this.#snapshots = snapshots;
    this.#root = root;
  }

  /** Undefined for a snapshot that an operator or another driver has taken. */
  #describe({ name, path, taken }: SnapshotInfo): VolumeSnapshot | undefined {
    const parts = parseStamped(name);
    const folder = posix.basename(posix.dirname(path));
    if (parts === undefined || path !== posix.join(this.#root, folder, DATA_FOLDER)) return undefined;
    return {
      handle: name,
      volumeHandle: handleOf({ name: folder, id: parts.id }),
      bytes: parts.stamp,
      taken,
    };
  }

  async list(): Promise<VolumeSnapshot[]> {
    return (await this.#snapshots.list()).flatMap((info) => this.#describe(info) ?? []);
  }

  async find(handle: string): Promise<VolumeSnapshot | undefined> {
    return (await this.list()).find((each) => each.handle === handle);
  }

  async named(name: string): Promise<VolumeSnapshot | undefined> {
    return (await this.list()).find(({ handle }) => parseStamped(handle)?.folder === folderOf(name));
  }

  /** Fails while a mount is silent, because CSI cannot say that a snapshot may lack changes. */
  async create(name: string, volume: VolumeRecord, bytes: number): Promise<VolumeSnapshot> {
    const path = posix.join(this.#root, folderOf(volume.name), DATA_FOLDER);
    const handle = stamped({ name, id: volume.id }, bytes);
    const { taken } = await this.#snapshots.create(handle, path, { strict: true });
    return { handle, volumeHandle: handleOf(volume), bytes, taken };
  }

  /** Idempotent. */
  async delete(handle: string): Promise<void> {
    if ((await this.find(handle)) !== undefined) await this.#snapshots.delete(handle).catch(unless('ENOENT'));
  }
}
