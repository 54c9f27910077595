import { createInterface } from 'node:readline';
import { erase } from '../../admin/erase.ts';
import { type PurgeInfo, purge } from '../../library/purge.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { formatBytes, numbered, printJson } from '../../text/output.ts';
import { printable } from '../../text/terminal-text.ts';
import { findServers } from '../find-servers.ts';
import { NEEDS_KEY, withHints } from './files/hints.ts';
import { treePathOf } from './files/path-argument.ts';
import type { FileFlags } from './files/session.ts';

interface PurgeFlags extends FileFlags {
  readonly wait?: boolean;
  readonly yes?: boolean;
  readonly lenient?: boolean;
  readonly dryRun?: boolean;
}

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

export async function runPurge(path: string, flags: PurgeFlags): Promise<void> {
  const dryRun = flags.dryRun === true;
  const say = (lines: readonly string[]): void => {
    if (flags.json !== true) process.stdout.write(lines.map((line) => `${printable(line)}\n`).join(''));
  };
  let purged: PurgeInfo | undefined;
  await withHints(flags, HINTS, async (session) => {
    const confirm = async (plan: PurgeInfo): Promise<boolean> => {
      say(planLines(plan, flags));
      return !dryRun && (flags.yes === true || (await isConfirmed(flags)));
    };
    purged = await purge(session.client.meta.snapshots, await treePathOf(session, path), {
      confirm,
      lenient: flags.lenient,
    });
  });
  if (purged === undefined || !(purged.done || dryRun)) throw new CliError('nothing was purged');
  if (purged.done) say([`purged ${purged.path}${flags.wait === true ? '; erasing...' : ''}`]);
  const erasure = purged.done && flags.wait === true ? await erase(findServers(flags)) : undefined;
  const remains = [...purged.remains, ...(erasure?.remains ?? [])];
  if (flags.json === true) printJson({ ...purged, erased: erasure?.erased ?? [], remains });
  if (dryRun) return say(['dry run: nothing was purged']);
  const disks =
    erasure === undefined
      ? 'Its bytes may still be in the files of the servers. To erase them, run: ringfs gc --erase'
      : `erased the deleted data in the files of ${erasure.erased.join(', ') || 'no server'}`;
  say([disks, OUT_OF_REACH, ...remains.map((what) => `remains: ${what}`)]);
  if (remains.length > 0) throw new CliError('a part may remain', 'see to that, and run the command again');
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
  if (json === true || !process.stdin.isTTY || !process.stdout.isTTY) {
    throw usageError('a purge cannot be undone; to do it, add --yes');
  }
  process.stdout.write('This cannot be undone. To go on, type yes: ');
  for await (const line of createInterface({ input: process.stdin })) {
    process.stdin.pause();
    return line.trim() === 'yes';
  }
  return false;
}
