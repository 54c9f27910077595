import path from 'node:path';
import { InspectionEnded, MountInspector } from '../../../../mount/inspection.ts';
import { isOwnMount, ringfsMountOf, ringfsMounts } from '../../../../mount/local-mounts.ts';
import { isRingfs, type MountEntry, resolveMount } from '../../../../mount/mount-point.ts';
import { type ProfileWindow, Tally } from '../../../../mount/profile/tally.ts';
import { userName } from '../../../io/os/owner-names.ts';
import { SystemTimers } from '../../../io/os/system-timers.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { printJson, write } from '../../../text/output.ts';
import { hasTerminal, jsonText, warn } from '../../../text/terminal-text.ts';
import { abortedAfter, stopSignal } from '../../../text/until-signal.ts';
import type { ProfileFlags } from '../../definitions/diagnosis.ts';
import { showLive } from '../../live-screen.ts';
import { type ProfileReport, profileLines, profileReport } from './report.ts';

/** A long profile fetches its parts this often, so an unmount loses little of it. */
const FETCH_INTERVAL_MS = 1_000;

const timers = new SystemTimers();

/** Shows the operations of the mount that contains `directory`. Throws CliError. */
export async function runProfile(directory: string | undefined, flags: ProfileFlags): Promise<void> {
  const mount = await mountAt(directory ?? '.');
  // This process must not keep the mount busy.
  process.chdir('/');
  const inspector = await inspectorOf(mount);
  const take = (): Promise<ProfileWindow> => inspector.profile({ pid: flags.pid, uid: flags.user });
  const reportOf = (window: ProfileWindow): ProfileReport =>
    profileReport(mount.mountPoint, window, userName);
  try {
    await checkDriver(inspector, flags);
    await take();
    const next = async (): Promise<ProfileReport> => reportOf(await take());
    if (flags.duration !== undefined) {
      const report = reportOf(await collect(take, flags.duration * 1000));
      if (flags.json === true) printJson(report);
      else await write(`${profileLines(report).join('\n')}\n`);
    } else if (flags.json !== true && hasTerminal()) {
      await showLive(flags.interval * 1000, async () => fitted(profileLines(await next())));
    } else await printEach(next, flags);
  } catch (error) {
    if (!(error instanceof InspectionEnded)) throw error;
    throw new CliError(`${mount.mountPoint}: ${error.message}`, 'see its log, or run: ringfs debug');
  } finally {
    inspector.close();
  }
}

/** The path is accessed only if it is not below a mount point as it stands: the mount may hang. */
async function mountAt(directory: string): Promise<MountEntry> {
  const mount = ringfsMountOf(path.resolve(directory)) ?? (await resolveMount(directory));
  if (mount !== undefined && isRingfs(mount)) return mount;
  const known = ringfsMounts().map(({ mountPoint }) => mountPoint);
  throw new CliError(
    `${path.resolve(directory)} is not in a mounted RingFS`,
    known.length === 0 ? 'this machine has no RingFS mount' : `name a mount point: ${known.join(', ')}`,
  );
}

async function inspectorOf(mount: MountEntry): Promise<MountInspector> {
  const { mountPoint, ownerUid = 0 } = mount;
  if (!isOwnMount(mount) && process.geteuid?.() !== 0) {
    const who = ownerUid === 0 ? 'root' : `${userName(ownerUid)} and root`;
    throw new CliError(
      `only ${who} may profile ${mountPoint}`,
      'a profile shows the programs of all its users',
    );
  }
  const inspector = await MountInspector.connect(mount, timers);
  if (inspector !== undefined) return inspector;
  throw new CliError(
    `the process of ${mountPoint} cannot be reached`,
    'it runs in another container, or has died; mount again',
  );
}

async function checkDriver(inspector: MountInspector, { pid, user }: ProfileFlags): Promise<void> {
  const { driver, problem } = await inspector.describe();
  if (problem !== undefined) warn(problem);
  if (driver === 'fuse-native' && (pid ?? user) !== undefined) {
    throw usageError(
      'the driver fuse-native does not tell whose an operation is',
      'leave out --pid and --user',
    );
  }
}

/** True after `ms`; false as soon as `signal` is aborted. */
const slept = (ms: number, signal: AbortSignal): Promise<boolean> =>
  timers.sleep(ms, signal).then(
    () => true,
    () => false,
  );

/** One window of `durationMs`. It is shorter if the user interrupts, or if the mount ends. */
async function collect(take: () => Promise<ProfileWindow>, durationMs: number): Promise<ProfileWindow> {
  const signal = abortedAfter(stopSignal());
  const tally = new Tally();
  let ms = 0;
  let waiting: ProfileWindow['waiting'] = [];
  try {
    for (let goesOn = true; goesOn && ms < durationMs; ) {
      goesOn = await slept(Math.ceil(Math.min(FETCH_INTERVAL_MS, durationMs - ms)), signal);
      const part = await take();
      tally.merge(part);
      ms += part.ms;
      waiting = part.waiting;
    }
  } catch (error) {
    if (!(error instanceof InspectionEnded) || ms === 0) throw error;
    warn(`the profile ends early: ${error.message}`);
  }
  return { ms, rows: tally.rows, slowest: tally.slowest, waiting };
}

async function printEach(
  next: () => Promise<ProfileReport>,
  { interval, json }: ProfileFlags,
): Promise<void> {
  const signal = abortedAfter(stopSignal());
  while (await slept(interval * 1000, signal)) {
    const report = await next();
    await write(json === true ? `${jsonText(report)}\n` : `${profileLines(report).join('\n')}\n\n`);
  }
}

function fitted(lines: readonly string[]): readonly string[] {
  const { columns, rows } = process.stdout;
  return lines.slice(0, rows).map((line) => line.slice(0, columns));
}
