import assert from 'node:assert/strict';
import { readdirSync, readFileSync, readlinkSync, rmSync, writeFileSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ifReadable } from '../../../src/io/os/if-readable.ts';
import { LOOP_DISKS } from '../cluster.ts';
import { until } from '../commands.ts';
import { untilOk, untilStatus } from '../diagnosis.ts';
import type { Scenario, Stage } from '../scenario.ts';

const WAIT_MS = 60_000;
/** The latest time of each cut after a server has opened its first store. */
const CUTS_DURING_START_MS = [50, 300, 1_500];
const UNSYNCED = 'never synced';

/** The servers stop at once, and their disks lose all that was not synced. */
async function cutPower(stage: Stage, servers: readonly string[]): Promise<void> {
  const { rig } = stage;
  const controlOf = (server: string): string => path.join(rig.dataOf(server), 'control');
  // A running process could still act on the errors of its disk.
  await Promise.all(servers.map((server) => rig.signal(server, 'SIGSTOP')));
  for (const server of servers) {
    writeFileSync(controlOf(server), UNSYNCED);
    rig.disk(server).shutDown();
  }
  await Promise.all(servers.map((server) => rig.kill(server)));
  const lost = await Promise.all(
    servers.map(async (server) => {
      await rig.disk(server).unplug();
      await rig.disk(server).mount();
      const control = ifReadable(() => readFileSync(controlOf(server), 'utf8'));
      rmSync(controlOf(server), { force: true });
      return control !== UNSYNCED;
    }),
  );
  // The kernel may have written one of them back just in time.
  assert.ok(lost.includes(true), 'the power cut has lost no unsynced file, so it proves nothing');
}

async function start(stage: Stage, servers: readonly string[]): Promise<void> {
  for (const server of servers) await stage.rig.start(server);
}

async function opensItsStores({ rig }: Stage, server: string): Promise<void> {
  const descriptors = `/proc/${await rig.pid(server)}/fd`;
  const isOfData = (fd: string): boolean =>
    ifReadable(() => readlinkSync(path.join(descriptors, fd)))?.startsWith(rig.dataOf(server)) === true;
  await until(`${server} opens its stores`, WAIT_MS, async () => readdirSync(descriptors).some(isOfData));
}

async function namesAsDown(stage: Stage, off: readonly string[]): Promise<void> {
  const { rig } = stage;
  if (off.length === rig.servers.length) {
    // The command then fails, and names the addresses in its message.
    return await assert.rejects(rig.printedStatus(), ({ cause }: Error) =>
      off.every((server) => (cause as { stderr: string }).stderr.includes(rig.address(server))),
    );
  }
  await untilStatus(stage, `the status names ${off.join(', ')} as down`, WAIT_MS, ({ health, servers }) => {
    const down = servers.filter((row) => row.health === 'down').map(({ address }) => address);
    return health === 'down' && off.every((server) => down.includes(rig.address(server)));
  });
}

const powerCut = (name: string, summary: string, run: (stage: Stage) => Promise<void>): Scenario => ({
  name,
  summary,
  cluster: LOOP_DISKS,
  chaos: 'servers',
  marksSpans: true,
  async run(stage) {
    await stage.during(name, () => run(stage));
    await untilOk(stage);
  },
});

async function cutAll(stage: Stage): Promise<void> {
  const { servers } = stage.rig;
  await cutPower(stage, servers);
  stage.note('cut the power of all servers');
  await namesAsDown(stage, servers);
  await start(stage, servers);
  stage.note(`started them; ${await stage.leader()} leads`);
}

async function cutMajority(stage: Stage): Promise<void> {
  const { rig } = stage;
  const spared = stage.some(await stage.followers());
  const majority = rig.metas.filter((server) => server !== spared);
  await cutPower(stage, majority);
  stage.note(`cut the power of ${majority.join(', ')}`);
  await namesAsDown(stage, majority);
  // Its memory must not make up for what the others have lost.
  await rig.kill(spared);
  await start(stage, majority);
  stage.note(`killed ${spared}, and started the others; ${await stage.leader()} leads`);
  await stage.workload.recheck(stage.some(rig.mounts));
  stage.note(`read all acknowledged files without ${spared}`);
  await rig.start(spared);
}

async function cutDuringStart(stage: Stage): Promise<void> {
  const { servers } = stage.rig;
  await cutPower(stage, servers);
  stage.note('cut the power of all servers');
  for (const latestMs of CUTS_DURING_START_MS) {
    await start(stage, servers);
    await opensItsStores(stage, stage.some(servers));
    const afterMs = stage.random.below(latestMs);
    await sleep(afterMs);
    await cutPower(stage, servers);
    stage.note(`cut it again ${afterMs} ms after a server had begun to open its stores`);
  }
  await namesAsDown(stage, servers);
  await start(stage, servers);
  stage.note(`started them; ${await stage.leader()} leads`);
}

export const POWER_CUTS: readonly Scenario[] = [
  powerCut('power-cut', 'all servers lose their power, and their disks all unsynced data', cutAll),
  powerCut(
    'power-cut-majority',
    'the leader and a follower lose their power, and then serve alone',
    cutMajority,
  ),
  powerCut(
    'power-cut-at-start',
    'all servers lose their power, and again during their start',
    cutDuringStart,
  ),
];
