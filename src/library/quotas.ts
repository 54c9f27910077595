import { posix } from 'node:path';
import { FsError } from '../base/errno.ts';
import type { Ino } from '../base/ids.ts';
import { isDirectory } from '../base/posix.ts';
import type { CallOptions } from '../client/files/call-options.ts';
import { failedAt } from '../client/files/failed-at.ts';
import { attrAt } from '../client/files/resolve.ts';
import { type FilePath, pathText } from '../client/files/tree-path.ts';
import type { MetaClient } from '../client/meta/meta-client.ts';
import { DEFAULT_QUOTA } from '../core/namespace/usage/quotas.ts';
import type { Login } from '../gen/ringfs/v1/on_behalf.ts';
import {
  type ChangeQuota,
  type Limit,
  type Quota,
  type QuotaId,
  QuotaKind,
  type QuotaStatus,
} from '../gen/ringfs/v1/usage.ts';

/** What a quota limits: a directory with all below it, or what a user or a group owns. */
export type QuotaTarget = { readonly path: FilePath } | { readonly uid: number } | { readonly gid: number };

/** Undefined: the limit stays as it is. Null: there is no limit. */
export interface QuotaLimits {
  /** Content without holes, before compression and copies. */
  readonly bytes?: number | null | undefined;
  /** Files, directories and links together. */
  readonly files?: number | null | undefined;
}

export interface QuotaInfo {
  readonly type: 'directory' | 'user' | 'group';
  /** The inode number of the directory, the uid or the gid. */
  readonly id: number;
  /** Of a directory. Null for others, and if the directories above are too large to search. */
  readonly path: string | null;
  /** Null: no limit. */
  readonly bytes: number | null;
  readonly files: number | null;
  readonly usedBytes: number;
  readonly usedFiles: number;
  /** The limits of a user that come from the default quota. Absent if there are none. */
  readonly fromDefault?: readonly ('bytes' | 'files')[];
}

/** The limits of each user but root who has no such limit of their own. Null: no limit. */
export interface DefaultQuota {
  readonly bytes: number | null;
  readonly files: number | null;
}

export interface SetQuotaOptions extends CallOptions {
  /** Accept a limit below the usage. */
  readonly force?: boolean | undefined;
}

export interface ReadQuotaOptions extends CallOptions {
  /** If false, mounts are not asked for their last changes first. That suits frequent polls. */
  readonly flush?: boolean | undefined;
}

export interface UsageListOptions extends ReadQuotaOptions {
  /** Only so many entries. Default: all. */
  readonly limit?: number | undefined;
  /** What makes an entry large. Default: `bytes`. */
  readonly sort?: 'bytes' | 'files' | undefined;
}

export interface UsageList {
  /** The largest comes first. */
  readonly entries: readonly QuotaInfo[];
  /** The number of entries without `limit`. */
  readonly count: number;
  /** The directory whose subdirectories are listed. Null for users and groups. */
  readonly total: QuotaInfo | null;
  /** So many mounts did not send their last changes within 3 s. */
  readonly silentClients: number;
}

const OWNER_ID_MAX = 2 ** 32 - 1;

/** @internal */
export function infoOf(status: QuotaStatus): QuotaInfo {
  const { quota, path, usedBytes, usedFiles, hasDefaultBytes, hasDefaultFiles } = status;
  const { kind, id, bytes = null, files = null } = quota!;
  const type = kind === QuotaKind.DIRECTORY ? 'directory' : kind === QuotaKind.USER ? 'user' : 'group';
  const info = { type, id, path: path ?? null, bytes, files, usedBytes, usedFiles } as const;
  const fromDefault = [
    ...(hasDefaultBytes ? ['bytes' as const] : []),
    ...(hasDefaultFiles ? ['files' as const] : []),
  ];
  return fromDefault.length === 0 ? info : { ...info, fromDefault };
}

