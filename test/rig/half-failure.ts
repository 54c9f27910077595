import { type Part, untilNamed, untilOk } from './diagnosis.ts';
import type { Stage } from './scenario.ts';
import type { Second } from './workload.ts';

/** Seconds of work from which a speed is computed. */
const MEASURED_SECONDS = 8;

/** A fault of one part of one server, whose process goes on. */
export interface HalfFailure {
  readonly server: string;
  readonly part: Part;
  /** What the part does, such as `hangs`. */
  readonly what: string;
  /** Returns a function that ends the fault. */
  begin(): Promise<() => Promise<void>>;
  /** Waits for what the cluster must do about the fault. */
  answered?(): Promise<void>;
}

export async function handedOver(stage: Stage, leader: string): Promise<void> {
  stage.note(`${await stage.otherLeader(leader)} leads`);
}

/** The whole seconds of work while `wait` lasts. */
async function secondsOf(stage: Stage, wait: () => Promise<void>): Promise<readonly Second[]> {
  const first = Math.ceil(stage.elapsedMs / 1000);
  await wait();
  return stage.workload.seconds.slice(first, Math.floor(stage.elapsedMs / 1000));
}

const speedOf = (seconds: readonly Second[]): number =>
  seconds.reduce((sum, { done }) => sum + done, 0) / Math.max(1, seconds.length);

/**
 * While the fault lasts, the status must name it and both mounts must work. Afterwards the cluster
 * must become `ok` without a command, and without a restart of the server.
 */
export async function survive(stage: Stage, failure: HalfFailure): Promise<void> {
  const { rig, workload } = stage;
  const { server, part, what } = failure;
  const subject = `the ${part} of ${server}`;
  const pid = await rig.pid(server);
  const measured = (): Promise<readonly Second[]> => secondsOf(stage, () => stage.hold(MEASURED_SECONDS));
  const before = await measured();
  await stage.during(`${subject} ${what}`, async () => {
    const first = Math.floor(stage.elapsedMs / 1000);
    const mend = await failure.begin();
    try {
      stage.note(`${subject} ${what}`);
      await untilNamed(stage, server, part);
      await failure.answered?.();
      for (const mount of rig.mounts) await stage.worksOn(mount);
      const speed = speedOf(await measured()) / speedOf(before);
      const waitMs = Math.max(...workload.seconds.slice(first).map(({ longestMs }) => longestMs));
      const then = Number.isFinite(speed) ? `, and then had ${speed.toFixed(2)} of their speed` : '';
      stage.note(`programs waited at most ${(waitMs / 1000).toFixed(1)} s${then}`);
    } finally {
      await mend();
    }
    stage.note(`${subject} works again`);
    if ((await rig.pid(server)) !== pid) throw new Error(`${server} was restarted`);
  });
  await untilOk(stage);
}
