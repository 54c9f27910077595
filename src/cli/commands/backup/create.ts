import { type Created, createBackup } from '../../../backup/create.ts';
import { readManifests, timeOf } from '../../../backup/manifests.ts';
import { prune } from '../../../backup/prune.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { attrIn, namesOf, textOfNames } from '../../../client/files/history/past.ts';
import { clientRoot } from '../../../client/files/tree.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import type { TreeClient } from '../../../library/tree-client.ts';
import { CliError } from '../../../text/cli-error.ts';
import { formatBytes, numbered } from '../../../text/output.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { atPath, withFiles } from '../files/session.ts';
import { sumsText } from '../history/restore.ts';
import { jsonOf, prunedText, report, textOf } from './report.ts';
import { onSchedule } from './schedule.ts';
import { type BackupFlags, markerOf, type Place, withPlace } from './session.ts';

interface CreateFlags extends BackupFlags {
  readonly path: string;
  readonly adopt?: boolean;
  /** Seconds. */
  readonly every?: number;
  readonly keep?: number;
}

export async function runCreate(typed: string, flags: CreateFlags): Promise<void> {
  const path = textOfNames(await atPath(flags.path, namesOf(flags.path)));
  const once = (hasBackups = false, onMade?: () => void): Promise<void> =>
    withFiles(flags, ({ client }) =>
      withPlace(typed, flags, async (place) => {
        // Otherwise a disk that was unmounted would begin a new repository on its mount point.
        if (hasBackups) await markerOf(place.store);
        await createAndPrune(place, client, { ...flags, path }, onMade);
      }),
    );
  if (flags.every === undefined) return await once();
  // A restart makes no backup before its time, so it cannot push out the old ones.
  const { backups } = await withPlace(typed, flags, ({ store }) => readManifests(store));
  const last = backups.findLast((each) => each.path === path);
  await onSchedule(new SystemTimers(), flags.every * 1000, last && timeOf(last), once);
}

async function createAndPrune(
  place: Place,
  client: TreeClient,
  flags: CreateFlags,
  onMade: (() => void) | undefined,
): Promise<void> {
  const { backup, sent, silentClients } = await create(place, client, flags);
  onMade?.();
  place.bar.end();
  const made = `made the backup ${textOf(backup)}: ${sumsText(jsonOf(backup))}; sent ${formatBytes(sent.bytes)}`;
  report(flags, { ...jsonOf(backup), sentBlocks: sent.blocks, sentBytes: sent.bytes, silentClients }, [made]);
  if (silentClients.length > 0) warn(printable(`it may lack unsent changes of: ${silentClients.join(', ')}`));
  if (flags.keep === undefined) return;
  const keeping = { newest: flags.keep, sinceMs: Number.POSITIVE_INFINITY, onlyPath: flags.path };
  const pruned = await prune({ ...place, marker: await markerOf(place.store) }, keeping, false);
  if (flags.json !== true) report(flags, undefined, [prunedText(pruned)]);
}

async function create(
  place: Place,
  { meta, blocks }: TreeClient,
  { path, adopt }: CreateFlags,
): Promise<Created> {
  const attr = await atPath(
    path,
    attrIn({ meta, root: clientRoot(meta) }, await namesOf(path), place.signal, true).then((found) => {
      if (found === undefined || !isDirectory(found)) {
        throw new FsError(found === undefined ? 'ENOENT' : 'ENOTDIR');
      }
      return found;
    }),
  );
  const { contentKey = '' } = await meta.topology();
  const { identity = '', epoch = '' } = meta.stamp ?? {};
  if (identity === '') throw new CliError('a backup needs cluster level 2', 'run: ringfs cluster upgrade');
  return await createBackup(
    {
      ...place,
      snapshots: meta.snapshots,
      versions: meta.versions,
      cluster: { identity, contentKey, epoch },
      fetch: (id) => blocks.getStored(id),
      onProgress: ({ files, bytes }, sent) =>
        place.bar.show(0, 0, `${numbered(files, 'file')}, ${formatBytes(bytes)}; sent ${formatBytes(sent)}`),
    },
    { ino: meta.snapshots.numberOf(attr.ino as Ino), path },
    adopt === true,
  );
}
