import { type ClusterFlags, clientOf } from '../../../admin/discovery/find-servers.ts';
import { withFiles } from '../../../admin/file-session.ts';
import { mirrorLines, mirrorReport } from '../../../admin/health/mirror-report.ts';
import { fetchSettings } from '../../../admin/restore/cluster-settings.ts';
import { succeededEpochs } from '../../../admin/restore/take-over.ts';
import { PlaceBusy } from '../../../backup/backup-error.ts';
import { type CreateComponents, createBackup, originOf } from '../../../backup/create.ts';
import { type Backup, readManifests, timeOf } from '../../../backup/manifests.ts';
import { checkClaim, checkOwner, type Marker, readMarker } from '../../../backup/marker.ts';
import { type Pruned, prune } from '../../../backup/prune.ts';
import { Retention } from '../../../backup/retention.ts';
import { asFsError, FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { isDirectory } from '../../../base/posix.ts';
import { attrIn, namesOf, textOfNames } from '../../../client/files/history/past.ts';
import { clientRoot } from '../../../client/files/tree.ts';
import { identityOfClient } from '../../../core/access/person.ts';
import { reportToParent } from '../../../daemon/local-cluster/ringfs-child.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import type { TreeClient } from '../../../library/tree-client.ts';
import { CliError } from '../../../text/cli-error.ts';
import { formatBytes, numbered, printJson, printLines, report } from '../../../text/output.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import type { CreateFlags } from '../../definitions/backup.ts';
import { atPath } from '../files/paths.ts';
import { sumsText } from '../history/restore.ts';
import { type KeepFlags, keepingOf } from './keeping.ts';
import { jsonOf, noBaseText, OMITTED, pathsText, prunedLines, textOf } from './report.ts';
import { checkBarePeriod, onSchedule } from './schedule.ts';
import { markerOf, type Place, refuseMachine, withPlace } from './session.ts';
import { checkDisk, rememberDisk } from './unmounted-disk.ts';

type PlanFlags = KeepFlags & ClusterFlags & Pick<CreateFlags, 'path' | 'existing' | 'adopt' | 'allowStale'>;

export async function runCreate(typed: string, flags: CreateFlags, everyLacksUnit: boolean): Promise<void> {
  const path = textOfNames(await atPath(flags.path, namesOf(flags.path)));
  const once = (hasBackups = false, onMade?: () => void): Promise<void> =>
    withFiles(flags, ({ client }) =>
      withPlace(typed, flags, async (place) => {
        refuseMachine(client);
        if (!(await checkPlace(place, hasBackups ? { ...flags, existing: true } : flags))) {
          warn(
            `${printable(typed)} has no backups, so this is the first one of a new place\n  if it should have some, check the path and its disk; --existing makes this an error`,
          );
        }
        await (flags.dryRun === true ? showPlan : createAndPrune)(place, client, { ...flags, path }, onMade);
      }),
    );
  if (flags.every === undefined) return await once();
  // A restart makes no backup before its time, so it cannot push out the old ones.
  const { backups } = await withPlace(typed, flags, ({ store }) => readManifests(store));
  const timesMs = backups.filter((each) => each.path === path).map(timeOf);
  if (everyLacksUnit && flags.keep !== undefined) checkBarePeriod(flags.every, timesMs);
  await onSchedule(new SystemTimers(), flags.every * 1000, timesMs.at(-1), once);
}

/**
 * Returns whether the place has a marker. A disk that is not mounted looks like an empty place.
 * Throws BackupError.
 */
export async function checkPlace({ store, folder }: Place, { existing, force }: PlanFlags): Promise<boolean> {
  const marker = await (existing === true ? markerOf : readMarker)(store);
  if (folder !== undefined && force !== true) checkDisk(folder);
  for (const warning of (await store.warnings?.()) ?? []) warn(warning);
  return marker !== undefined;
}

/** Undefined unless the cluster is a standby. Throws CliError if it may be far behind. */
async function sourceTimeOf({ meta, rights }: TreeClient, allowStale = false): Promise<number | undefined> {
  // Only an administrator may ask, and only from the cluster level of mirrors on.
  const state =
    rights !== undefined
      ? undefined
      : await meta.mirror.read().catch((error: unknown) => {
          if (error instanceof FsError && ['EOPNOTSUPP', 'EACCES', 'EPERM'].includes(error.code)) {
            return undefined;
          }
          throw error;
        });
  if (state === undefined) {
    if (!meta.isReadOnly || allowStale) return undefined;
    throw new CliError(
      'no backup was made: the cluster may be a standby, and this key cannot see how far behind it is',
      'use the key of the cluster; to save whatever the standby shows, add --allow-stale',
    );
  }
  const mirror = mirrorReport(state);
  if (mirror.source === null) return undefined;
  if (mirror.source.late && !allowStale) {
    throw new CliError(
      printable(`no backup was made, because it would not be current (${mirrorLines(mirror)[0]})`),
      'see that ringfs mirror runs; to save the old state, add --allow-stale',
    );
  }
  return state.row?.source?.timeMs || undefined;
}

/** Makes the checks of a backup, and tells what its prune would delete. Writes nothing. */
export async function planOf(
  place: Place,
  client: TreeClient,
  flags: PlanFlags,
): Promise<{ readonly removed: Backup[]; readonly marker: Marker }> {
  const keeping = keepingOf(flags) ?? { newest: Number.POSITIVE_INFINITY };
  const [components, directory, adopts] = await prepare(place, client, flags);
  await checkClaim(place.store, components.cluster, adopts);
  const { backups } = await readManifests(place.store);
  const origin = await originOf(components, directory);
  if (!adopts) checkOwner(backups, origin, components.succeeds);
  const retention = new Retention({ ...keeping, onlyPath: flags.path, onlyOrigin: origin }, Date.now());
  return { removed: retention.removedAfter(backups, origin), marker: components.cluster };
}

async function showPlan(place: Place, client: TreeClient, flags: CreateFlags): Promise<void> {
  const { path } = flags;
  const { removed } = await planOf(place, client, flags);
  report(flags, { path, removed: removed.map(jsonOf), dryRun: true }, [
    ...removed.map((backup) => `  ${textOf(backup)}`),
    `would make a backup of ${path}, and delete ${numbered(removed.length, 'backup')}`,
  ]);
}

async function createAndPrune(
  place: Place,
  client: TreeClient,
  flags: CreateFlags,
  onMade: (() => void) | undefined,
): Promise<void> {
  // `checkPlace` has said so.
  const isNewPlace = (await readMarker(place.store)) === undefined;
  const { backup, noBase, omittedPaths, sent, silentClients } = await createBackup(
    ...(await prepare(place, client, flags)),
  );
  onMade?.();
  place.bar.end();
  if (flags.scheduled === true) reportToParent({ ready: {} });
  else if (place.folder !== undefined) rememberDisk(place.folder);
  const made = `made the backup ${textOf(backup)}: ${sumsText(jsonOf(backup))}; sent ${formatBytes(sent.bytes)}`;
  if (flags.json !== true) printLines([made]);
  if (noBase !== undefined && !isNewPlace) warn(noBaseText(noBase));
  if (silentClients.length > 0) warn(printable(`it may lack unsent changes of: ${silentClients.join(', ')}`));
  if (backup.omittedFiles > 0) warn(pathsText(OMITTED, { count: backup.omittedFiles, paths: omittedPaths }));
  else await tellCluster(client, backup, place.signal);
  let pruned: Pruned | undefined;
  try {
    const kept = keepingOf(flags);
    if (kept !== undefined) {
      const keeping = { ...kept, onlyPath: flags.path, onlyOrigin: backup };
      place.scratch.clear();
      pruned = await prune({ ...place, marker: await markerOf(place.store) }, keeping, false);
    }
  } catch (error) {
    // The lock may be that of a server that has died in its backup.
    if (flags.scheduled !== true || !(error instanceof PlaceBusy)) throw error;
    warn(printable(`the next run will delete the old backups, because ${error.message}`));
  } finally {
    // The backup is reported even if its prune fails.
    const json = {
      ...jsonOf(backup),
      sentBlocks: sent.blocks,
      sentBytes: sent.bytes,
      noBase: noBase ?? null,
      silentClients,
    };
    if (flags.json === true) printJson({ ...json, omittedPaths, removed: pruned?.removed.map(jsonOf) ?? [] });
    else if (pruned !== undefined) printLines(prunedLines(pruned));
  }
  // A schedule goes on, to protect the other files.
  if (backup.omittedFiles === 0 || flags.every !== undefined) return;
  throw new CliError(
    `the backup lacks ${numbered(backup.omittedFiles, 'file')}, and has all others`,
    client.rights && identityOfClient(client.rights)
      ? 'this key may not read everything; choose a directory with --path, or see: ringfs fsck'
      : 'see: ringfs fsck',
  );
}

/** The backup is good even if this fails. */
export async function tellCluster({ meta }: TreeClient, backup: Backup, signal: AbortSignal): Promise<void> {
  const { path, sums: { files = 0, bytes = 0, holeBytes = 0 } = {} } = backup;
  const noted = { path, timeMs: timeOf(backup), files, bytes: bytes - holeBytes };
  await meta.versions.noteBackup(noted, signal).catch((error) => {
    warn(printable(`ringfs status may not show this backup: ${asFsError(error).message}`));
  });
}

const seesOnlyPart = ({ rights }: TreeClient): boolean =>
  rights !== undefined && (rights.subtree !== undefined || identityOfClient(rights) !== undefined);

/** What only the key of the cluster adds to a backup. Throws CliError. */
async function ofAdministrator(
  flags: PlanFlags,
): Promise<Pick<CreateComponents, 'succeeds' | 'readSettings'>> {
  const cluster = clientOf(flags);
  const leader = await cluster.leaderStatus();
  const readSettings = flags.path === '/' ? () => fetchSettings(cluster, leader) : undefined;
  return { succeeds: succeededEpochs(leader), readSettings };
}

async function prepare(
  place: Place,
  client: TreeClient,
  flags: PlanFlags,
): Promise<Parameters<typeof createBackup>> {
  const { path, adopt, allowStale } = flags;
  const { meta, blocks } = client;
  const attr = await atPath(
    path,
    attrIn({ meta, root: clientRoot(meta) }, await namesOf(path), place.signal, true).then((found) => {
      if (found === undefined || !isDirectory(found)) {
        throw new FsError(found === undefined ? 'ENOENT' : 'ENOTDIR');
      }
      return found;
    }),
  );
  const { contentKey = '', members } = await meta.topology();
  const { identity = '', epoch = '' } = meta.stamp ?? {};
  if (identity === '') throw new CliError('a backup needs cluster level 2', 'run: ringfs cluster upgrade');
  return [
    {
      ...place,
      snapshots: meta.snapshots,
      versions: meta.versions,
      cluster: { identity, contentKey, epoch },
      addresses: members.flatMap(({ address }) => address || []),
      sourceTimeMs: await sourceTimeOf(client, allowStale),
      ...(client.rights === undefined && (await ofAdministrator(flags))),
      fetch: (id) => blocks.getStored(id),
      blocks,
      trims: path !== '/' || seesOnlyPart(client),
      onProgress: ({ files, bytes }, sent) =>
        place.bar.show(
          0,
          0,
          () => `${numbered(files, 'file')}, ${formatBytes(bytes)}; sent ${formatBytes(sent)}`,
        ),
    },
    { ino: meta.snapshots.numberOf(attr.ino as Ino), path, subtree: client.rights?.subtree?.path ?? '' },
    adopt === true,
  ];
}
