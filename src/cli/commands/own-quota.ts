import type { KeylessMount } from '../../../mount/keyless/keyless-mount.ts';
import { ringfsMountOf } from '../../../mount/local-mounts.ts';
import { messageOf } from '../../admin/file-session.ts';
import { FsError, unless } from '../../base/errno.ts';
import { failedAt } from '../../client/files/failed-at.ts';
import { treePath } from '../../client/files/tree-path.ts';
import { QuotaKind, type QuotaList } from '../../gen/ringfs/v1/usage.ts';
import { infoOf, type QuotaInfo } from '../../library/quotas.ts';
import { CliError } from '../../text/cli-error.ts';
import { OWN_RIGHTS, treePathThrough } from '../keyless.ts';

export type TypedTarget = { readonly path: string } | { readonly uid: number } | { readonly gid: number };

/** As `Quotas.get`. Throws FsError, and CliError for a path on another mount. */
export type GetQuotas = (target: TypedTarget) => Promise<QuotaInfo[]>;

/** The caller's quota, and then the limits of her group and of the current directory. */
export async function callersQuotas(get: GetQuotas): Promise<QuotaInfo[]> {
  const ifShown = (target: TypedTarget): Promise<QuotaInfo[] | undefined> =>
    get(target).catch((error: unknown) => (error instanceof CliError ? undefined : unless('EACCES')(error)));
  const user = { uid: process.geteuid?.() ?? 0 };
  const here = ringfsMountOf(process.cwd()) === undefined ? undefined : await ifShown({ path: '.' });
  const own = await ifShown(user);
  // A key with a path shows no users and groups.
  if (own === undefined) return here ?? (await get(user));
  const others = [...((await ifShown({ gid: process.getegid?.() ?? 0 })) ?? []), ...(here ?? [])];
  return [...own, ...others.filter(({ bytes, files }) => (bytes ?? files) !== null)];
}

/** Runs `work` for a user without a key, and closes the mount. Throws CliError. */
export async function withOwnQuotas(
  mount: KeylessMount,
  work: (get: GetQuotas) => Promise<void>,
): Promise<void> {
  try {
    await work(async (target) => (await ask(mount, target)).quotas.map(infoOf));
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    const own = `${OWN_RIGHTS}; for your own quotas, run in your directory: ringfs quota get`;
    throw new CliError(messageOf(error), error.code === 'EACCES' ? own : undefined);
  } finally {
    mount.close();
  }
}

async function ask(mount: KeylessMount, target: TypedTarget): Promise<QuotaList> {
  if ('path' in target) {
    // The slash follows a symbolic link.
    const { names } = treePath(await treePathThrough(mount, target.path.replace(/(?<=[^/])$/, '/')));
    const value = { kind: QuotaKind.DIRECTORY, id: 0 };
    return (await mount.ask(names, { $case: 'quota', value }).catch(failedAt(target.path))).answer;
  }
  const value =
    'uid' in target ? { kind: QuotaKind.USER, id: target.uid } : { kind: QuotaKind.GROUP, id: target.gid };
  if (value.id >= 2 ** 32) throw new FsError('EINVAL', `${value.id} is not a number of a user or group`);
  return await mount.askMount({ $case: 'quota', value });
}
