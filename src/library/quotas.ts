import { posix } from 'node:path';
import { FsError } from '../base/errno.ts';
import { isDirectory } from '../base/posix.ts';
import type { CallOptions } from '../client/files/call-options.ts';
import { attrAt } from '../client/files/resolve.ts';
import { type FilePath, pathText } from '../client/files/tree-path.ts';
import type { MetaClient } from '../client/meta/meta-client.ts';
import { type Limit, type QuotaId, QuotaKind, type QuotaStatus } from '../gen/ringfs/v1/usage.ts';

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
}

const OWNER_ID_MAX = 2 ** 32 - 1;

function infoOf({ quota, path, usedBytes, usedFiles }: QuotaStatus): QuotaInfo {
  const { kind, id, bytes = null, files = null } = quota!;
  const type = kind === QuotaKind.DIRECTORY ? 'directory' : kind === QuotaKind.USER ? 'user' : 'group';
  return { type, id, path: path ?? null, bytes, files, usedBytes, usedFiles };
}

function checked(name: string, value: number, max = Number.MAX_SAFE_INTEGER): number {
  if (Number.isInteger(value) && value >= 0 && value <= max) return value;
  throw new FsError('EINVAL', `${name} is ${value}, not a whole number from 0 to ${max}`);
}

const limitOf = (name: string, value: number | null | undefined): Limit | undefined =>
  value === undefined ? undefined : { value: value === null ? undefined : checked(name, value) };

/**
 * The quotas of a cluster. `set` and `remove` need the key of the cluster. Every method throws
 * FsError: EOPNOTSUPP below cluster level 3, and EBUSY while an upgraded cluster counts its files.
 */
export class Quotas {
  readonly #meta: MetaClient;

  /** @internal */
  constructor(meta: MetaClient) {
    this.#meta = meta;
  }

  /** Throws EDQUOT if a limit is below the usage, unless `force` is set. */
  async set(
    target: QuotaTarget,
    limits: QuotaLimits,
    { force = false, signal }: CallOptions & { readonly force?: boolean | undefined } = {},
  ): Promise<QuotaInfo> {
    const [bytes, files] = [limitOf('bytes', limits.bytes), limitOf('files', limits.files)];
    if (bytes === undefined && files === undefined) {
      throw new FsError('EINVAL', 'name a limit of bytes or of files');
    }
    const change = { target: await this.#idOf(target, signal), bytes, files, force };
    const status = await this.#meta.quotas.change(change, signal);
    return infoOf({
      ...status,
      path: 'path' in target ? posix.resolve('/', pathText(target.path)) : undefined,
    });
  }

  /**
   * The usage and the limits of the target, also if it has none. For a directory, the quotas above
   * it follow, nearest first.
   */
  async get(target: QuotaTarget, { signal }: CallOptions = {}): Promise<[QuotaInfo, ...QuotaInfo[]]> {
    const [own, ...above] = await this.#meta.quotas.applyingTo(await this.#idOf(target, signal), signal);
    return [infoOf(own!), ...above.map(infoOf)];
  }

  /** Directories, then users, then groups. */
  async list({ signal }: CallOptions = {}): Promise<QuotaInfo[]> {
    return (await this.#meta.quotas.list(signal)).map(infoOf);
  }

  /** Throws ENODATA if the target has no quota. */
  async remove(target: QuotaTarget, options: CallOptions = {}): Promise<void> {
    const [{ bytes, files }] = await this.get(target, options);
    if (bytes === null && files === null) throw new FsError('ENODATA', 'there is no such quota');
    await this.set(target, { bytes: null, files: null }, options);
  }

  async #idOf(target: QuotaTarget, signal: AbortSignal | undefined): Promise<QuotaId> {
    if (['path', 'uid', 'gid'].filter((field) => field in target).length !== 1) {
      throw new FsError('EINVAL', 'name one of path, uid and gid');
    }
    if ('uid' in target) return { kind: QuotaKind.USER, id: checked('uid', target.uid, OWNER_ID_MAX) };
    if ('gid' in target) return { kind: QuotaKind.GROUP, id: checked('gid', target.gid, OWNER_ID_MAX) };
    const attr = await attrAt({ meta: this.#meta }, target.path, true, signal);
    if (isDirectory(attr)) return { kind: QuotaKind.DIRECTORY, id: attr.ino };
    throw new FsError('ENOTDIR', 'only a directory can have a quota', { path: pathText(target.path) });
  }
}
