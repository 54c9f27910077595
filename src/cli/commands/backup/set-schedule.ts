import { statSync } from 'node:fs';
import { hostname } from 'node:os';
import { clientOf } from '../../../admin/discovery/find-servers.ts';
import { withFiles } from '../../../admin/file-session.ts';
import { failuresText } from '../../../admin/health/backup-report.ts';
import { needLevel } from '../../../admin/need-level.ts';
import { recordOf, type StoredBackups, withRecord } from '../../../admin/settings/backup-schedules.ts';
import { processWrap } from '../../../admin/settings/process-wrap.ts';
import { planText } from '../../../admin/settings/schedule-report.ts';
import { BackupError } from '../../../backup/backup-error.ts';
import type { Backup } from '../../../backup/manifests.ts';
import { claim, unclaim } from '../../../backup/marker.ts';
import { namesOf, textOfNames } from '../../../client/files/history/past.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { BACKUP_SCHEDULES_MAX, SCHEDULE_DEFAULTS } from '../../../core/rules/backup-schedules.ts';
import { BACKUP_CHECK_MS_MAX } from '../../../daemon/limits.ts';
import type {
  BackupJobReply,
  BackupPlan,
  BackupSchedule,
  BucketAccess,
} from '../../../gen/ringfs/v1/backup_schedules.ts';
import { callAdmin } from '../../../io/grpc/admin-client.ts';
import { S3Store } from '../../../io/objects/s3-store.ts';
import { bucketOf, isBucketUrl } from '../../../text/bucket-url.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { didOrWould, dryRunJson, numbered, report } from '../../../text/output.ts';
import { printable, warn } from '../../../text/terminal-text.ts';
import { localZone } from '../../../text/time-of-day.ts';
import type { ScheduleFlags } from '../../definitions/backup.ts';
import { atPath } from '../files/paths.ts';
import { checkPlace, planOf } from './create.ts';
import { jsonOf, textOf } from './report.ts';
import { giveToServer, placeNameOf, schedulesOf } from './schedule-store.ts';
import { checkScheduledFolder, hiddenAdvice } from './scheduled-folder.ts';
import { passwordOf, withPlace } from './session.ts';

/** A server ends its check first, so that it can say why. */
const CHECK_TIMEOUT_MS = BACKUP_CHECK_MS_MAX + 15_000;

type Check = { readonly id: string } & Partial<BackupJobReply>;

/** The flags, with those of the earlier schedule for the ones that are left out. */
type Settings = Omit<ScheduleFlags, 'at'> & BackupPlan & { readonly password: string | undefined };

const rotationOf = ({ keepDaily, keepWeekly, keepMonthly, path }: BackupPlan): string =>
  [keepDaily, keepWeekly, keepMonthly, path].join();

async function settingsOf(
  place: string,
  { at, ...flags }: ScheduleFlags,
  before: BackupSchedule | undefined,
): Promise<Settings> {
  const { endpoint, region, storageClass, sse, sseKmsKeyId } = before?.bucket ?? {};
  const ofBucket = Object.entries({ endpoint, region, storageClass, sse, sseKmsKeyId }).filter(
    ([, text]) => text,
  );
  const earlier = before?.plan ?? { ...SCHEDULE_DEFAULTS, zone: localZone(), place };
  const all = { ...earlier, ...Object.fromEntries(ofBucket), ...flags, minute: at ?? earlier.minute };
  if (all.keepDaily + all.keepWeekly + all.keepMonthly === 0) {
    throw usageError('keep at least one day, week or month');
  }
  const path = textOfNames(await atPath(all.path, namesOf(all.path)));
  return { ...all, path, password: passwordOf(flags) ?? (before?.password || undefined) };
}

/** The key of the bucket stays too, unless a profile or the variables name another. */
function useStoredKey(stored: BucketAccess | undefined, { profile }: ScheduleFlags): void {
  if (!stored?.accessKeyId || profile !== undefined || process.env['AWS_ACCESS_KEY_ID']) return;
  process.env['AWS_ACCESS_KEY_ID'] = stored.accessKeyId;
  process.env['AWS_SECRET_ACCESS_KEY'] = stored.secretAccessKey;
  delete process.env['AWS_SESSION_TOKEN'];
}

