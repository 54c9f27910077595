import type { VirtualTimers } from '../../support/clock/virtual-timers.ts';
import type { MountScene } from '../../support/meta/mount-scene.ts';
import type { Counts, RunResult } from './simulator.ts';
import { Violation, type World } from './world.ts';

interface SceneRun {
  readonly scene: MountScene;
  readonly counts: Counts;
  run(): Promise<void>;
}

/** Runs `run` in virtual time. Any error becomes the violation of the world. */
export async function play(
  world: World,
  timers: VirtualTimers,
  run: Pick<SceneRun, 'run'>,
  limitMs?: number,
): Promise<void> {
  timers.skipTurns();
  try {
    await timers.resolve(run.run(), limitMs);
  } catch (cause) {
    world.fail(cause instanceof Violation ? cause : new Violation('error', String(cause), { cause }));
  }
}

export async function playScene(world: World, run: SceneRun, limitMs?: number): Promise<RunResult> {
  const { timers } = run.scene.cluster;
  await play(world, timers, run, limitMs);
  const counts = { ...run.counts, simulatedMs: timers.nowMs() };
  return { seed: world.seed, violation: world.violation, counts, digest: world.digest() };
}
