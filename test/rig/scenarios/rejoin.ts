import assert from 'node:assert/strict';
import { mkdirSync, renameSync } from 'node:fs';
import { until } from '../commands.ts';
import { untilOk } from '../diagnosis.ts';
import type { Rig } from '../rig.ts';
import type { Scenario, Stage } from '../scenario.ts';

const WAIT_MS = 60_000;
/** Many election timeouts. */
const NO_LEADER_MS = 10_000;
const REJOIN = ['--rejoin'];

/** Moves the disk of a stopped server to the shelf, and gives it another one from there. */
function swapDisk(rig: Rig, server: string, shelve: string, insert: string): void {
  renameSync(rig.dataOf(server), rig.scratch(shelve));
  mkdirSync(rig.scratch(insert), { recursive: true });
  renameSync(rig.scratch(insert), rig.dataOf(server));
}

async function servesAll(stage: Stage, server: string): Promise<void> {
  await untilOk(stage);
  await stage.lead(server);
  await stage.workload.recheck(stage.some(stage.rig.mounts));
  stage.note(`the status is ok, and ${server} leads with all acknowledged files`);
}

async function withEmptyDisk(stage: Stage, server: string): Promise<void> {
  const { rig } = stage;
  await rig.kill(server);
  swapDisk(rig, server, 'old', 'new');
  await rig.start(server);
  await until(`${server} refuses to start`, WAIT_MS, async () => !(await rig.isRunning(server)));
  assert.match(await rig.log(server), /--rejoin/, 'the refusal names the flag');
  stage.note(`${server} has an empty disk, and refuses to start`);
  await rig.start(server, REJOIN);
  stage.note(`started ${server} with --rejoin`);
  await servesAll(stage, server);
  await rig.stop(server);
  await rig.start(server, REJOIN);
  stage.note(`restarted ${server} with the flag left on`);
  await servesAll(stage, server);
}

/** The old disk and a stale follower would be a majority that lacks the latest commits. */
async function withOldDisk(stage: Stage, server: string): Promise<void> {
  const { rig } = stage;
  const [stale, current] = rig.metas.filter((each) => each !== server) as [string, string];
  await rig.kill(stale);
  for (const mount of rig.mounts) await stage.worksOn(mount);
  await Promise.all([rig.kill(server), rig.kill(current)]);
  swapDisk(rig, server, 'new', 'old');
  await rig.start(server, REJOIN);
  await rig.start(stale);
  stage.note(`only ${server} with its old disk and ${stale} run; both lack the latest commits`);
  for (const endMs = stage.elapsedMs + NO_LEADER_MS; stage.elapsedMs < endMs; await stage.hold(0.5)) {
    assert.equal((await rig.status()).leader, null, 'the old disk has counted for a majority');
  }
  await rig.start(current);
  stage.note(`they have elected no leader; started ${current}, and ${await stage.leader()} leads`);
  await servesAll(stage, server);
}

export const rejoin: Scenario = {
  name: 'rejoin',
  summary: 'the leader returns with an empty disk under its old name; later its old disk is put back',
  marksSpans: true,
  async run(stage) {
    const server = await stage.leader();
    await stage.during('an empty disk', () => withEmptyDisk(stage, server));
    await stage.during('the old disk', () => withOldDisk(stage, server));
  },
};
