/** The keeper and the worker of a mount. */
import assert from 'node:assert/strict';
import { hasWorker, type KeptMount } from '../../../mount/keeper/kept-mount.ts';
import { findMount } from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import { signalAll } from '../../../src/admin/discovery/processes.ts';
import { ringfsProcesses } from '../../../src/io/os/ringfs-processes.ts';

export async function keptAt(directory: string): Promise<KeptMount> {
  const mounted = await findMount(directory);
  return (mounted && (await keptMount(mounted))) ?? assert.fail(`${directory} has no keeper`);
}

/** The pid of the worker. Undefined during a takeover. */
export async function servingWorker(directory: string): Promise<number | undefined> {
  const kept = await keptAt(directory);
  return hasWorker(kept) ? kept.state.worker.pid : undefined;
}

/** A process, and then its workers if it is a keeper. */
export function withWorkers(pid: number): number[] {
  const workers = ringfsProcesses().filter(({ parent, args }) => parent === pid && args[0] === 'mount');
  return [pid, ...workers.map((worker) => worker.pid)];
}

/** Kills a mount for good. The keeper dies first, so no successor starts. */
export async function killMount(directory: string): Promise<void> {
  const { keeper, worker } = (await keptAt(directory)).state;
  signalAll([keeper.pid, worker.pid], 'SIGKILL');
}