const defaultOf = (quota: Quota | undefined): DefaultQuota => ({
  bytes: quota?.bytes ?? null,
  files: quota?.files ?? null,
});

/** Whether a limit was set for the target itself. */
export const hasOwnLimit = (quota: QuotaInfo): boolean =>
  (['bytes', 'files'] as const).some((each) => quota[each] !== null && !quota.fromDefault?.includes(each));

function checked(name: string, value: number, max = Number.MAX_SAFE_INTEGER): number {
  if (Number.isInteger(value) && value >= 0 && value <= max) return value;
  throw new FsError('EINVAL', `${name} is ${value}, not a whole number from 0 to ${max}`);
}

const limitOf = (name: string, value: number | null | undefined): Limit | undefined =>
  value === undefined ? undefined : { value: value === null ? undefined : checked(name, value) };

function limitsOf(limits: QuotaLimits): {
  readonly bytes: Limit | undefined;
  readonly files: Limit | undefined;
} {
  const [bytes, files] = [limitOf('bytes', limits.bytes), limitOf('files', limits.files)];
  if (bytes === undefined && files === undefined) {
    throw new FsError('EINVAL', 'name a limit of bytes or of files');
  }
  return { bytes, files };
}

/**
 * The quotas of a cluster. `set` and `remove` need the key of the cluster. Every method throws
 * FsError: EOPNOTSUPP below cluster level 3, and EBUSY while an upgraded cluster counts its files.
 */
export class Quotas {
  readonly #meta: MetaClient;
  readonly #root: Ino | undefined;
  readonly #login: Login | undefined;

  /**
   * The paths of callers begin at `root`. A gateway names the `login` for which it changes quotas.
   *
   * @internal
   */
  constructor(meta: MetaClient, root?: Ino, login?: Login) {
    this.#login = login;
    this.#meta = meta;
    this.#root = root;
  }

