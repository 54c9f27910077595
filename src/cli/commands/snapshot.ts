import { posix } from 'node:path';
import { clientOf } from '../../admin/discovery/find-servers.ts';
import { type FileFlags, type Hints, type Session, withHints } from '../../admin/file-session.ts';
import { needLevel } from '../../admin/need-level.ts';
import { instantOfMs, utcText } from '../../base/instant.ts';
import { GapsError } from '../../client/tree/restore/survey.ts';
import { identityOfClient } from '../../core/access/person.ts';
import { nameProblem } from '../../core/namespace/history/snapshots.ts';
import { knownLevel, LEVEL } from '../../core/namespace/level.ts';
import { SCHEDULE_NAME_LENGTH_MAX } from '../../core/namespace/limits.ts';
import type { Schedule } from '../../gen/ringfs/v1/namespace.ts';
import { openSnapshots } from '../../library/history.ts';
import { oldestFirst, type SnapshotInfo, Snapshots } from '../../library/snapshots.ts';
import { CliError, usageError } from '../../text/cli-error.ts';
import { didOrWould, formatBytes, numbered, report, table } from '../../text/output.ts';
import { printable, warn } from '../../text/terminal-text.ts';
import { formatDuration } from '../../text/values.ts';
import { refuseAmbiguous } from '../ambiguous-paths.ts';
import type { CreateFlags, RestoreFlags, ScheduleFlags } from '../definitions/snapshot.ts';
import { treePathOf } from './files/path-argument.ts';
import { NEEDS_KEY, PATHS } from './files/paths.ts';
import { copying, reportCopy, sumsText } from './history/restore.ts';
import { gapsError } from './history/session.ts';
import { namesStart, startJson, startText, wantedStart } from './schedule-start.ts';

const SEE_LIST = 'see: ringfs snapshot list';

/** Runs `work` with the snapshots of the user's cluster. Throws CliError. */
const withSnapshots = (
  flags: FileFlags,
  hints: Hints,
  work: (snapshots: Snapshots, session: Session) => Promise<void>,
): Promise<void> =>
  withHints(flags, hints, (session) => work(new Snapshots(session.client, session.owner), session));

function checkName(name: string, lengthMax?: number): void {
  const problem = nameProblem(name, lengthMax);
  if (problem !== undefined) throw usageError(`'${printable(name)}' is no name: ${problem}`);
}

export async function runCreate(
  directory: string,
  given: string | undefined,
  flags: CreateFlags,
): Promise<void> {
  const name = given ?? utcText(instantOfMs(Date.now())).replaceAll(':', '.');
  checkName(name);
  const hints = {
    ENOENT: PATHS,
    EEXIST: `choose another name; ${SEE_LIST}`,
    EBUSY: 'see: ringfs sessions',
    EACCES: NEEDS_KEY,
  };
  await withSnapshots(flags, hints, async (snapshots, session) => {
    const path = await treePathOf(session, directory);
    const snapshot = await snapshots.create(name, path, { strict: flags.strict === true });
    for (const client of snapshot.silentClients) {
      warn(`${client} did not answer, so the snapshot may lack its last changes`);
    }
    report(flags, { snapshot }, `took the snapshot ${name} of ${snapshot.path}`);
  });
}

function scheduleJson(schedule: Omit<Schedule, 'root'>): object {
  const { name, path, everySeconds, keep } = schedule;
  return { name, path, everySeconds, keep, ...startJson(schedule) };
}

const periodText = (schedule: Omit<Schedule, 'root'>): string =>
  `${formatDuration(schedule.everySeconds * 1000)} ${startText(schedule)}`.trimEnd();

/** Throws CliError. */
async function startFor(
  name: string,
  { client }: Session,
  { at, ...flags }: ScheduleFlags,
): Promise<Schedule['start']> {
  const { schedules } = await client.meta.snapshots.overview();
  const start = wantedStart(
    schedules.find((each) => each.name === name),
    { ...flags, at },
  );
  // A leader of release 0.4 would ignore the start.
  if (start === undefined) return undefined;
  const { cluster } = await clientOf(flags).leaderStatus();
  if (knownLevel(cluster) < LEVEL.scheduleStarts && !namesStart({ ...flags, at })) return undefined;
  needLevel(cluster, LEVEL.scheduleStarts, 'a time of day needs');
  return start;
}

export async function runList(flags: FileFlags): Promise<void> {
  await withSnapshots(flags, {}, async (_, { client, owner }) => {
    const { pastRows, heldBytes, ...lists } = await client.meta.snapshots.overview();
    const snapshots = oldestFirst(await openSnapshots(client, owner, lists.snapshots));
    // The path of a schedule may be closed to a person.
    const isPerson = client.rights !== undefined && identityOfClient(client.rights) !== undefined;
    const schedules = isPerson ? [] : lists.schedules;
    const periods = schedules.map((s) => [s.name, s.path, periodText(s), s.keep]);
    report(flags, { snapshots, schedules: schedules.map(scheduleJson), pastRows, heldBytes }, [
      ...(snapshots.length > 0
        ? table(['snapshot', 'directory', 'taken', 'note'], snapshots.map(cellsOf))
        : []),
      ...(periods.length > 0 ? table(['schedule', 'directory', 'every', 'keeps'], periods) : []),
      `${numbered(snapshots.length, 'snapshot')}${pastRows > 0 ? `; the past takes ${formatBytes(heldBytes)} of blocks, before copies, and ${numbered(pastRows, 'row')} of metadata` : ''}`,
    ]);
  });
}

