import path from 'node:path';
import { fileSystemMounts, isOwnMount } from '../../mount/local-mounts.ts';
import { keptMount } from '../../mount/serving-process.ts';
import { isWithin } from '../base/is-within.ts';
import { readManifest } from '../daemon/package-manifest.ts';
import { ifReadable, readProc } from '../io/os/if-readable.ts';
import type { DryRunFlags } from '../text/output.ts';
import { warn } from '../text/terminal-text.ts';
import { asSetup, requireUnits } from './checks.ts';
import { DRY_RUN_END, execute, say } from './execute.ts';
import { type Installation, thisInstallation } from './installation.ts';
import { DATA_DROP_IN, PROGRAMS, SERVER_UNIT } from './layout.ts';
import { type MachineView, outputOf, thisMachine } from './machine-view.ts';
import { planDataDropIn, planUser } from './plan-member.ts';
import { earlierCopies, type Plan, planProgram, together } from './plan-program.ts';
import { readRecord } from './record.ts';

/** The mount points of root whose worker runs a program outside of `folder`. */
async function mountsOfOtherPrograms(folder: string): Promise<string[]> {
  const found: string[] = [];
  for (const mounted of fileSystemMounts().filter(isOwnMount)) {
    const entry = (await keptMount(mounted))?.state.program.entry;
    if (entry !== undefined && !isWithin(entry, folder)) found.push(mounted.mountPoint);
  }
  return found;
}

/** A copy of an archive never changes. Any other folder may have changed under its process. */
function runsCopy(unit: string, { folder }: Installation): boolean {
  const pid = outputOf('systemctl', 'show', '--value', '--property=MainPID', unit);
  return path.dirname(folder) === PROGRAMS && readProc(`${pid}/cmdline`).includes(`\0${folder}/`);
}

/** Renews the drop-in of `--data`. A damaged record must not stop an upgrade. */
function planRenewal(machine: MachineView): Plan {
  const data = ifReadable(readRecord)?.server?.data;
  const isSetUp = data !== undefined && machine.entry(DATA_DROP_IN) !== undefined;
  return isSetUp ? planDataDropIn(machine, data) : together();
}

/** Throws CliError. */
export const runInstall = (flags: DryRunFlags): Promise<void> =>
  asSetup('install', flags, async () => {
    const [machine, installation] = [thisMachine(), thisInstallation()];
    requireUnits(machine, installation.units);
    const { steps, notes } = together(
      planProgram(machine, installation, true),
      planUser(machine),
      planRenewal(machine),
    );
    for (const note of notes) warn(note);
    const mounts = await mountsOfOtherPrograms(installation.folder);
    await execute(
      [
        ...steps,
        ...(machine.hasSystemd ? [{ kind: 'reload' } as const] : []),
        ...mounts.map((each) => ({ kind: 'remount', path: each }) as const),
      ],
      flags,
    );
    if (flags.dryRun === true) return say('', DRY_RUN_END);
    say('', `This machine uses RingFS ${readManifest().version} in ${installation.folder}.`);
    const running = [SERVER_UNIT, 'ringfs-gateway.service'].filter(
      (unit) => machine.isActive(unit) && !runsCopy(unit, installation),
    );
    if (running.length > 0) {
      say('A running service keeps its program until its restart. On one machine at a time, run:');
      say(`  systemctl restart ${running.join(' ')}`);
    }
    const earlier = earlierCopies(machine, installation);
    if (earlier.length > 0) say(`After the next reboot, you may delete: ${earlier.join(' ')}`);
  });
