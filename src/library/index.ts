import { hostname } from 'node:os';
import { isAddress } from '../base/address.ts';
import { Files } from '../client/files/files.ts';
import type { History } from '../client/files/history/history.ts';
import type { OpenFile } from '../client/files/open-file.ts';
import type { MemoryShares } from '../core/memory/shares.ts';
import type { ClusterStamp } from '../gen/ringfs/v1/namespace.ts';
import { createLogger, type LogLevel } from '../io/log/pino-logger.ts';
import { keepAlive } from '../io/os/keep-alive.ts';
import { adoptMemoryBudget, planMemory } from '../io/os/memory-budget.ts';
import { ownClusterAt } from '../io/os/own-clusters.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import { KeyRing } from '../io/tls/key-ring.ts';
import type { Logger } from '../ports/logger.ts';
import { historyOf, requireEntrance } from './history.ts';
import { askingAs, type PurgeInfo, type PurgeOptions, purge, purgeOwn } from './purge.ts';
import { Quotas } from './quotas.ts';
import { Retentions } from './retentions.ts';
import { Snapshots } from './snapshots.ts';
import { NoServersError, TreeClient } from './tree-client.ts';

export type { ErrnoName } from '../base/errno.ts';
export { FsError } from '../base/errno.ts';
export type { Changes, FileChange, WatchChangesOptions } from '../client/files/changes.ts';
export type { FileInfo, FileType } from '../client/files/file-info.ts';
export {
  type CallOptions,
  type Content,
  type FilePath,
  Files,
  type ListOptions,
  type NamedFile,
  VersionMismatch,
  type WalkedFile,
  type WatchEvent,
  type WriteFileOptions,
} from '../client/files/files.ts';
export type { HistoryInfo, RetentionOptions, Retentions } from './retentions.ts';

import { MIB } from '../base/limits.ts';

export type { Aspect, Difference } from '../client/files/history/compare-trees.ts';
export type {
  CloneOptions,
  DiffOptions,
  History,
  RestoreAtOptions,
  UndeleteOptions,
} from '../client/files/history/history.ts';
export type { RestoredSetting } from '../client/files/history/inheritance.ts';
export type { When } from '../client/files/history/past.ts';
export type { Restored } from '../client/files/history/restoring.ts';
export type { DeletedFile, FileVersion } from '../client/files/history/versions.ts';
export type { OpenFile } from '../client/files/open-file.ts';
export type { UsageInfo, UsageOptions } from '../client/files/usage.ts';
export type { WalkOptions } from '../client/files/walk-tree.ts';
export type { Xattrs } from '../client/files/xattrs.ts';
export { type Gaps, GapsError } from '../client/tree/restore/survey.ts';
export { KeyError } from '../io/tls/key-error.ts';
export type { Instant } from '../ports/clock.ts';
export type { SetAttrRequest } from '../ports/file-system.ts';
export type {
  DefaultQuota,
  QuotaInfo,
  QuotaLimits,
  Quotas,
  QuotaTarget,
  ReadQuotaOptions,
  SetQuotaOptions,
  UsageList,
  UsageListOptions,
} from './quotas.ts';
export type { RestoreOptions, RestoreSums, SnapshotInfo, Snapshots } from './snapshots.ts';
export type { LogLevel, PurgeInfo, PurgeOptions };
export { NoServersError };

const CONNECT_TIMEOUT_MS_DEFAULT = 10_000;
const CACHE_BYTES_DEFAULT_MAX = 64 * MIB;
/** The rest of a cgroup's memory is left to the program. */
const MEMORY_PART = 1 / 2;

export interface ConnectOptions {
  /**
   * One or more metadata servers as `host:port`, also as one text with commas. The others are found
   * through them.
   */
  readonly servers: string | readonly string[];
  /**
   * Key of this client, or of the cluster. Default: the file that RINGFS_KEY_FILE names, else the
   * key of a `ringfs up` of this user at these addresses. Without one, only a cluster without keys
   * can be reached.
   */
  readonly keyFile?: string | undefined;
  /**
   * The name of a snapshot to read in place of the present. Paths begin at its directory, and
   * changes throw EROFS.
   */
  readonly at?: string | undefined;
  /** Owner of new files. Default: the user and the group of this process. */
  readonly uid?: number;
  readonly gid?: number;
  /**
   * Memory of which the caches and buffers of this connection take shares. 96 MiB of it are
   * counted for Node.js. Default: half of the cgroup's limit, or of the machine.
   */
  readonly memoryBytes?: number;
  /** Memory for cached blocks. Default: a share of `memoryBytes`, up to 64 MiB. */
  readonly cacheBytes?: number;
  /** Time in which a first server must answer. Default: 10 s. */
  readonly connectTimeoutMs?: number;
  /** Time that a later call waits while no server answers. Default: 60 s. */
  readonly timeoutMs?: number;
  /** Lines of this level and above go to standard error. Default: `warn`. */
  readonly logLevel?: LogLevel;
  /** Ends the search for a server. It has no effect on the connection. */
  readonly signal?: AbortSignal;
}

/** The files of a cluster, and the connection to it. Made by `connect`. */
export class RingFs extends Files {
  readonly snapshots: Snapshots;
  readonly retentions: Retentions;
  readonly history: History;
  readonly quotas: Quotas;
  readonly #client: TreeClient;
  readonly #owner: { readonly uid: number; readonly gid: number };
  readonly #release: () => void;
  readonly #writers: ReadonlySet<OpenFile>;
  #closed: Promise<void> | undefined;

