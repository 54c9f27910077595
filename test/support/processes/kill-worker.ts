import { setTimeout as sleep } from 'node:timers/promises';
import { servingWorker } from './mount-processes.ts';
import { isAlive, until } from './test-cluster.ts';

export async function killWorker(directory: string): Promise<void> {
  const pid = await until('a worker serves', () => servingWorker(directory));
  process.kill(pid, 'SIGKILL');
  await until('the worker is dead', () => !isAlive(pid));
}

/** Kills each worker after one or two seconds. The result stops that, and counts the kills. */
export function keepKillingWorkers(directory: string): () => Promise<number> {
  let isStopped = false;
  const running = (async () => {
    for (let kills = 0; ; kills++) {
      await until('a worker serves', () => servingWorker(directory));
      await sleep(1000 + Math.random() * 1000);
      if (isStopped) return kills;
      await killWorker(directory);
    }
  })();
  return () => {
    isStopped = true;
    return running;
  };
}
