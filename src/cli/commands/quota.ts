import { spawnSync } from 'node:child_process';
import { type QuotaInfo, Quotas, type QuotaTarget } from '../../library/quotas.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { formatBytes, printJson, table } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import { type Hints, NEEDS_KEY, PATHS, report, withHints } from './files/hints.ts';
import { preferringTree } from './files/path-argument.ts';
import type { FileFlags } from './files/session.ts';

interface TargetFlags extends FileFlags {
  readonly user?: string;
  readonly group?: string;
}

interface SetFlags extends TargetFlags {
  readonly bytes?: number | 'none';
  readonly files?: number | 'none';
  readonly force?: boolean;
}

type TypedTarget = { readonly path: string } | { readonly uid: number } | { readonly gid: number };

const HINTS: Hints = {
  ENOENT: PATHS,
  ENOTDIR: 'name a directory, or use --user or --group',
  EACCES: NEEDS_KEY,
  EDQUOT:
    'choose a higher limit, or remove files first; with --force, nothing can be added until enough is removed',
  ENODATA: 'see: ringfs quota list',
  EBUSY: 'try again in a few minutes',
};

/** Runs `work` with the quotas of the user's cluster, and a target in it. Throws CliError. */
function withTarget(
  flags: FileFlags,
  typed: TypedTarget,
  work: (quotas: Quotas, target: QuotaTarget) => Promise<void>,
): Promise<void> {
  return withHints(flags, HINTS, async (session) => {
    const target = 'path' in typed ? { path: await preferringTree(session, typed.path) } : typed;
    await work(new Quotas(session.client.meta), target);
  });
}

/** getent(1) also knows the names of a directory service. */
function ownerId(database: 'passwd' | 'group', text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  const { status, stdout } = spawnSync('getent', [database, '--', text], { encoding: 'utf8' });
  const id = status === 0 ? stdout.split(':')[2] : undefined;
  if (id !== undefined) return Number(id);
  const kind = database === 'passwd' ? 'user' : 'group';
  throw new CliError(`this machine knows no ${kind} '${printable(text)}'`, `write the number of the ${kind}`);
}

function targetOf(path: string | undefined, { user, group }: TargetFlags): TypedTarget {
  if ([path, user, group].filter((each) => each !== undefined).length !== 1) {
    throw usageError('name a directory, or --user, or --group, and only one of them');
  }
  if (path !== undefined) return { path };
  return user === undefined ? { gid: ownerId('group', group!) } : { uid: ownerId('passwd', user) };
}

const nameOf = ({ type, id, path }: QuotaInfo): string => (path === null ? `${type} ${id}` : printable(path));

/** It shows 100 % only if nothing is left. */
const share = (used: number, limit: number | null): string =>
  limit === null ? '' : `${limit === 0 ? 100 : Math.floor((100 * used) / limit)} %`;

function print(quotas: readonly QuotaInfo[]): void {
  const rows = quotas.map((quota) => {
    const { bytes, files, usedBytes, usedFiles } = quota;
    const ofBytes = [
      formatBytes(usedBytes),
      bytes === null ? 'none' : formatBytes(bytes),
      share(usedBytes, bytes),
    ];
    return [nameOf(quota), ...ofBytes, usedFiles, files ?? 'none', share(usedFiles, files)];
  });
  process.stdout.write(`${table(['quota', 'bytes', 'limit', 'used', 'files', 'limit', 'used'], rows)}\n`);
}

export async function runSet(path: string | undefined, flags: SetFlags): Promise<void> {
  const typed = targetOf(path, flags);
  const [bytes, files] = [flags.bytes, flags.files].map((limit) => (limit === 'none' ? null : limit));
  if (bytes === undefined && files === undefined) throw usageError('name a limit with --bytes or --files');
  await withTarget(flags, typed, async (quotas, target) => {
    const quota = await quotas.set(target, { bytes, files }, { force: flags.force });
    if (flags.json === true) printJson({ quota });
    else print([quota]);
  });
}

export async function runGet(path: string | undefined, flags: TargetFlags): Promise<void> {
  await withTarget(flags, targetOf(path, flags), async (quotas, target) => {
    const [quota, ...above] = await quotas.get(target);
    if (flags.json === true) printJson({ quota, above });
    else print([quota, ...above]);
  });
}

export async function runList(flags: FileFlags): Promise<void> {
  await withHints(flags, HINTS, async ({ client }) => {
    const quotas = await new Quotas(client.meta).list();
    if (flags.json === true) printJson({ quotas });
    else if (quotas.length === 0) process.stdout.write('there are no quotas\n');
    else print(quotas);
  });
}

export async function runRemove(path: string | undefined, flags: TargetFlags): Promise<void> {
  await withTarget(flags, targetOf(path, flags), async (quotas, target) => {
    if (flags.dryRun !== true) {
      await quotas.remove(target);
      return report(flags, { removed: target }, 'removed the quota');
    }
    const [quota] = await quotas.get(target);
    if ((quota.bytes ?? quota.files) === null) {
      throw new CliError(`${nameOf(quota)} has no quota`, HINTS.ENODATA);
    }
    report(flags, { removed: target }, `would remove the quota of ${nameOf(quota)}`);
  });
}
