import type { Scenario } from '../scenario.ts';

export const pauseLeader: Scenario = {
  name: 'pause-leader',
  summary: 'the leader is paused (SIGSTOP), replaced by another one, and resumed',
  chaos: 'servers',
  async run(stage) {
    const leader = await stage.leader();
    await stage.rig.signal(leader, 'SIGSTOP');
    stage.note(`paused the leader, ${leader}`);
    await Promise.all([stage.hold(8), stage.otherLeader(leader)]);
    await stage.rig.signal(leader, 'SIGCONT');
    stage.note(`resumed ${leader}`);
    await stage.hold(3);
  },
};
