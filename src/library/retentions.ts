import { posix } from 'node:path';
import { FsError } from '../base/errno.ts';
import { dateOf } from '../base/instant.ts';
import type { CallOptions } from '../client/files/call-options.ts';
import { KEEP_SECONDS_MAX } from '../core/namespace/limits.ts';
import type { HistoryStatus } from '../gen/ringfs/v1/meta.ts';
import type { TreeClient } from './tree-client.ts';

/** What the history of a cluster holds. */
export interface HistoryInfo {
  /** By path. A path is the one that the directory had when its retention was set. */
  readonly retentions: readonly { readonly path: string; readonly keepSeconds: number }[];
  /** The oldest time that can be read. Undefined: there is no history. */
  readonly oldest: Date | undefined;
  readonly moments: number;
  /** Of the blocks that only history and snapshots have, before copies. */
  readonly heldBytes: number;
  /** An estimate of the metadata. */
  readonly rowBytes: number;
  /** History is shorter than its retention, because space was short. */
  readonly hasGivenWay: boolean;
}

export interface RetentionOptions extends CallOptions {
  /** Allows a shorter time than the one that holds now. The older past is deleted. */
  readonly force?: boolean | undefined;
}

export const historyInfo = ({ retentions, oldest, ...sums }: HistoryStatus): HistoryInfo => ({
  retentions: retentions
    .map(({ path, keepSeconds }) => ({ path, keepSeconds }))
    .sort((a, b) => Number(a.path > b.path) - Number(a.path < b.path)),
  oldest: oldest && dateOf(oldest),
  ...sums,
});

/**
 * For how long the past of directories is kept. `set` and `unset` need the key of the cluster, and
 * throw EBUSY if the time would get shorter without `force`. Every method throws FsError.
 */
export class Retentions {
  readonly #client: TreeClient;

  /** @internal */
  constructor(client: TreeClient) {
    this.#client = client;
  }

  /** Throws EOPNOTSUPP for a client with a path, and if the servers are too old. */
  async list({ signal }: CallOptions = {}): Promise<HistoryInfo> {
    return historyInfo(await this.#client.meta.snapshots.history(signal));
  }

  /** 0 keeps nothing. */
  async set(directory: string, keepSeconds: number, options: RetentionOptions = {}): Promise<void> {
    if (!Number.isInteger(keepSeconds) || keepSeconds < 0 || keepSeconds > KEEP_SECONDS_MAX) {
      throw new FsError('EINVAL', `a retention is a whole number of seconds, up to ${KEEP_SECONDS_MAX}`);
    }
    await this.#change(directory, keepSeconds, options);
  }

  /** Lets the retention above the directory hold. Throws ENOENT if it has none of its own. */
  async unset(directory: string, options: RetentionOptions = {}): Promise<void> {
    await this.#change(directory, undefined, options);
  }

  async #change(
    directory: string,
    keepSeconds: number | undefined,
    options: RetentionOptions,
  ): Promise<void> {
    const change = { path: posix.resolve('/', directory), keepSeconds, force: options.force === true };
    await this.#client.meta.snapshots.changeRetention(change, options.signal);
  }
}
