import assert from 'node:assert/strict';
import { sh } from '../commands.ts';
import type { Scenario } from '../scenario.ts';

export const oldDiskImage: Scenario = {
  name: 'old-disk-image',
  summary: 'a follower starts from an older copy of its disk, catches up, and then the leader is killed',
  async run(stage) {
    const { rig } = stage;
    const server = stage.some(await stage.followers());
    const data = rig.dataOf(server);
    // A copy of a paused process's files is what a snapshot of its machine has.
    await rig.signal(server, 'SIGSTOP');
    await sh('cp', '-a', data, `${data}.image`).finally(() => rig.signal(server, 'SIGCONT'));
    stage.note(`took an image of the disk of ${server}`);
    await stage.hold(5);
    await stage.whole();
    const leader = await stage.leader();
    await rig.kill(server);
    await rig.loseVolume(server);
    await sh('cp', '-a', `${data}.image/.`, data);
    await rig.start(server);
    stage.note(`started ${server} from the image`);
    await stage.whole();
    // Only a leader that has had its acknowledgements can tell it of the loss.
    if (leader !== server && leader === (await stage.leader())) {
      assert.match(await rig.log(server), /started from an older copy of its data/);
    }
    const killed = await stage.leader();
    await rig.kill(killed);
    stage.note(`killed the leader, ${killed}; ${await stage.otherLeader(killed)} leads`);
    await stage.worksOn(stage.some(rig.mounts));
    await rig.start(killed);
    stage.note(`started ${killed}`);
  },
};
