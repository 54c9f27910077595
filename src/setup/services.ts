import { existsSync } from 'node:fs';
import { isGuarded } from '../../mount/guard/seal.ts';
import { resolveMount, resolveRingfs } from '../../mount/mount-point.ts';
import { isServed } from '../../mount/serving-process.ts';
import { askServers } from '../admin/server-statuses.ts';
import { SystemTimers } from '../io/os/system-timers.ts';
import { CliError } from '../text/cli-error.ts';
import { mountFile, mountUnitOf, SERVER_UNIT } from './layout.ts';
import { type MachineView, outputOf } from './machine-view.ts';
import type { Running } from './plan-member.ts';

/** Whether the server and the mount of this machine work. */

/** A service that is up and has not failed gets this long. Slow disks and machines need most. */
const START_MS_MAX = 120_000;
/** A waiting mount shows the reason of an earlier failure until its next attempt has ended. */
const NEXT_ATTEMPT_MS = 15_000;
const POLL_INTERVAL_MS = 200;
const LOG_LINES = 6;

/** Needs the keys of this process. */
export const serverAnswers = async (name: string, address: string): Promise<boolean> =>
  (await askServers([address])).statuses.some(({ id }) => id === name);

export async function isMountServed(directory: string): Promise<boolean> {
  const mounted = await resolveRingfs(directory);
  return mounted !== undefined && (await isServed(mounted.device));
}

export async function mountPointState(directory: string | undefined): Promise<Running['mountPoint']> {
  if (directory === undefined) return 'missing';
  if ((await resolveMount(directory)) !== undefined) return 'mounted';
  if (!existsSync(directory)) return 'missing';
  return (await isGuarded(directory)) ? 'guarded' : 'bare';
}

const propertyOf = (unit: string, name: string): string =>
  outputOf('systemctl', 'show', '--value', `--property=${name}`, unit);

/** Throws CliError with the end of the log once the unit has failed, or the time is over. */
export async function untilWorking(
  machine: MachineView,
  unit: string,
  works: () => Promise<boolean>,
): Promise<void> {
  const timers = new SystemTimers();
  const startMs = timers.nowMs();
  const tookMs = (): number => timers.nowMs() - startMs;
  const restarts = (): string => (machine.hasSystemd ? propertyOf(unit, 'NRestarts') : '');
  const before = restarts();
  // A mount with `bg` stays active, and tells the reason of a failed attempt after a colon.
  const hasFailed = (): boolean =>
    machine.hasSystemd &&
    (restarts() !== before ||
      !machine.isActive(unit) ||
      (tookMs() > NEXT_ATTEMPT_MS && propertyOf(unit, 'StatusText').includes(': ')));
  while (!(await works())) {
    if (tookMs() > START_MS_MAX || hasFailed()) {
      const log = outputOf('journalctl', '--quiet', '--output=cat', `--lines=${LOG_LINES}`, `--unit=${unit}`);
      throw new CliError(
        `${unit} does not work yet${log === '' ? '' : `; its log ends with:\n  ${log.replaceAll(/\n */g, '\n  ')}`}`,
        `mend the cause, and repeat this command; for the whole log: journalctl -u ${unit}`,
      );
    }
    await timers.sleep(POLL_INTERVAL_MS);
  }
}

export const untilServing = (machine: MachineView, name: string, address: string): Promise<void> =>
  untilWorking(machine, SERVER_UNIT, () => serverAnswers(name, address));

export const untilMounted = (machine: MachineView, directory: string, instance?: string): Promise<void> =>
  untilWorking(machine, mountUnitOf(mountFile(instance)), () => isMountServed(directory));
