import path from 'node:path';
import { CliError } from '../text/cli-error.ts';
import { isUnedited, signed, unitText } from './file-texts.ts';
import type { Installation } from './installation.ts';
import { COMMAND, GENERATORS, HELPERS, PROGRAMS, UNITS } from './layout.ts';
import { commandOf, type Entry, type MachineView } from './machine-view.ts';
import type { Step } from './steps.ts';

/** The steps that make the command, the mount helpers and the units available. */

export interface Plan {
  readonly steps: readonly Step[];
  /** What the plan leaves alone, or what the user should know. */
  readonly notes: readonly string[];
}

export const steps = (...list: readonly (Step | false)[]): Plan => ({
  steps: list.filter((step) => step !== false),
  notes: [],
});

const note = (text: string): Plan => ({ steps: [], notes: [text] });

const kept = (file: string): Plan => note(`kept ${file}, which is not as ringfs writes it`);

export const together = (...plans: readonly Plan[]): Plan => ({
  steps: plans.flatMap((plan) => plan.steps),
  notes: plans.flatMap((plan) => plan.notes),
});

/** A unit, drop-in or generator. It takes the place of one that an earlier run has written. */
export function planUnitFile(machine: MachineView, file: string, text: string, mode = 0o644): Plan {
  const found = machine.entry(file);
  if (found === undefined) return steps({ kind: 'file', path: file, text, mode });
  if (found.kind !== 'file' || !isUnedited(found.text)) return kept(file);
  return steps(found.text !== text && { kind: 'file', path: file, text, mode, replaces: true });
}

/** Whether `found` is a link to the command or a helper of some RingFS. */
const leadsToRingfs = (found: Entry): boolean =>
  found.kind === 'link' && /^(u?mount\.)?ringfs$/.test(path.basename(found.real ?? found.target));

/** Throws CliError. */
function planCommand(machine: MachineView, command: string, folder: string, upgrades: boolean): Plan {
  const [found, target] = [machine.entry(command), `${folder}/ringfs`];
  const link = steps({ kind: 'link', path: command, target });
  if (found === undefined) return link;
  if (found.kind !== 'link' || !leadsToRingfs(found)) {
    throw new CliError(
      `${command} exists, and is no link to RingFS`,
      'move it away, and repeat this command',
    );
  }
  if (found.real !== undefined && (found.real === target || found.target === target)) return steps();
  if (upgrades || found.real === undefined) return link;
  throw new CliError(
    `this machine uses another RingFS, in ${path.dirname(found.real)}`,
    `repeat this command with ${command}, or change to this program first, with its command install`,
  );
}

function planHelper(machine: MachineView, command: string, helper: string, upgrades: boolean): Plan {
  const found = machine.entry(helper);
  const link = steps({ kind: 'link', path: helper, target: command });
  if (found === undefined) return link;
  if (found.kind !== 'link' || !leadsToRingfs(found)) return kept(helper);
  if (found.target === command) return steps();
  return upgrades || found.real === undefined ? link : kept(helper);
}

/** Only mount(8) needs the helpers, and it looks for them in no other folder. */
function planHelpers(machine: MachineView, command: string, upgrades: boolean): Plan {
  const plan = together(...HELPERS.map((helper) => planHelper(machine, command, helper, upgrades)));
  if (plan.steps.length === 0 || HELPERS.every((helper) => machine.canWrite(helper))) return plan;
  return note(
    '/sbin is read-only, so mount(8) and fstab get no helpers for RingFS; the services and ringfs mount need none',
  );
}

/** Throws CliError. */
function requireWritable(plan: Plan, machine: MachineView): Plan {
  const refused = plan.steps.flatMap((step) =>
    'path' in step && !machine.canWrite(step.path) ? [step.path] : [],
  );
  if (refused.length === 0) return plan;
  throw new CliError(
    `a read-only file system has no place for ${refused.join(' and ')}`,
    'make it writable for this command, or run ringfs install while you build the image of this system',
  );
}

/**
 * `upgrades`: links to another RingFS are turned to this one. Throws CliError.
 *
 * The copy appears at once, and the command is linked after it. So no link or unit ever leads to a
 * folder that is incomplete.
 */
export function planProgram(machine: MachineView, installation: Installation, upgrades: boolean): Plan {
  const { source, folder, isPackage, searchPath, units } = installation;
  const command = commandOf(machine);
  // The link and the units of an earlier archive would hide those of the package.
  if (isPackage && machine.entry(command) === undefined) return steps();
  const copies = folder !== source && machine.entry(folder) === undefined;
  const unitFiles = Object.entries(machine.hasSystemd ? units : {});
  const link = planCommand(machine, command, folder, upgrades);
  const isSpare = command !== COMMAND && link.steps.length > 0;
  return together(
    requireWritable(together(steps(copies && { kind: 'copy', from: source, path: folder }), link), machine),
    isSpare ? note(`${path.dirname(COMMAND)} is read-only, so the command is ${command}`) : steps(),
    isPackage ? steps() : planHelpers(machine, command, upgrades),
    ...unitFiles.map(([name, text]) =>
      name.endsWith('-generator')
        ? planUnitFile(machine, `${GENERATORS}/${name}`, signed(text), 0o755)
        : planUnitFile(machine, `${UNITS}/${name}`, unitText(text, searchPath, command)),
    ),
  );
}

/** The copies of other archives, which an upgrade leaves for processes that still run them. */
export function earlierCopies(machine: MachineView, { folder }: Installation): string[] {
  const found = machine.entry(PROGRAMS);
  const names = found?.kind === 'folder' ? found.names.filter((name) => /^\d.*-[0-9a-f]{8}$/.test(name)) : [];
  return names.map((name) => `${PROGRAMS}/${name}`).filter((each) => each !== folder);
}
