import type { RunResult } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { BASE_PATTERNS, Faults, IGNORE_FILE } from './faults.ts';
import type { Mistake } from './mistakes.ts';
import type { SyncSimOptions } from './options.ts';
import { Scene } from './scene.ts';

/** Runs of each machine until all trees must be equal. */
const QUIET_ROUNDS_MAX = 12;

/**
 * Machines sync their folders with one directory of a cluster, while users change everything. In
 * the end all trees are equal. Every content that a user wrote is there, unless a user who saw it
 * has replaced or deleted it. The trash does not count.
 */
export async function runSync(
  seed: number,
  options: SyncSimOptions,
  { mistake, onTrace }: { readonly mistake?: Mistake; readonly onTrace?: (line: string) => void } = {},
): Promise<RunResult> {
  const world = new World(seed, onTrace === undefined ? {} : { onTrace });
  const scene = new Scene(world, options, mistake);
  const faults = new Faults(scene);
  try {
    await scene.load(new Map([[IGNORE_FILE, { type: 'file', mode: 0o644, content: BASE_PATTERNS }]]));
    for (let event = 0; event < options.events; event++) {
      await faults.strike();
      await act(scene);
      await scene.passTime();
    }
    await checkProgress(scene);
    await faults.heal();
    await becomeQuiet(scene);
    await check(scene);
  } catch (thrown) {
    if (thrown instanceof Violation) world.fail(thrown);
    else world.fail(new Violation('exception', String((thrown as Error).stack), { cause: thrown }));
  }
  scene.counts.written = scene.users.written.size;
  return { seed, violation: world.violation, counts: scene.counts, digest: world.digest() };
}

async function act(scene: Scene): Promise<void> {
  const { luck, machines } = scene;
  const machine = scene.pick(machines);
  if (luck.below(2) === 0) return await scene.change(machine);
  // Sometimes two machines at once.
  const others = luck.below(3) > 0 ? [] : machines.filter((other) => other !== machine).slice(0, 1);
  await Promise.all([machine, ...others].map((each) => scene.sync(each, false)));
}

/** Failing files and missing disks do not stop a new file. Only a failing ignore file may. */
async function checkProgress(scene: Scene): Promise<void> {
  for (const machine of scene.machines) {
    const { folder, name } = machine;
    folder.write(`probe of ${name}`, name);
    await scene.sync(machine, true);
    if ([...folder.broken].some((path) => path.startsWith(IGNORE_FILE))) continue;
    if (!(await scene.dump()).has(`probe of ${name}`)) {
      throw new Violation('stopped', `${name} sends nothing`);
    }
  }
}

/** Users delete each ignore file that they find, until nothing changes. */
async function becomeQuiet(scene: Scene): Promise<void> {
  scene.world.trace('no more changes');
  let problems = '';
  for (let round = 0; round < QUIET_ROUNDS_MAX; round++) {
    let changes = 0;
    problems = '';
    changes += await scene.deleteLinks(IGNORE_FILE);
    for (const machine of scene.machines) {
      const result = await scene.sync(machine, true);
      const patterns = [...machine.folder.nodes.keys()].filter((path) => path.includes(IGNORE_FILE));
      for (const path of patterns) scene.users.deleteIn(machine.folder, path);
      changes += (result?.steps.length ?? 1) + patterns.length;
      if (result?.problems.length !== 0) {
        problems = `${machine.name} cannot sync ${JSON.stringify(result?.problems)}`;
      }
    }
    if (changes > 0) continue;
    if (problems === '') return;
    throw new Violation('problems', problems);
  }
  throw new Violation('quiet', `there are still differences after ${QUIET_ROUNDS_MAX} rounds`);
}

async function check(scene: Scene): Promise<void> {
  const stored = await scene.dump();
  for (const { name, folder } of scene.machines) {
    const here = folder.tree();
    for (const path of new Set([...Object.keys(here), ...stored.keys()])) {
      const entry = stored.get(path);
      const there =
        entry &&
        (entry.type === 'directory'
          ? entry.type
          : `${entry.type} ${entry.mode.toString(8)} ${entry.content}`);
      if (here[path] === there) continue;
      const both = `${here[path] ?? 'nothing'} on ${name}, ${there ?? 'nothing'} in the cluster`;
      throw new Violation('equal', `${path} is ${both}`);
    }
  }
  const left = new Set([...stored.values()].map(({ content }) => content));
  for (const content of scene.users.written) {
    if (left.has(content) || scene.users.seen.has(content)) continue;
    throw new Violation('lost', `${content} is gone, and nobody has replaced it`);
  }
}
