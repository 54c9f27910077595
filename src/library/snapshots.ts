import { posix } from 'node:path';
import { dateOf, roundedUp } from '../base/instant.ts';
import type { CallOptions } from '../client/files/call-options.ts';
import { named, namesOf, openPast } from '../client/files/history/past.ts';
import { withRightsOfPerson } from '../client/files/history/person.ts';
import {
  type CopyingOptions,
  type GapOptions,
  type Restored,
  Restoring,
} from '../client/files/history/restoring.ts';
import { type FilePath, treePath } from '../client/files/tree-path.ts';
import type { RestoreSums } from '../client/tree/restore/past-copy.ts';
import type { Snapshot } from '../gen/ringfs/v1/namespace.ts';
import { historyComponents, openSnapshots } from './history.ts';
import type { TreeClient } from './tree-client.ts';

export type { RestoreSums };

/** A directory as it was at one moment. */
export interface SnapshotInfo {
  readonly name: string;
  /** Of the directory at that moment. */
  readonly path: string;
  readonly taken: Date;
  /** The schedule that has taken it. */
  readonly schedule: string | undefined;
  /** Mounts that did not answer in time. The snapshot may lack their last changes. */
  readonly silentClients: readonly string[];
  /** A purge has taken files out of it. They are listed, and give ENODATA. */
  readonly purged: boolean;
}

export interface RestoreOptions extends CopyingOptions, GapOptions {
  /** What to restore. It begins at the directory of the snapshot. Default: all of it. */
  readonly path?: FilePath | undefined;
  /** The path of the copy, which must not exist. Default: the path that the source had. */
  readonly to?: FilePath | undefined;
}

export const snapshotInfo = ({
  name,
  path,
  time,
  schedule,
  silentClients,
  purged,
}: Snapshot): SnapshotInfo => ({
  name,
  path,
  taken: time === undefined ? new Date(0) : dateOf(roundedUp(time)),
  schedule: schedule === '' ? undefined : schedule,
  silentClients,
  purged: purged === true,
});

export const oldestFirst = (snapshots: readonly Snapshot[]): SnapshotInfo[] =>
  snapshots.toSorted((a, b) => a.moment - b.moment).map(snapshotInfo);

/**
 * The snapshots of a cluster. `connect` with the option `at` reads one. `create` and `delete` need
 * the key of the cluster. Every method throws FsError.
 */
export class Snapshots {
  readonly #client: TreeClient;
  readonly #owner: { readonly uid: number; readonly gid: number };

  /** @internal */
  constructor(client: TreeClient, owner: { readonly uid: number; readonly gid: number }) {
    this.#client = client;
    this.#owner = client.rights?.squash ?? owner;
  }

  /**
   * Takes a snapshot of a directory. It has every file that any mount has closed before. It waits
   * 10 s for a silent mount, and then names it; with `strict` it throws EBUSY. Throws EEXIST.
   */
  async create(
    name: string,
    directory: string,
    { strict = false, signal }: CallOptions & { readonly strict?: boolean } = {},
  ): Promise<SnapshotInfo> {
    return snapshotInfo(
      await this.#client.meta.snapshots.take(name, posix.resolve('/', directory), strict, signal),
    );
  }

  /** Oldest first. */
  async list({ signal }: CallOptions = {}): Promise<SnapshotInfo[]> {
    const all = await this.#client.meta.snapshots.list({}, signal);
    return oldestFirst(await openSnapshots(this.#client, this.#owner, all, signal));
  }

  /** Throws ENOENT. */
  async delete(name: string, { signal }: CallOptions = {}): Promise<void> {
    const { snapshots } = this.#client.meta;
    await snapshots.delete(await snapshots.find(name, signal), signal);
  }

  /**
   * Brings back a file or a tree, with owners, modes, times, extended attributes and hard links.
   * The copy shares the old blocks, and appears at once when complete. It replaces nothing: an
   * existing target gives EEXIST.
   */
  async restore(name: string, options: RestoreOptions = {}): Promise<Restored> {
    const { path = '/', to, signal, onProgress, skipMissing, dryRun } = options;
    const components = withRightsOfPerson(historyComponents(this.#client, this.#owner));
    const restoring = new Restoring(components, { signal, onProgress, skipMissing, dryRun });
    const snapshot = await components.snapshots.find(name, signal);
    const above = treePath(snapshot.path).names;
    return await named(path, options, async (below) => {
      const target = to === undefined ? undefined : await namesOf(to);
      const names = [...above, ...below];
      return await restoring.restore(await openPast(components, snapshot.name, names, signal), names, target);
    });
  }
}
