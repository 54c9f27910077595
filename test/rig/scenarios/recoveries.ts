import { rmSync } from 'node:fs';
import path from 'node:path';
import type { Rig } from '../rig.ts';
import type { Scenario, Stage } from '../scenario.ts';

/** Kills all servers and dumps each. Returns the one with the latest log, as operations.md says. */
async function killAndDump(stage: Stage): Promise<{ readonly server: string; readonly file: string }> {
  const { rig } = stage;
  await Promise.all(rig.servers.map((server) => rig.kill(server)));
  stage.note('killed all servers');
  const dumps = [];
  for (const server of rig.metas) {
    const file = rig.scratch(`${server}.dump`);
    const { term, index } = JSON.parse(await rig.onData(server, 'meta', 'dump', '--out', file, '--json')) as {
      term: number;
      index: number;
    };
    dumps.push({ server, file, term, index });
  }
  return dumps.sort((a, b) => b.term - a.term || b.index - a.index)[0]!;
}

const loseMetadata = (rig: Rig, server: string): void =>
  rmSync(path.join(rig.dataOf(server), 'meta'), { recursive: true });

async function loadDump(stage: Stage): Promise<void> {
  const { rig } = stage;
  const latest = await killAndDump(stage);
  const peers = rig.metas.map((server) => `${server}=${rig.address(server)}`).join();
  for (const server of rig.metas) {
    loseMetadata(rig, server);
    await rig.onData(
      server,
      'meta',
      'load',
      latest.file,
      '--id',
      server,
      '--peers',
      peers,
      '--beside-blocks',
    );
  }
  for (const server of rig.servers) await rig.start(server);
  stage.note(`loaded the dump of ${latest.server} on all servers; ${await stage.leader()} leads`);
}

async function recoverByForce(stage: Stage): Promise<void> {
  const { rig } = stage;
  const { server: survivor } = await killAndDump(stage);
  const lost = rig.metas.filter((server) => server !== survivor);
  await rig.onData(survivor, 'meta', 'recover', '--force-new-cluster');
  for (const server of lost) rig.forget(server);
  await rig.start(survivor);
  stage.note(`${await stage.leader()} leads alone`);
  for (const server of lost) {
    loseMetadata(rig, server);
    await rig.join(server, 'meta,block');
    await rig.operate([survivor], 'cluster', 'add', `${server}=${rig.address(server)}`);
    stage.note(`${server} joined, and votes`);
  }
}

/** A new epoch ends all sessions, and their locks. */
async function beginEpoch(stage: Stage, recover: (stage: Stage) => Promise<void>): Promise<void> {
  const { mounts } = stage.rig;
  await stage.losingLocks(mounts, () => recover(stage));
  for (const mount of mounts) await stage.worksOn(mount);
  stage.note('both mounts work in the new epoch');
}

export const restoreDump: Scenario = {
  name: 'restore-dump',
  summary: 'all metadata is replaced from a dump, while the mounts stay',
  run: (stage) => beginEpoch(stage, loadDump),
};

export const forcedRecovery: Scenario = {
  name: 'forced-recovery',
  summary: 'one server is made the only member, and the others join it, while the mounts stay',
  run: (stage) => beginEpoch(stage, recoverByForce),
};