  /** Throws EDQUOT if a limit is below the usage, unless `force` is set. */
  async set(
    target: QuotaTarget,
    limits: QuotaLimits,
    { force = false, signal }: SetQuotaOptions = {},
  ): Promise<QuotaInfo> {
    const change = { ...limitsOf(limits), target: await this.#idOf(target, signal), force };
    return infoOf({
      ...(await this.#change(change, signal)),
      path: 'path' in target ? posix.resolve('/', pathText(target.path)) : undefined,
    });
  }

  /**
   * `set` for a quota that a list has shown. Its directory may have no usable path.
   *
   * @internal
   */
  async setById(target: QuotaId, limits: QuotaLimits, options: SetQuotaOptions = {}): Promise<QuotaInfo> {
    const { force = false, signal } = options;
    return infoOf(await this.#change({ ...limitsOf(limits), target, force }, signal));
  }

  #change(change: ChangeQuota, signal: AbortSignal | undefined): Promise<QuotaStatus> {
    return this.#meta.quotas.change({ ...change, onBehalf: this.#login }, signal);
  }

  /**
   * The usage and the limits of the target, also if it has none. For a directory, the quotas above
   * it follow, nearest first. The limits of a user include those of the default quota.
   */
  async get(
    target: QuotaTarget,
    { signal, flush }: ReadQuotaOptions = {},
  ): Promise<[QuotaInfo, ...QuotaInfo[]]> {
    const [own, ...above] = await this.#meta.quotas.applyingTo(
      await this.#idOf(target, signal),
      signal,
      flush,
    );
    return [infoOf(own!), ...above.map(infoOf)];
  }

  /** Directories, then users, then groups. A user with only the default quota is not listed. */
  async list({ signal, flush }: ReadQuotaOptions = {}): Promise<QuotaInfo[]> {
    return (await this.#meta.quotas.list(signal, flush)).map(infoOf);
  }

  /** Throws ENODATA if the target has no quota. */
  async remove(target: QuotaTarget, options: CallOptions = {}): Promise<void> {
    const [quota] = await this.get(target, options);
    if (!hasOwnLimit(quota)) throw new FsError('ENODATA', 'there is no such quota');
    await this.set(target, { bytes: null, files: null }, options);
  }

  /** A client with a path is told no limits. */
  async getDefault({ signal }: CallOptions = {}): Promise<DefaultQuota> {
    return defaultOf(await this.#meta.quotas.defaultQuota(signal));
  }

  /** Throws EDQUOT if a user would exceed a new limit, unless `force` is set. */
  async setDefault(
    limits: QuotaLimits,
    { force = false, signal }: SetQuotaOptions = {},
  ): Promise<DefaultQuota> {
    const change = { ...limitsOf(limits), target: DEFAULT_QUOTA, force };
    const { quota } = await this.#change(change, signal);
    return defaultOf(quota);
  }

  /** Each user that owns something, with the limits that hold. It needs the key of the cluster. */
  usageByUser(options: UsageListOptions = {}): Promise<UsageList> {
    return this.#largest(QuotaKind.USER, 0, options);
  }

  /** The same for groups. */
  usageByGroup(options: UsageListOptions = {}): Promise<UsageList> {
    return this.#largest(QuotaKind.GROUP, 0, options);
  }

  /** Each subdirectory of `path` with all below it, and with its own limits. */
  async usageByDirectory(path: FilePath, options: UsageListOptions = {}): Promise<UsageList> {
    const { id } = await this.#idOf({ path }, options.signal, 'it is not a directory');
    const list = await this.#largest(QuotaKind.DIRECTORY, id, options).catch(failedAt(path, options.signal));
    const top = posix.resolve('/', pathText(path));
    const entries = list.entries.map((entry) => ({ ...entry, path: posix.join(top, entry.path!) }));
    return { ...list, entries, total: list.total && { ...list.total, path: top } };
  }

  async #largest(
    kind: QuotaKind,
    ino: number,
    { limit, sort, signal, flush }: UsageListOptions,
  ): Promise<UsageList> {
    const most = limit === undefined ? Number.POSITIVE_INFINITY : checked('limit', limit);
    const [first, second] =
      sort === 'files' ? (['usedFiles', 'usedBytes'] as const) : (['usedBytes', 'usedFiles'] as const);
    const keep = (all: QuotaInfo[]): QuotaInfo[] =>
      all.sort((a, b) => b[first] - a[first] || b[second] - a[second] || a.id - b.id).slice(0, most);
    let entries: QuotaInfo[] = [];
    let [count, silentClients] = [0, 0];
    let total: QuotaInfo | null = null;
    for await (const page of this.#meta.quotas.usagePages(kind, ino, signal, flush)) {
      entries.push(...page.entries.map(infoOf));
      if (entries.length > 2 * most) entries = keep(entries);
      count += page.entries.length;
      silentClients += page.silentClients;
      if (page.total !== undefined) total = infoOf(page.total);
    }
    return { entries: keep(entries), count, total, silentClients };
  }

  async #idOf(
    target: QuotaTarget,
    signal: AbortSignal | undefined,
    ofFile = 'only a directory can have a quota',
  ): Promise<QuotaId> {
    if (['path', 'uid', 'gid'].filter((field) => field in target).length !== 1) {
      throw new FsError('EINVAL', 'name one of path, uid and gid');
    }
    if ('uid' in target) return { kind: QuotaKind.USER, id: checked('uid', target.uid, OWNER_ID_MAX) };
    if ('gid' in target) return { kind: QuotaKind.GROUP, id: checked('gid', target.gid, OWNER_ID_MAX) };
    const attr = await attrAt(
      { meta: this.#meta, ...(this.#root && { root: this.#root }) },
      target.path,
      true,
      signal,
    );
    if (isDirectory(attr)) return { kind: QuotaKind.DIRECTORY, id: attr.ino };
    throw new FsError('ENOTDIR', ofFile, { path: pathText(target.path) });
  }
}
