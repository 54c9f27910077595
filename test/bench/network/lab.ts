/**
 * One pass of a run, in the namespaces that `network.ts` makes. It makes the first pass of the
 * options, which its first argument has as JSON. The second is a scratch folder. After each round,
 * `results.json` there has the results so far.
 */
import { renameSync, writeFileSync } from 'node:fs';
import { REPOSITORY } from '../../support/releases/fixtures.ts';
import { OTHER_BUILD, type Results, SYNCHRONOUS } from '../compare/results.ts';
import { Rounds, type Target } from '../compare/rounds.ts';
import { connect, measureLink } from './link.ts';
import { describeMachine, missingPrograms } from './machine.ts';
import type { Options } from './options.ts';
import type { Side } from './side.ts';
import { Site } from './site.ts';
import { PEERS } from './systems/peers.ts';
import { type Recipe, versionOf } from './systems/recipe.ts';
import { ringfs } from './systems/ringfs.ts';

if (process.pid !== 1) throw new Error('this program changes mounts and routes; start it with npm run bench');
process.stdin.on('close', () => process.exit(1)).resume();

const options = JSON.parse(process.argv[2]!) as Options;
const [pass] = options.passes;
const scratch = process.argv[3]!;

function isInstalled({ name, programs }: Recipe): boolean {
  const missing = missingPrograms(programs);
  if (missing.length > 0) console.error(`${name} is skipped; not found: ${missing.join(', ')}`);
  return missing.length === 0;
}

async function start(recipe: Recipe, index: number, far: Side): Promise<Target> {
  const site = await Site.open(`${scratch}/system-${index}`, index, far);
  const [a, b] = site.mountPoints;
  const sides = { mounts: site.clients.namespace, servers: site.servers.namespace };
  const target = { name: recipe.name, a, b, sides, kill: () => site.kill() };
  try {
    await recipe.start(site);
    await site.untilMounted();
    console.error(`${recipe.name} is mounted after ${Math.round(process.uptime())} s`);
    return target;
  } catch (error) {
    console.error(`${recipe.name} has not started: ${(error as Error).message}\n${site.endOfLog()}`);
    site.kill();
    return { ...target, broken: 'the system has not started' };
  }
}

const peers = options.peers.map((key) => PEERS[key]!);
if (options.hasSquashed) {
  // A squashed root can give no file away, and does not own its repositories. All systems get this.
  Object.assign(process.env, {
    TAR_OPTIONS: '--no-same-owner',
    GIT_CONFIG_COUNT: '1',
    GIT_CONFIG_KEY_0: 'safe.directory',
    GIT_CONFIG_VALUE_0: '*',
  });
}
const recipes = [
  ringfs('RingFS', `${REPOSITORY}/ringfs`),
  ...(options.hasSynchronous ? [ringfs(SYNCHRONOUS, `${REPOSITORY}/ringfs`, { mode: 'synchronous' })] : []),
  ...(options.hasSquashed ? [ringfs('RingFS squashed', `${REPOSITORY}/ringfs`, { isSquashed: true })] : []),
  ...options.others.map((command, at) =>
    ringfs(at === 0 ? OTHER_BUILD : `${OTHER_BUILD} ${at + 1}`, command),
  ),
  ...peers.filter(isInstalled),
];
const systems = recipes.map((recipe) => ({ name: recipe.name, version: versionOf(recipe), ...recipe.setup }));

const far = await connect(pass, `${scratch}/link.log`);
const link = await measureLink(far, pass.rttMs);
console.error(
  `a round trip takes ${link.roundTripMs.toFixed(2)} ms; TCP carries ${Math.round(link.mibPerS)} MiB/s`,
);

const targets = await Promise.all(recipes.map((recipe, at) => start(recipe, at + 1, far)));
if (targets[0]!.broken !== undefined) process.exit(1);

const rounds = new Rounds(pass, targets, scratch, Math.max(1, pass.rttMs / 2));
for (let round = 1; round <= pass.settings.rounds; round++) {
  await rounds.run(round);
  const results: Results = {
    date: new Date().toISOString().slice(0, 10),
    settings: { ...pass.settings, rounds: round },
    machine: describeMachine(scratch),
    systems,
    missing: peers.filter((peer) => !recipes.includes(peer)).map(({ name }) => name),
    passes: [{ rttMs: pass.rttMs, link, idleMs: rounds.idleMs, cases: rounds.results }],
  };
  writeFileSync(`${scratch}/results.new`, JSON.stringify(results));
  renameSync(`${scratch}/results.new`, `${scratch}/results.json`);
  console.error(`round ${round} has ended after ${Math.round(process.uptime())} s`);
}
process.exit(0);
