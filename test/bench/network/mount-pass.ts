/** The cases on mounts, at one round trip. All systems run during the whole pass. */
import { REPOSITORY } from '../../support/releases/fixtures.ts';
import { otherBuildName, SYNCHRONOUS } from '../compare/results.ts';
import { Rounds, type Target } from '../compare/rounds.ts';
import { describeMachine, isInstalled } from './machine.ts';
import type { Lab } from './options.ts';
import { Site } from './site.ts';
import { PEERS } from './systems/peers.ts';
import { type Recipe, versionOf } from './systems/recipe.ts';
import { ringfs } from './systems/ringfs.ts';

async function start(recipe: Recipe, index: number, { scratch, far }: Lab): Promise<Target> {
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

export async function runMountPass(lab: Lab): Promise<void> {
  const { options, scratch, link } = lab;
  const [pass] = options.passes;
  const peers = options.peers.map((key) => PEERS[key]!);
  if (options.hasSquashed) {
    // A squashed root can give no file away, and does not own its repositories. All systems get
    // this.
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
    ...options.others.map((command, at) => ringfs(otherBuildName(at), command)),
    ...peers.filter(isInstalled),
  ];
  const systems = recipes.map((recipe) => ({
    name: recipe.name,
    version: versionOf(recipe),
    ...recipe.setup,
  }));

  const targets = await Promise.all(recipes.map((recipe, at) => start(recipe, at + 1, lab)));
  if (targets[0]!.broken !== undefined) process.exit(1);

  const rounds = new Rounds(pass, targets, scratch, Math.max(1, pass.rttMs / 2));
  for (let round = 1; round <= pass.settings.rounds; round++) {
    await rounds.run(round);
    lab.save({
      date: new Date().toISOString().slice(0, 10),
      settings: { ...pass.settings, rounds: round },
      machine: describeMachine(scratch),
      systems,
      missing: peers.filter((peer) => !recipes.includes(peer)).map(({ name }) => name),
      passes: [{ rttMs: pass.rttMs, link, idleMs: rounds.idleMs, cases: rounds.results }],
    });
    console.error(`round ${round} has ended after ${Math.round(process.uptime())} s`);
  }
}
