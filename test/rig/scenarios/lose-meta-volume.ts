import type { Scenario } from '../scenario.ts';

export const loseMetaVolume: Scenario = {
  name: 'lose-meta-volume',
  summary: 'the leader loses its volume for good, and a new server replaces it',
  cluster: { spares: 1 },
  async run(stage) {
    const { rig } = stage;
    const lost = await stage.leader();
    await rig.kill(lost);
    await rig.loseVolume(lost);
    stage.note(`killed the leader, ${lost}, and emptied its volume`);
    stage.note(`${await stage.otherLeader(lost)} leads`);
    rig.forget(lost);
    await rig.operate(rig.metas, 'cluster', 'remove', lost);
    stage.note(`removed ${lost} as a member and as a block node`);
    const [added] = rig.spares;
    await rig.join(added!, 'meta,block');
    await rig.operate(rig.metas, 'cluster', 'add', `${added}=${rig.address(added!)}`);
    stage.note(`${added} joined, and votes`);
  },
};
