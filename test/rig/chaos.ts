import { seededRandom } from '../../src/base/random.ts';
import { type ClusterSpec, hasHardware, JUMBO_FRAMES, LOOP_DISKS } from './cluster.ts';
import type { Rig } from './rig.ts';
import { type Scenario, Stage } from './scenario.ts';
import { SCENARIOS } from './scenarios/all.ts';

export const chaosCluster = (form: Rig['form']): Partial<ClusterSpec> => ({
  ...(form === 'netns' && { ...LOOP_DISKS, ...JUMBO_FRAMES }),
  blocks: 2,
  // A short grace period, so that removed blocks free their space during the run.
  serverFlags: ['--gc-grace', '60'],
});

/**
 * A scenario that breaks servers, and possibly one that breaks a mount at the same time. More than
 * one server scenario at a time would exceed the faults that the design tolerates.
 */
export interface ChaosStep {
  readonly servers: string;
  readonly mount: string | undefined;
  /** Factor for all waits of these scenarios. */
  readonly scale: number;
  /** Determines which machines are hit. */
  readonly seed: number;
  /** Seconds without faults before this step. */
  readonly restSeconds: number;
}

const MOUNT_TOO = 1 / 3;
const REST_SECONDS_MAX = 10;
const SCALE = { least: 0.5, most: 2 };
/**
 * With all machines off, there is nothing to cut a mount off from. The scenarios of disks and links
 * need both mounts.
 */
const isAlone = ({ name, cluster }: Scenario): boolean => name === 'all-off' || hasHardware(cluster);

/** An endless sequence of steps. Equal seeds give equal sequences. */
export function* chaosSteps(seed: number, form: Rig['form']): Generator<ChaosStep, never> {
  const random = seededRandom(seed);
  const ofKind = (kind: Scenario['chaos']): readonly Scenario[] =>
    SCENARIOS.filter(({ chaos, cluster }) => chaos === kind && (form === 'netns' || !hasHardware(cluster)));
  const [servers, mounts] = [ofKind('servers'), ofKind('mount')];
  for (;;) {
    const scenario = servers[random.below(servers.length)]!;
    const mount = mounts[random.below(mounts.length)];
    const withMount = random.next() < MOUNT_TOO && !isAlone(scenario);
    yield {
      servers: scenario.name,
      mount: withMount ? mount?.name : undefined,
      scale: SCALE.least + random.next() * (SCALE.most - SCALE.least),
      seed: random.below(0x1_0000_0000),
      restSeconds: random.next() * REST_SECONDS_MAX,
    };
  }
}

async function perform(stage: Stage, name: string, scale: number, seed: number): Promise<void> {
  const scenario = SCENARIOS.find((one) => one.name === name)!;
  await scenario.run(
    new Stage(stage.rig, stage.workload, stage.timeline, { scale, random: seededRandom(seed) }),
  );
}

/** The steps as one scenario. Each step begins with a healthy cluster. */
export function chaos(minutes: number, seed: number, form: Rig['form']): Scenario {
  return {
    name: 'chaos',
    summary: `a random mixture for ${minutes} minutes`,
    cluster: chaosCluster(form),
    marksSpans: true,
    async run(stage) {
      stage.note(`seed ${seed}`);
      const endMs = stage.elapsedMs + minutes * 60_000;
      for (const step of chaosSteps(seed, form)) {
        await stage.hold(step.restSeconds);
        if (stage.elapsedMs >= endMs) return;
        await stage.during(
          [step.servers, step.mount].filter((name) => name !== undefined).join(' + '),
          async () => {
            await Promise.all([
              perform(stage, step.servers, step.scale, step.seed),
              step.mount === undefined ? undefined : perform(stage, step.mount, step.scale, step.seed),
            ]);
          },
        );
      }
    },
  };
}
