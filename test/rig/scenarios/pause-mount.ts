import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { MOUNT_PATIENCE_MS, SESSION_TTL_MS } from '../../../src/base/limits.ts';
import type { Scenario, Stage } from '../scenario.ts';

/** A pause lasts this much longer than the cluster waits. `--scale` does not shorten it. */
const MARGIN_MS = 5_000;

/** The last line that a worker prints. Rejects if the worker fails. */
async function lastLine(worker: ChildProcess): Promise<string> {
  let output = '';
  worker.stdout?.on('data', (data) => {
    output += data;
  });
  const [status] = await once(worker, 'close');
  if (status !== 0) throw new Error(`a worker has failed: ${output}`);
  return output.trim().split('\n').at(-1) ?? '';
}

/** A program saves files without fsync, while its mount stands still and another mount looks. */
async function pause(stage: Stage, mount: string, other: string, pauseMs: number): Promise<void> {
  const { rig } = stage;
  const name = `unsynced-${stage.elapsedMs}`;
  const saver = rig.worker(mount, ['saver', name]);
  const report = lastLine(saver);
  await Promise.race([sleep(MARGIN_MS), report]);
  await rig.signal(mount, 'SIGSTOP');
  stage.note(`paused ${mount} for ${pauseMs / 1000} s`);
  await Promise.all([sleep(pauseMs), lastLine(rig.worker(other, ['saved', `${name}:0`]))]);
  await rig.signal(mount, 'SIGCONT');
  await stage.worksOn(mount);
  saver.stdin?.end();
  const { value: count } = JSON.parse(await report) as { readonly value: string };
  await lastLine(rig.worker(other, ['saved', `${name}:${count}`]));
  stage.note(`${other} has all ${count} files that ${mount} has closed`);
}

export const pauseMount: Scenario = {
  name: 'pause-mount',
  summary: 'a mount is paused (SIGSTOP) until it is absent, and then until another mount evicts it',
  async run(stage) {
    const mount = stage.some(stage.rig.mounts);
    const other = stage.some(stage.rig.mounts.filter((name) => name !== mount));
    await pause(stage, mount, other, SESSION_TTL_MS + MARGIN_MS);
    await stage.losingLocks([mount], () => pause(stage, mount, other, MOUNT_PATIENCE_MS + 2 * MARGIN_MS));
  },
};
