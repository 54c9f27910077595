import path from 'node:path';
import { CliError } from '../text/cli-error.ts';
import { isUnedited, signed, unitText } from './file-texts.ts';
import type { Installation } from './installation.ts';
import { COMMAND, GENERATORS, HELPERS, PROGRAMS, UNITS } from './layout.ts';
import type { Entry, MachineView } from './machine-view.ts';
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

const kept = (file: string): Plan => ({
  steps: [],
  notes: [`kept ${file}, which is not as ringfs writes it`],
});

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
function planCommand(machine: MachineView, folder: string, upgrades: boolean): Plan {
  const [found, target] = [machine.entry(COMMAND), `${folder}/ringfs`];
  const link = steps({ kind: 'link', path: COMMAND, target });
  if (found === undefined) return link;
  if (found.kind !== 'link' || !leadsToRingfs(found)) {
    throw new CliError(
      `${COMMAND} exists, and is no link to RingFS`,
      'move it away, and repeat this command',
    );
  }
  if (found.real !== undefined && (found.real === target || found.target === target)) return steps();
  if (upgrades || found.real === undefined) return link;
  throw new CliError(
    `this machine uses another RingFS, in ${path.dirname(found.real)}`,
    `repeat this command with ${COMMAND}, or change to this program first, with its command install`,
  );
}

function planHelper(machine: MachineView, helper: string, upgrades: boolean): Plan {
  const found = machine.entry(helper);
  const link = steps({ kind: 'link', path: helper, target: COMMAND });
  if (found === undefined) return link;
  if (found.kind !== 'link' || !leadsToRingfs(found)) return kept(helper);
  if (found.target === COMMAND) return steps();
  return upgrades || found.real === undefined ? link : kept(helper);
}

/**
 * `upgrades`: links to another RingFS are turned to this one. Throws CliError.
 *
 * The copy appears at once, and the command is linked after it. So no link or unit ever leads to a
 * folder that is incomplete.
 */
export function planProgram(machine: MachineView, installation: Installation, upgrades: boolean): Plan {
  const { source, folder, isPackage, searchPath, units } = installation;
  // The link and the units of an earlier archive would hide those of the package.
  if (isPackage && machine.entry(COMMAND) === undefined) return steps();
  const copies = folder !== source && machine.entry(folder) === undefined;
  const unitFiles = Object.entries(machine.hasSystemd ? units : {});
  return together(
    steps(copies && { kind: 'copy', from: source, path: folder }),
    planCommand(machine, folder, upgrades),
    ...(isPackage ? [] : HELPERS.map((helper) => planHelper(machine, helper, upgrades))),
    ...unitFiles.map(([name, text]) =>
      name.endsWith('-generator')
        ? planUnitFile(machine, `${GENERATORS}/${name}`, signed(text), 0o755)
        : planUnitFile(machine, `${UNITS}/${name}`, unitText(text, searchPath)),
    ),
  );
}

/** The copies of other archives, which an upgrade leaves for processes that still run them. */
export function earlierCopies(machine: MachineView, { folder }: Installation): string[] {
  const found = machine.entry(PROGRAMS);
  const names = found?.kind === 'folder' ? found.names.filter((name) => /^\d.*-[0-9a-f]{8}$/.test(name)) : [];
  return names.map((name) => `${PROGRAMS}/${name}`).filter((each) => each !== folder);
}
