import { LEVEL_MAX, LEVEL_MIN } from '../../../../src/core/namespace/level.ts';
import type { UpgradeReply } from '../../../../src/gen/ringfs/v1/admin.ts';
import { BlockMachine, REPORT_INTERVAL_MS } from '../block-machine.ts';
import type { MetaMachine } from '../meta-machine.ts';
import type { Site } from '../site.ts';

type Machine = MetaMachine | BlockMachine;

/**
 * A rolling upgrade from the last release, with roll-backs, and with attempts to raise the
 * level too early. In the end all machines have the new release. The level may still be 6.
 */
export async function upgrade(site: Site): Promise<void> {
  const { world, servers, ring } = site;
  const machines: Machine[] = [...servers, ...ring.nodes];
  const older = (): Machine[] => machines.filter(({ levelMax }) => levelMax < LEVEL_MAX);
  for (let rollBacks = site.between(0, 2); older().length > 1; ) {
    const machine = site.pick(older());
    await install(site, machine, LEVEL_MAX);
    if (site.chance(0.2)) await raiseTooEarly(site);
    if (rollBacks === 0 || site.chance(0.7)) continue;
    rollBacks--;
    world.counts.rollBacks++;
    await install(site, machine, LEVEL_MIN);
    world.expect(machine.problem() !== 'down', 'level', `${machine.id} cannot go back to the old release`);
  }
  for (const last of older()) {
    const canBeDown = last instanceof BlockMachine || servers.length > 1;
    if (canBeDown && site.chance(0.4)) await raiseWithout(site, last);
    await install(site, last, LEVEL_MAX);
  }
  if (site.chance(0.6)) await raise(site, false);
}

async function install(site: Site, machine: Machine, levelMax: number): Promise<void> {
  await machine.stop();
  machine.levelMax = levelMax;
  await site.sleep(site.between(0, 300));
  machine.start();
  await site.leader();
  await site.sleep(site.between(200, 600));
}

/** Repeats the request until a leader answers it. */
function request(site: Site, force: boolean): Promise<NonNullable<UpgradeReply['result']>> {
  return site.ask('the leader answers an upgrade', async ({ server }) => {
    const { result } = await server.upgrade({ dryRun: false, force });
    site.world.trace(`an upgrade gives ${JSON.stringify(result)}`);
    return result?.$case === 'notLeader' ? undefined : result;
  });
}

/** A machine runs the old release, so the check of the logs must find nothing of level 7. */
async function raiseTooEarly(site: Site): Promise<void> {
  await request(site, false);
}

async function raise(site: Site, force: boolean): Promise<void> {
  site.logs.isAtLastLevel = false;
  await site.until('recovery', 'the level is raised', async () => {
    const result = await request(site, force);
    return result.$case === 'levels' && result.value.level === LEVEL_MAX;
  });
}

/** Forces the upgrade while a machine is down. It comes back with the old release. */
async function raiseWithout(site: Site, machine: Machine): Promise<void> {
  const { world } = site;
  world.counts.forcedUpgrades++;
  await machine.stop();
  // Servers remember the release of a machine until they are restarted.
  for (const server of site.servers) if (server !== machine) await install(site, server, LEVEL_MAX);
  await site.sleep(REPORT_INTERVAL_MS);
  await raise(site, true);
  machine.start();
  await site.sleep(site.between(2_000, 3_000));
  if (machine instanceof BlockMachine) return;
  world.expect(site.problems().length > 0, 'health', `all is ok although ${machine.id} is left out`);
}