  /** @internal */
  constructor(
    client: TreeClient,
    owner: { readonly uid: number; readonly gid: number },
    release: () => void,
  ) {
    const writers = new Set<OpenFile>();
    super({ ...client.treeOf(owner), writers }, owner);
    this.#writers = writers;
    this.snapshots = new Snapshots(client, owner);
    this.history = historyOf(client, owner);
    this.quotas = new Quotas(client.meta);
    this.retentions = new Retentions(client);
    this.#client = client;
    this.#owner = owner;
    this.#release = release;
  }

  /** @internal */
  get stamp(): ClusterStamp | undefined {
    return this.#client.meta.stamp;
  }

  /** The name of the cluster. It never changes. */
  get clusterId(): string {
    return this.#client.clusterId;
  }

  /**
   * Forgets all versions of all files that had this path or were below it, in history and in
   * snapshots. It needs the key of the cluster, and cannot be undone. The bytes stay in the files
   * of the servers until `ringfs gc --erase`. Throws EBUSY or EISDIR if the path must be deleted
   * first, and ENOENT.
   *
   * With a person's key it forgets only the versions that she owns, and spares all snapshots.
   */
  purge(path: string, options: PurgeOptions = {}): Promise<PurgeInfo> {
    const { meta } = this.#client;
    const person = this.#client.identityOf(this.#owner);
    if (person === undefined) return purge(meta.snapshots, path, options);
    return purgeOwn(askingAs(meta.snapshots, person.uid), path, options);
  }

  /**
   * Flushes what was written to open files, and closes the connection. Until then, the connection
   * keeps this process alive. Later calls throw EIO. Idempotent.
   *
   * Throws as `OpenFile.close` does for a file that is still open. The connection is closed anyway.
   */
  close(): Promise<void> {
    this.#closed ??= this.#close().finally(this.#release);
    return this.#closed;
  }

  async #close(): Promise<void> {
    // The client would only log what it cannot store.
    const closes = await Promise.allSettled([...this.#writers].map((file) => file.close()));
    await this.#client.close();
    for (const close of closes) if (close.status === 'rejected') throw close.reason;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }
}

/**
 * Connects to a cluster. Throws NoServersError if no server answers in time, and TypeError for an
 * address that is none, and KeyError. Throws FsError ENOENT if there is no snapshot `at`.
 */
export async function connect(options: ConnectOptions): Promise<RingFs> {
  const { cacheBytes, timeoutMs = 60_000, logLevel = 'warn', signal } = options;
  const { uid = process.getuid?.() ?? 0, gid = process.getgid?.() ?? 0 } = options;
  const addresses = addressesIn(options.servers);
  const { keyFile = process.env['RINGFS_KEY_FILE'] ?? ownClusterAt(addresses)?.keyFile } = options;
  const timers = new SystemTimers();
  const logger = createLogger({ level: logLevel, format: 'auto' });
  const memory = sharesOf(options, logger);
  const keys =
    keyFile === undefined
      ? undefined
      : new KeyRing(timers, keyFile, { role: 'admin', name: 'library', keyId: '' });
  keys?.watch(timers, logger);
  const timeout = AbortSignal.timeout(options.connectTimeoutMs ?? CONNECT_TIMEOUT_MS_DEFAULT);
  const endAlive = keepAlive();
  const release = (): void => {
    endAlive();
    keys?.close();
  };
  try {
    const client = await TreeClient.connect(
      { timers, logger, keys },
      {
        addresses,
        clientName: `${hostname()}:${process.pid}:library`,
        memory,
        cacheBytesMax: cacheBytes ?? CACHE_BYTES_DEFAULT_MAX,
        timeoutMs,
        followers: true,
        worksAhead: false,
        at: options.at,
      },
      signal === undefined ? timeout : AbortSignal.any([timeout, signal]),
    );
    await requireEntrance(client, { uid, gid }, options.at).catch(async (error: unknown) => {
      await client.close();
      throw error;
    });
    return new RingFs(client, { uid, gid }, release);
  } catch (thrown) {
    release();
    signal?.throwIfAborted();
    throw thrown;
  }
}

/** Only an explicit budget also limits what all connections of the process share. */
function sharesOf({ memoryBytes: bytes, cacheBytes }: ConnectOptions, logger: Logger): MemoryShares {
  const request = { roles: ['client'], bytes, part: MEMORY_PART, given: { cacheBytes } } as const;
  if (bytes === undefined) return planMemory(request).shares;
  if (!(bytes > 0)) throw new TypeError(`memoryBytes is ${bytes}; write a number of bytes`);
  return adoptMemoryBudget(request, logger).shares;
}

function addressesIn(servers: string | readonly string[]): readonly string[] {
  const texts = typeof servers === 'string' ? servers.split(',') : servers;
  const addresses = texts.map((text) => text.trim());
  const wrong = addresses.find((address) => !isAddress(address));
  if (wrong !== undefined) {
    throw new TypeError(`'${wrong}' is no address of a server; write host:port, such as 10.0.0.1:7400`);
  }
  if (addresses.length === 0) throw new TypeError('servers is empty; name at least one as host:port');
  return addresses;
}
