import { listSessions } from '../../../src/core/namespace/read.ts';
import { Command } from '../../../src/gen/ringfs/v1/namespace.ts';
import { openSessionCommand } from '../../support/raft/replica-cluster.ts';
import { RaftLinks } from '../cluster/links.ts';
import { Over, Passage } from '../harness/passage.ts';
import type { RunResult, Simulator } from '../harness/simulator.ts';
import { Violation, World } from '../harness/world.ts';
import { hasRightRows, RepairChecks } from './checks.ts';
import { breakThings, damageVoter } from './faults.ts';
import { CLUSTER_ID, Machine, type Mistake, type Site } from './machine.ts';
import { DEFAULTS, FAULTS, noCounts, PROFILES, type RepairOptions } from './options.ts';

/** A server that was repaired many times waits long before its next repair. */
const SETTLE_MS = 900_000;
const PROPOSAL_PAUSE_MS = 100;
const CLIENT_BYTES = 3_000;

export interface RunOptions {
  readonly mistake?: Mistake;
  readonly onTrace?: (line: string) => void;
}

/**
 * Replicas under their supervisors, whose logs, rows and disks are damaged, lost and swapped.
 * Raft's promises must hold throughout. Afterwards all replicas must be whole, without any command.
 */
export async function runRepair(
  seed: number,
  options: RepairOptions,
  { mistake, onTrace }: RunOptions = {},
): Promise<RunResult> {
  const counts = noCounts();
  const world = Object.assign(new World(seed, onTrace === undefined ? {} : { onTrace }), { options, counts });
  const machines = new Map<string, Machine>();
  const voters = world.random('voters');
  const site: Site = {
    ...{ world, options, counts, machines, mistake },
    links: new RaftLinks(world, CLUSTER_ID),
    checks: new RepairChecks(world),
    onVote: (voter) => damageVoter(site, voter, voters),
  };
  for (let i = 1; i <= options.servers; i++) machines.set(`s${i}`, new Machine(site, `s${i}`));
  const passage = new Passage(world);
  try {
    for (const machine of machines.values()) machine.start();
    const kept = work(site);
    await passage.until(
      () => counts.commits > 0,
      60_000,
      () => 'the cluster does not begin',
    );
    breakThings(site);
    await passage.pass(options.seconds * 1_000);
    world.healing = true;
    world.trace('all faults are over');
    site.links.calm();
    if (options.reckless === 1) await passage.pass(15_000);
    else await settle(site, passage, kept);
  } catch (error) {
    if (!(error instanceof Over)) {
      world.fail(new Violation('simulation', `the simulator itself failed: ${(error as Error).stack}`));
    }
  }
  counts.simulatedMs = world.nowMs;
  return { seed, violation: world.violation, counts, digest: world.digest() };
}

/** Opens sessions and ends most of them. Returns those that were acknowledged and must stay. */
function work({ world, machines, checks, counts }: Site): Set<number> {
  const random = world.random('work');
  const kept = new Set<number>();
  const doomed: number[] = [];
  let number = 0;
  const propose = (): void => {
    if (world.healing) return;
    world.queue.after(random.below(PROPOSAL_PAUSE_MS), propose);
    const leaders = [...machines.values()].flatMap(({ replica }) =>
      replica?.isLeader() === true ? replica : [],
    );
    const ends = doomed.length > 3 && random.below(2) === 0;
    const command = ends
      ? Command.encode({
          body: { $case: 'expireSessions', value: { sessions: doomed.splice(0, 2) } },
        }).finish()
      : openSessionCommand(++number, CLIENT_BYTES);
    leaders[random.below(leaders.length)]?.propose(command).then(
      ({ index, term }) => {
        counts.commits += 1;
        checks.acknowledged(index, term);
        if (ends) return;
        if (random.below(5) === 0) kept.add(index);
        else doomed.push(index);
      },
      () => undefined,
    );
  };
  propose();
  return kept;
}

async function settle({ world, machines }: Site, passage: Passage, kept: ReadonlySet<number>): Promise<void> {
  const all = [...machines.values()];
  const isWhole = ({ replica, drive }: Machine): boolean => {
    const leader = all.find((machine) => machine.replica?.isLeader() === true)?.replica?.status();
    if (leader === undefined || replica?.appliedIndex() !== leader.lastIndex) return false;
    return replica.health().status === 'ok' && hasRightRows(drive.memory);
  };
  const problems = (): string =>
    all
      .filter((one) => !isWhole(one))
      .map(({ id, problem }) => `${id}: ${problem}`)
      .join('; ');
  const limitMs = all.some(({ problem }) => problem.includes('readmit')) ? SETTLE_MS : SETTLE_MS / 10;
  await passage.until(() => all.every(isWhole), limitMs, problems, 500);
  for (const { id, replica, drive } of all) {
    if (drive.isReplaced) world.fail(new Violation('old-disk', `${id} is a member with a replaced disk`));
    const sessions = await passage.resolve(listSessions(replica!.state), 1_000, () => 'the sessions');
    const lost = [...kept].filter((index) => !sessions.some(({ session }) => session === index));
    if (lost.length > 0) {
      world.fail(new Violation('lost-commit', `${id} lacks the entries ${lost.join(' ')}`));
    }
  }
}

export const REPAIR: Simulator = {
  description: 'replicas that repair themselves',
  defaults: DEFAULTS,
  profiles: PROFILES,
  faults: FAULTS,
  sizes: [['seconds', [5, 10, 15, 20]]],
  totals: [
    ['commits', 'commits'],
    ['damages', 'damages'],
    ['logs salvaged', 'salvages'],
    ['new disks', 'wipes'],
    ['old disks', 'oldDisks'],
    ['stores shut out', 'shutOut'],
    ['stores renewed', 'renewals'],
    ['disk faults', 'diskFaults'],
  ],
  run: (seed, options, more) => runRepair(seed, options as RepairOptions, more),
};
