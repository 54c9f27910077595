import { type FileFlags, type Hints, type Session, withHints } from '../../admin/file-session.ts';
import { ownerId } from '../../admin/owners.ts';
import { type DefaultQuota, hasOwnLimit, Quotas, type QuotaTarget } from '../../library/quotas.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { didOrWould, report } from '../../text/output.ts';
import type { RemoveFlags, SetFlags, TargetFlags } from '../definitions/quota.ts';
import { keylessMount } from '../keyless.ts';
import { treePathOf } from './files/path-argument.ts';
import { NEEDS_KEY, PATHS } from './files/paths.ts';
import { callersQuotas, type GetQuotas, type TypedTarget, withOwnQuotas } from './own-quota.ts';
import { nameOf, quotaLines } from './quota-table.ts';

const HINTS: Hints = {
  ENOENT: PATHS,
  ENOTDIR: 'name a directory, or use --user or --group',
  EACCES: NEEDS_KEY,
  EDQUOT:
    'choose a higher limit, or remove files first; with --force, nothing can be added until enough is removed',
  ENODATA: 'see: ringfs quota list',
  EBUSY: 'try again in a few minutes',
};

const inTree = async (session: Session, typed: TypedTarget): Promise<QuotaTarget> =>
  'path' in typed ? { path: await treePathOf(session, typed.path) } : typed;

/** Runs `work` with the quotas of the user's cluster, and a target in it. Throws CliError. */
function withTarget(
  flags: FileFlags,
  typed: TypedTarget,
  work: (quotas: Quotas, target: QuotaTarget) => Promise<void>,
): Promise<void> {
  return withHints(flags, HINTS, async (session) => {
    await work(new Quotas(session.client.meta), await inTree(session, typed));
  });
}

function targetOf(path: string | undefined, { user, group }: TargetFlags): TypedTarget {
  if ([path, user, group].filter((each) => each !== undefined).length !== 1) {
    throw usageError('name a directory, or --user, or --group, and only one of them');
  }
  if (path !== undefined) return { path };
  return user === undefined ? { gid: ownerId('group', group!) } : { uid: ownerId('passwd', user) };
}

/** Runs `work` on the default quota. Throws CliError. */
function withDefault(
  path: string | undefined,
  flags: TargetFlags,
  work: (quotas: Quotas) => Promise<void>,
): Promise<void> {
  if ((path ?? flags.user ?? flags.group) !== undefined) {
    throw usageError('--default is for all users, so name no directory, user or group');
  }
  const EDQUOT = 'give such users a quota of their own first, or use --force; see: ringfs usage --by user';
  return withHints(flags, { ...HINTS, EDQUOT }, ({ client }) => work(new Quotas(client.meta)));
}

const isSet = ({ bytes, files }: DefaultQuota): boolean => (bytes ?? files) !== null;

function printDefault(flags: FileFlags, quota: DefaultQuota): void {
  report(flags, { default: quota }, quotaLines([], quota));
}

async function removeDefault(flags: FileFlags, quotas: Quotas): Promise<void> {
  if (!isSet(await quotas.getDefault())) throw new CliError('there is no default quota', HINTS.ENODATA);
  if (flags.dryRun !== true) await quotas.setDefault({ bytes: null, files: null });
  report(
    flags,
    { removed: { default: true } },
    `${didOrWould(flags, 'removed', 'remove')} the default quota`,
  );
}

export async function runSet(path: string | undefined, flags: SetFlags): Promise<void> {
  const typed = flags.default === true ? undefined : targetOf(path, flags);
  const [bytes, files] = [flags.bytes, flags.files].map((limit) => (limit === 'none' ? null : limit));
  if (bytes === undefined && files === undefined) throw usageError('name a limit with --bytes or --files');
  if (typed === undefined) {
    return await withDefault(path, flags, async (quotas) =>
      printDefault(flags, await quotas.setDefault({ bytes, files }, { force: flags.force })),
    );
  }
  await withTarget(flags, typed, async (quotas, target) => {
    const quota = await quotas.set(target, { bytes, files }, { force: flags.force });
    report(flags, { quota }, quotaLines([quota]));
  });
}

export async function runGet(path: string | undefined, flags: TargetFlags): Promise<void> {
  if (flags.default === true) {
    return await withDefault(path, flags, async (quotas) => printDefault(flags, await quotas.getDefault()));
  }
  const typed = (path ?? flags.user ?? flags.group) === undefined ? undefined : targetOf(path, flags);
  const show = async (get: GetQuotas): Promise<void> => {
    const all = await (typed === undefined ? callersQuotas(get) : get(typed));
    report(flags, { quota: all[0], above: all.slice(1) }, quotaLines(all));
  };
  const mount = await keylessMount(flags, path);
  if (mount !== undefined) return await withOwnQuotas(mount, show);
  await withHints(flags, HINTS, (session) =>
    show(async (each) => await new Quotas(session.client.meta).get(await inTree(session, each))),
  );
}

export async function runList(flags: FileFlags): Promise<void> {
  await withHints(flags, HINTS, async ({ client }) => {
    const all = new Quotas(client.meta);
    const [quotas, fallback] = await Promise.all([all.list(), all.getDefault()]);
    const shown = isSet(fallback) ? fallback : undefined;
    const isEmpty = quotas.length === 0 && shown === undefined;
    report(flags, { quotas, default: shown }, isEmpty ? 'there are no quotas' : quotaLines(quotas, shown));
  });
}

export async function runRemove(path: string | undefined, flags: RemoveFlags): Promise<void> {
  if (flags.default === true) return await withDefault(path, flags, (quotas) => removeDefault(flags, quotas));
  await withTarget(flags, targetOf(path, flags), async (quotas, target) => {
    if (flags.dryRun !== true) {
      await quotas.remove(target);
      return report(flags, { removed: target }, 'removed the quota');
    }
    const [quota] = await quotas.get(target);
    if (!hasOwnLimit(quota)) {
      throw new CliError(`${nameOf(quota)} has no quota`, HINTS.ENODATA);
    }
    report(flags, { removed: target }, `would remove the quota of ${nameOf(quota)}`);
  });
}
