import { findServers } from '../../admin/discovery/find-servers.ts';
import { erase } from '../../admin/erase.ts';
import { type Hints, messageOf, withHints } from '../../admin/file-session.ts';
import { FsError } from '../../base/errno.ts';
import { type AskPurge, askingAs, type PurgeInfo, purge, purgeOwn } from '../../library/purge.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { typesYes } from '../../text/confirm.ts';
import { formatBytes, numbered, printJson, printLines } from '../../text/output.ts';
import { hasTerminal } from '../../text/terminal-text.ts';
import type { PurgeFlags } from '../definitions/history.ts';
import { keylessMount, treePathThrough } from '../keyless.ts';
import { treePathOf } from './files/path-argument.ts';
import { NEEDS_KEY } from './files/paths.ts';

type Confirm = (plan: PurgeInfo) => Promise<boolean>;

const ERASE = 'to take data that is no longer kept off the disks, run: ringfs gc --erase';
const HINTS = {
  EBUSY: `delete or replace it first; ${ERASE}`,
  EISDIR: 'delete it first, or move it aside, or name a file in it',
  ENOENT: `paths begin at the root of the RingFS tree, and follow no links; ${ERASE}`,
  E2BIG: 'purge its parts one by one',
  EACCES: NEEDS_KEY,
};

const OUT_OF_REACH =
  'A purge does not reach: the names, copies in other files, caches of mounts and gateways, synced ' +
  'folders, dumps, backups, removed servers, and the free space of disks.';

const ONLY_OWN = 'Only versions that belong to you were purged, and none that a snapshot has.';

const OWN_HINTS: Hints = {
  ENOENT: 'delete or replace the file first; only an administrator can purge the files of other users',
  E2BIG: HINTS.E2BIG,
  EOPNOTSUPP: 'an administrator can run this command with a key',
};

export async function runPurge(path: string, flags: PurgeFlags): Promise<void> {
  const dryRun = flags.dryRun === true;
  const say = (lines: readonly string[]): void => {
    if (flags.json !== true) printLines(lines);
  };
  const { purged, isOwn } = await purgeWith(path, flags, async (plan) => {
    say(planLines(plan, flags));
    return !dryRun && (flags.yes === true || (await isConfirmed(flags)));
  });
  if (!(purged.done || dryRun)) throw new CliError('nothing was purged');
  if (purged.done) say([`purged ${purged.path}${flags.wait === true ? '; erasing...' : ''}`]);
  const erasure = purged.done && flags.wait === true ? await erase(findServers(flags)) : undefined;
  const remains = [...purged.remains, ...(erasure?.remains ?? [])];
  if (flags.json === true) printJson({ ...purged, erased: erasure?.erased ?? [], remains });
  if (dryRun) return say(['dry run: nothing was purged']);
  const disks =
    erasure === undefined
      ? `Its bytes may still be in the files of the servers. To erase them, ${isOwn ? 'an administrator runs' : 'run'}: ringfs gc --erase`
      : `erased the deleted data in the files of ${erasure.erased.join(', ') || 'no server'}`;
  say([disks, ...(isOwn ? [ONLY_OWN] : []), OUT_OF_REACH, ...remains.map((what) => `remains: ${what}`)]);
  if (remains.length > 0) throw new CliError('a part may remain', 'see to that, and run the command again');
}

interface Purged {
  readonly purged: PurgeInfo;
  /** It has taken only the files of the user. */
  readonly isOwn: boolean;
}

/** Purges through a mount, with a person's key, or as an administrator. Throws CliError. */
async function purgeWith(typed: string, flags: PurgeFlags, confirm: Confirm): Promise<Purged> {
  const mount = await keylessMount(flags, typed);
  if (mount !== undefined) {
    const ask: AskPurge = async ({ names, ...value }, signal) => {
      if (mount.entry.flags.includes('ro')) throw new FsError('EROFS', 'the mount is read-only');
      return (await mount.ask(names, { $case: 'purge', value }, signal)).answer;
    };
    try {
      return await asOwner(ask, await treePathThrough(mount, typed), flags, confirm);
    } finally {
      mount.close();
    }
  }
  return await withHints(flags, HINTS, async (session) => {
    const { meta } = session.client;
    const [path, person] = [await treePathOf(session, typed), session.client.identityOf(session.owner)];
    return person === undefined
      ? { purged: await purge(meta.snapshots, path, { confirm, lenient: flags.lenient }), isOwn: false }
      : await asOwner(askingAs(meta.snapshots, person.uid), path, flags, confirm);
  });
}

async function asOwner(ask: AskPurge, path: string, flags: PurgeFlags, confirm: Confirm): Promise<Purged> {
  if (flags.wait === true) {
    throw new CliError('only an administrator can erase the disks of the servers', 'leave out --wait');
  }
  try {
    return { purged: await purgeOwn(ask, path, { confirm }), isOwn: true };
  } catch (error) {
    if (!(error instanceof FsError)) throw error;
    throw new CliError(messageOf(error), OWN_HINTS[error.code]);
  }
}

function planLines(plan: PurgeInfo, { wait }: PurgeFlags): string[] {
  const { path, files, versions, bytes, snapshots, exists, remains, otherPaths = [] } = plan;
  return [
    `to forget of ${path}: ${numbered(versions, 'version')} of ${numbered(files, 'file')}, ${formatBytes(bytes)}`,
    ...otherPaths.map(
      (other) => `this also takes their versions ${other.endsWith('/') ? 'below' : 'at'} ${other}`,
    ),
    ...(snapshots.length > 0 ? [`these snapshots get gaps: ${snapshots.join(', ')}`] : []),
    ...(exists ? ['the file that has this path now stays as it is'] : []),
    ...remains.map((what) => `will remain: ${what}`),
    ...(wait === true ? ['the grace period of all deleted data ends; older dumps lose these files'] : []),
  ];
}

async function isConfirmed({ json }: PurgeFlags): Promise<boolean> {
  if (json === true || !hasTerminal()) {
    throw usageError('a purge cannot be undone; to do it, add --yes');
  }
  return await typesYes('This cannot be undone.');
}
