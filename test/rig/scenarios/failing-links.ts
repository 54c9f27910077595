import { JUMBO_FRAMES } from '../cluster.ts';
import { handedOver, survive } from '../half-failure.ts';
import type { Scenario } from '../scenario.ts';

const SLOW_MEGABITS = 8;
const STANDARD_MTU = 1_500;

const slowLink = (name: string, isLeader: boolean): Scenario => ({
  name,
  summary: `the link of ${isLeader ? 'the leader' : 'a follower'} carries only ${SLOW_MEGABITS} Mbit/s`,
  cluster: JUMBO_FRAMES,
  chaos: 'servers',
  marksSpans: true,
  async run(stage) {
    const server = isLeader ? await stage.leader() : stage.some(await stage.followers());
    await survive(stage, {
      server,
      part: 'network',
      what: `carries ${SLOW_MEGABITS} Mbit/s`,
      begin: () => stage.rig.link(server).slowDown(SLOW_MEGABITS),
      ...(isLeader && { answered: () => handedOver(stage, server) }),
    });
  },
});

const mtuBlackHole: Scenario = {
  name: 'mtu-black-hole',
  summary: "all machines use jumbo frames, and the leader's port of the switch drops them",
  cluster: JUMBO_FRAMES,
  chaos: 'servers',
  marksSpans: true,
  async run(stage) {
    const server = await stage.leader();
    await survive(stage, {
      server,
      part: 'network',
      what: `drops packets above ${STANDARD_MTU} bytes`,
      begin: () => stage.rig.link(server).dropAbove(STANDARD_MTU),
      answered: () => handedOver(stage, server),
    });
  },
};

export const FAILING_LINKS: readonly Scenario[] = [
  slowLink('slow-follower-link', false),
  slowLink('slow-leader-link', true),
  mtuBlackHole,
];