export async function runSchedule(typed: string, flags: ScheduleFlags): Promise<void> {
  const place = placeNameOf(typed);
  const stored = await schedulesOf(flags).read();
  if (processWrap() === undefined) {
    throw new CliError(
      'scheduled backups need a cluster with a key, which protects their passwords',
      'without one, use: ringfs backup create --every',
    );
  }
  othersThan(place, stored);
  const before = stored.settings?.schedules.find(({ plan }) => plan!.place === place);
  useStoredKey(before?.bucket, flags);
  const settings = await settingsOf(place, flags, before);
  const { path, minute, zone, keepDaily, keepWeekly, keepMonthly, verifyDays, password = '' } = settings;
  const plan = { place, path, minute, zone, keepDaily, keepWeekly, keepMonthly, verifyDays };
  const { removed, isNew } = await preparePlace(settings, before !== undefined);
  const isNewRotation = before === undefined || rotationOf(before.plan!) !== rotationOf(plan);
  if (isNewRotation && removed.length > 0 && flags.dryRun !== true && flags.yes !== true) {
    throw new CliError(
      `nothing was scheduled, because this rotation would delete ${numbered(removed.length, 'backup')}`,
      '--dry-run lists them; keep more days, weeks or months, or add --yes',
    );
  }
  const schedule = { plan, password, bucket: isBucketUrl(place) ? await accessTo(settings) : undefined };
  const hidden = schedule.bucket === undefined ? hiddenAdvice(place) : undefined;
  const checks = flags.dryRun === true ? [] : await checkServers(schedule, flags);
  const able = checks.flatMap(({ id, failure }) => (failure === undefined ? id : []));
  const failures = checks.flatMap(({ failure }) => failure ?? []);
  if (flags.dryRun !== true) {
    if (able.length === 0) {
      const why = `nothing was scheduled, because no server can use ${place}: ${failuresText(failures)}`;
      if (isNew) await withPlace(place, settings, ({ store: objects }) => unclaim(objects));
      const { advice } = (checks.find(isLocal) ?? checks[0])?.failure ?? {};
      throw new CliError(printable(why), hidden ?? (advice || undefined));
    }
    await store(schedule, able[0]!, flags);
  }
  const json = { plan, servers: able, failures, removed: removed.map(jsonOf), ...dryRunJson(flags) };
  report(flags, json, [
    printable(`${didOrWould(flags, 'scheduled', 'schedule')} backups to ${place}: ${planText(plan)}`),
    ...(removed.length > 0 ? [`the next run deletes ${numbered(removed.length, 'backup')}:`] : []),
    ...removed.map((backup) => printable(`  ${textOf(backup)}`)),
    ...(able.length > 0 ? [`${able.join(', ')} can make them; to wait for one, use: ringfs backup run`] : []),
  ]);
  if (flags.dryRun === true && hidden !== undefined) warn(hidden);
  if (failures.length > 0) {
    warn(printable(`some servers cannot take the job over: ${failuresText(failures)}`));
  }
  if (password !== '' && before === undefined) {
    warn('keep the password away from this cluster: without it, nobody can restore');
  }
}

function othersThan(place: string, { settings }: StoredBackups): BackupSchedule[] {
  const others = settings?.schedules.filter(({ plan }) => plan!.place !== place) ?? [];
  if (others.length < BACKUP_SCHEDULES_MAX) return others;
  throw new CliError(
    `a cluster has at most ${BACKUP_SCHEDULES_MAX} schedules of backups`,
    'see: ringfs backup schedules',
  );
}

/** Takes an empty place for this cluster. Returns the backups that the rotation would delete. */
function preparePlace(flags: Settings, isScheduled: boolean): Promise<{ removed: Backup[]; isNew: boolean }> {
  return withFiles(flags, ({ client }) =>
    withPlace(flags.place, flags, async (place) => {
      needLevel(client.meta.stamp, LEVEL.settings, 'scheduled backups need');
      if (place.folder !== undefined) checkScheduledFolder(place.folder);
      const isNew = !(await checkPlace(place, flags));
      if (isNew && isScheduled) {
        throw new BackupError(
          'it has a schedule, but its backups are gone',
          'mount its disk; to begin a new place there, first run: ringfs backup unschedule',
        );
      }
      const { removed, marker } = await planOf(place, client, flags);
      if (flags.dryRun !== true) await claim(place.store, marker, false);
      return { removed, isNew };
    }),
  );
}

/** The cluster gets the key of this command, unless that key expires. */
async function accessTo(flags: Settings): Promise<BucketAccess> {
  const bucket = bucketOf(flags.place, flags);
  const objects = new S3Store(bucket);
  const key = await objects.lastingKey().finally(() => objects.close());
  if (key === undefined) {
    warn('the key of the bucket expires, so each server needs a key or a role of its own');
  }
  const { storageClass = '', sse = '', sseKmsKeyId = '' } = flags;
  const { endpoint, region } = bucket;
  return { endpoint, region, accessKeyId: '', secretAccessKey: '', ...key, storageClass, sse, sseKmsKeyId };
}

const isLocal = ({ host }: Check): boolean => host === hostname();

/** Root first gives a directory to the user of the server on this machine. */
async function checkServers(schedule: BackupSchedule, flags: ScheduleFlags): Promise<Check[]> {
  const members = await clientOf(flags).members();
  const checkAll = (): Promise<Check[]> =>
    Promise.all(
      members.map(async ({ id, address }) => ({
        id,
        ...(await callAdmin(address, 'backupJob', { schedule, beganMs: 0 }, CHECK_TIMEOUT_MS).catch(() => ({
          failure: { server: id, reason: 'it does not answer', advice: 'see: ringfs status' },
        }))),
      })),
    );
  const checks = await checkAll();
  const { place } = schedule.plan!;
  const { uid, gid, failure } = checks.find(isLocal) ?? {};
  if (schedule.bucket !== undefined || failure === undefined || process.getuid?.() !== 0) return checks;
  // Another owner has a meaning, such as the user of a server on another machine.
  if (![0, uid].includes(statSync(place).uid)) return checks;
  giveToServer(place, { uid, gid });
  return await checkAll();
}

/** `server` is asked first. */
async function store(schedule: BackupSchedule, server: string, flags: ScheduleFlags): Promise<void> {
  const { place } = schedule.plan!;
  await schedulesOf(flags).change(async (stored) => {
    const record = recordOf(stored.state, place);
    const isWanted = record.isWanted || record.failures.length > 0;
    return {
      settings: { schedules: [...othersThan(place, stored), schedule] },
      state: withRecord(stored.state, { ...record, madeBy: record.madeBy || server, isWanted }),
    };
  });
}
