import { LEVEL_MIN } from '../../../src/core/namespace/level.ts';
import { Over, Passage } from '../harness/passage.ts';
import type { RunResult, Simulator } from '../harness/simulator.ts';
import { audit } from './audit.ts';
import { Chronicle } from './chronicle.ts';
import { DEFAULTS, type OperatorOptions, STEP_WEIGHTS, type StepKind } from './options.ts';
import { Site } from './site.ts';
import { fullDisks } from './steps/full-disks.ts';
import { pause } from './steps/pauses.ts';
import { recovery, restore } from './steps/recoveries.ts';
import { upgrade } from './steps/upgrade.ts';
import { emptyDisks, memberDisk, nodeDisk, oldImages } from './steps/wrong-disks.ts';
import { OperatorWorld } from './world.ts';

const STEPS: Readonly<Record<StepKind, (site: Site) => Promise<void>>> = {
  memberDisks: memberDisk,
  emptyDisks,
  oldImages,
  nodeDisks: nodeDisk,
  restores: restore,
  recoveries: recovery,
  pauses: pause,
  fullDisks,
};
const STEP_MS_MAX = 600_000;

/** Undefined if no kind of step is possible. */
function drawStep({ world, random, servers }: Site): StepKind | undefined {
  const kinds = (Object.keys(STEPS) as StepKind[]).filter(
    (kind) => kind !== 'memberDisks' || servers.length > 1,
  );
  let left = random.next() * kinds.reduce((sum, kind) => sum + world.options[kind], 0);
  return kinds.find((kind) => {
    left -= world.options[kind];
    return left < 0;
  });
}

async function play(site: Site): Promise<void> {
  const { world, servers, ring, users } = site;
  const chronicle = world.options.history > 0 ? new Chronicle(site) : undefined;
  const perform = async (kind: StepKind | 'upgrades', step: (site: Site) => Promise<void>): Promise<void> => {
    world.trace(`step: ${kind}`);
    world.counts[kind]++;
    for (const user of users) user.start();
    await step(site);
    await audit(site, chronicle);
  };
  site.logs.isAtLastLevel = site.chance(world.options.upgrades);
  for (const machine of [...servers, ...ring.nodes]) {
    if (site.logs.isAtLastLevel) machine.levelMax = LEVEL_MIN;
    machine.start();
  }
  for (let i = 0; i < Math.max(1, world.options.mounts); i++) site.addUser();
  for (const user of users) await user.burst();
  await site.until('recovery', 'the block nodes have blocks, and are known', async () => {
    if (ring.nodes[0]!.disk.store.blocks.size === 0) await users[0]!.burst();
    else return ring.nodes.every(({ acceptedMs }) => acceptedMs >= 0);
    return false;
  });
  for (const node of ring.nodes) node.firstImage = node.disk.image();
  if (site.logs.isAtLastLevel) await perform('upgrades', upgrade);
  else if (chronicle !== undefined) await audit(site, chronicle);
  for (let i = 0; i < world.options.steps && (i === 0 || site.chance(world.options.goesOn)); i++) {
    const kind = drawStep(site);
    if (kind !== undefined) await perform(kind, STEPS[kind]);
  }
}

/** `only`: the names of the checks that may fail the run. Default: all. */
export async function runOperator(
  seed: number,
  options: OperatorOptions,
  more: ConstructorParameters<typeof OperatorWorld>[2] = {},
): Promise<RunResult> {
  const world = new OperatorWorld(seed, options, more);
  const site = new Site(world);
  let ended = false;
  world.background(
    play(site).finally(() => {
      ended = true;
    }),
  );
  try {
    await new Passage(world).until(
      () => ended,
      (options.steps + 1) * STEP_MS_MAX,
      () => `a step does not end; ${site.problems().join('; ')}`,
    );
  } catch (error) {
    if (!(error instanceof Over)) throw error;
  } finally {
    world.end();
  }
  const { counts, violation } = world;
  counts.simulatedMs = Math.round(world.nowMs);
  for (const { mount } of site.users) counts.replayed += mount.meta.stats().changesReplayed;
  return { seed, violation, counts, digest: world.digest() };
}

export const OPERATOR: Simulator = {
  description: "an operator's slips and remedies: wrong disks, restores, pauses, full disks, upgrades",
  defaults: DEFAULTS,
  profiles: { operator: {}, 'past-operator': { history: 1, goesOn: 0.6 } },
  faults: [
    'upgrades',
    'crashes',
    'sleepers',
    'loss',
    'duplication',
    'straggling',
    'snapshotLoss',
    ...Object.keys(STEP_WEIGHTS),
  ],
  sizes: [
    ['steps', [0, 1]],
    ['mounts', [1]],
  ],
  totals: [
    ['wrong disks of one server', 'memberDisks'],
    ['empty disks of all', 'emptyDisks'],
    ['old images of all', 'oldImages'],
    ['wrong disks of a block node', 'nodeDisks'],
    ['restores', 'restores'],
    ['forced recoveries', 'recoveries'],
    ['long pauses', 'pauses'],
    ['full disks', 'fullDisks'],
    ['upgrades', 'upgrades'],
    ['lines written', 'records'],
    ['lines given up', 'givenUp'],
    ['changes replayed', 'replayed'],
    ['brakes', 'brakes'],
    ['moments read', 'pastReads'],
  ],
  run: (seed, options, more) => runOperator(seed, options as OperatorOptions, more),
};