const cellsOf = ({ name, path, taken, silentClients, purged }: SnapshotInfo): string[] => [
  name,
  printable(path),
  taken.toISOString(),
  [
    ...(purged ? ['lacks purged files'] : []),
    ...(silentClients.length > 0 ? [printable(`may lack changes of ${silentClients.join(', ')}`)] : []),
  ].join('; '),
];

export async function runRestore(name: string, path: string | undefined, flags: RestoreFlags): Promise<void> {
  const hints = {
    EEXIST: 'move it aside, or name another place with --to',
    ENOENT: `the source is below the directory of the snapshot, and the directory of the copy must exist; ${SEE_LIST}`,
  };
  await withSnapshots(flags, hints, async (snapshots, session) => {
    const { skipMissing, dryRun } = flags;
    if (path !== undefined) {
      await refuseAmbiguous([path], { base: (await session.client.meta.snapshots.find(name)).path });
    }
    const to = flags.to && (await treePathOf(session, flags.to));
    const done = await copying((options) =>
      snapshots.restore(name, { ...options, path, to, skipMissing, dryRun }),
    ).catch((error: unknown) => {
      throw error instanceof GapsError ? gapsError(error) : error;
    });
    reportCopy(flags, done, `${didOrWould(flags, 'restored', 'restore')} ${done.to}: ${sumsText(done)}`);
  });
}

/** Deletes none if one of the names is wrong. */
export async function runDelete(names: readonly string[], flags: FileFlags): Promise<void> {
  await withSnapshots(flags, { ENOENT: SEE_LIST, EACCES: NEEDS_KEY }, async (_, { client }) => {
    const { snapshots } = client.meta;
    const found = [];
    for (const name of new Set(names)) {
      const snapshot = await snapshots.find(name);
      // A time finds a moment of history.
      if (snapshot.name !== name || nameProblem(name) !== undefined) {
        throw new CliError(`there is no snapshot ${printable(name)}`, SEE_LIST);
      }
      found.push(snapshot);
    }
    if (flags.dryRun !== true) for (const snapshot of found) await snapshots.delete(snapshot);
    const deleted = found.map(({ name }) => name);
    report(flags, { deleted }, `${didOrWould(flags, 'deleted', 'delete')}: ${deleted.join(', ')}`);
  });
}

export async function runSchedule(directory: string, name: string, flags: ScheduleFlags): Promise<void> {
  checkName(name, SCHEDULE_NAME_LENGTH_MAX);
  const hints = {
    ENOENT: PATHS,
    EEXIST: `choose another name, or run: ringfs snapshot unschedule ${name}`,
    EACCES: NEEDS_KEY,
  };
  // For all other commands, `at` names a snapshot.
  const { at: _at, ...ofCluster } = flags;
  await withSnapshots(ofCluster, hints, async (_, session) => {
    const path = posix.resolve('/', await treePathOf(session, directory));
    const start = await startFor(name, session, flags);
    const schedule = { name, path, everySeconds: flags.every, keep: flags.keep, start };
    const { snapshots } = session.client.meta;
    const own = oldestFirst(await snapshots.list()).filter(
      (each) => each.schedule === name && each.path === path,
    );
    await (flags.dryRun === true ? session.files.stat(`${path}/`) : snapshots.setSchedule(schedule));
    if (own.length > flags.keep) {
      const going = own.slice(0, own.length - flags.keep + 1).map((each) => each.name);
      warn(`its next snapshot ${didOrWould(flags, 'deletes', 'delete')} these: ${going.join(', ')}`);
    }
    const period = periodText(schedule);
    report(
      flags,
      { schedule: scheduleJson(schedule) },
      `${name} ${didOrWould(flags, 'takes', 'take')} a snapshot of ${schedule.path} every ${period}, and ${didOrWould(flags, 'keeps', 'keep')} ${flags.keep}`,
    );
  });
}

export async function runUnschedule(name: string, flags: FileFlags): Promise<void> {
  await withSnapshots(flags, { EACCES: NEEDS_KEY }, async (_, { client: { meta } }) => {
    const { schedules } = await meta.snapshots.overview();
    if (!schedules.some((schedule) => schedule.name === name)) {
      throw new CliError(`there is no schedule ${printable(name)}`, SEE_LIST);
    }
    if (flags.dryRun !== true) await meta.snapshots.removeSchedule(name);
    report(
      flags,
      { removed: name },
      `${didOrWould(flags, 'ended', 'end')} the schedule ${name}; its snapshots stay`,
    );
  });
}
