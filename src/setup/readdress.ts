import { readdirSync, readFileSync } from 'node:fs';
import { readMachineFiles } from '../admin/discovery/machine-clusters.ts';
import { configDirectory } from '../io/os/config-directory.ts';
import { ifReadable } from '../io/os/if-readable.ts';
import { CliError } from '../text/cli-error.ts';
import type { DryRunFlags } from '../text/output.ts';
import { warn } from '../text/terminal-text.ts';
import { type AddressChanges, hasNewAddress, parseChanges, withChanges } from './address-changes.ts';
import { asSetup } from './checks.ts';
import { DRY_RUN_END, execute, say } from './execute.ts';
import { furtherInstances } from './further-directory.ts';
import { configPath, mountUnitOf, recordFile, SERVER_UNIT, serverFile } from './layout.ts';
import { type MachineView, thisMachine } from './machine-view.ts';
import { mountPointState } from './services.ts';
import { directoryIn, editStep } from './settings.ts';
import type { Step } from './steps.ts';

/** A file with addresses, and the service that reads it. */
interface Settings {
  readonly file: string;
  readonly unit?: string;
}

function settingsOfMachine(machine: MachineView): Settings[] {
  const mounts = (ifReadable(() => readdirSync(configPath('mount'))) ?? [])
    .filter((name) => name.endsWith('.conf'))
    .map((name) => configPath(`mount/${name}`));
  return [
    { file: serverFile(), unit: SERVER_UNIT },
    { file: configPath('gateway.yaml'), unit: 'ringfs-gateway.service' },
    ...mounts.sort().map((file) => ({ file, unit: mountUnitOf(file) })),
    ...[undefined, ...furtherInstances(machine)].map((instance) => ({ file: recordFile(instance) })),
  ];
}

/** A mount is reloaded in place, so that its programs keep their open files. */
async function renewalOf(file: string, unit: string, mayWait: boolean): Promise<Step> {
  const isMounted = file.endsWith('.conf') && (await mountPointState(directoryIn(file))) === 'mounted';
  return isMounted ? { kind: 'refresh', unit, mayWait } : { kind: 'restart', unit };
}

/** A file that is changed already still has its service renewed, as after an interruption. */
async function plan(machine: MachineView, changes: AddressChanges): Promise<Step[] | undefined> {
  const [files, services]: [Step[], Step[]] = [[], []];
  // The first servers that move have no majority yet.
  const isServer = machine.isActive(SERVER_UNIT);
  let isConcerned = false;
  for (const { file, unit } of settingsOfMachine(machine)) {
    const old = ifReadable(() => readFileSync(file, 'utf8')) ?? '';
    const text = withChanges(old, changes);
    if (!hasNewAddress(text, changes)) continue;
    isConcerned = true;
    if (unit !== undefined && machine.isActive(unit)) services.push(await renewalOf(file, unit, isServer));
    if (text !== old) files.push(editStep(file, text));
  }
  return isConcerned ? [...files, ...services] : undefined;
}

/** Throws CliError. */
export async function runReaddress(words: readonly string[], flags: DryRunFlags): Promise<void> {
  const changes = parseChanges(words);
  await asSetup('readdress', flags, async () => {
    const machine = thisMachine();
    const steps = await plan(machine, changes);
    const inFstab = readMachineFiles(configDirectory())
      .clusters.flatMap(({ file, servers }) => (file === '/etc/fstab' ? servers : []))
      .filter((address) => withChanges(address, changes) !== address);
    if (inFstab.length > 0) warn(`/etc/fstab names ${inFstab.join(', ')}; change that file yourself`);
    if (steps === undefined) {
      throw new CliError(
        `no file in ${configDirectory()} has one of these addresses`,
        'write the old addresses as the settings of this machine have them',
      );
    }
    await execute(steps, flags);
    if (flags.dryRun === true) return say('', DRY_RUN_END);
    say('', 'This machine has the new addresses. Run the same command on all other servers and clients.');
    if (!machine.hasSystemd) say('This machine has no systemd, so restart its server and mounts yourself.');
  });
}
