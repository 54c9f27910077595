/**
 * The process of `Worker` that runs the rows. It is also the load, so its CPU time is the client's.
 */
import { existsSync, mkdirSync } from 'node:fs';
import { setTimeout as delay } from 'node:timers/promises';
import { watchOwnSeconds, watchSeconds } from '../compare/process-cpu.ts';
import type { Sample } from '../compare/results.ts';
import { fileSet, writeSet } from './file-sets.ts';
import { sumOfMetric } from './metrics.ts';
import { ALL_ROWS } from './plan.ts';
import { run } from './programs.ts';
import type { Turn } from './row.ts';
import type { RowJob } from './turns.ts';

/** Work that a system has put off counts for its CPU time, and must not hit the next system. */
const [REST_POLL_MS, REST_POLLS_MAX] = [50, 10];
/** A system rests if it has used at most one tick of the kernel's clock since the last poll. */
const REST_S = 0.015;

async function measure<T>(
  { system, sides, folder }: RowJob,
  work: () => T | Promise<T>,
): Promise<[T, Sample]> {
  await run('sync', '--file-system', folder);
  const commits = (): Promise<number> => sumOfMetric(system.metrics ?? [], 'ringfs_commits_total');
  const commitsBefore = await commits();
  const [gateway, servers] = [watchSeconds([sides.mounts, sides.gateways]), watchSeconds([sides.servers])];
  const ownSeconds = watchOwnSeconds();
  const startMs = performance.now();
  const result = await work();
  const [seconds, client] = [(performance.now() - startMs) / 1000, ownSeconds()];
  for (let polls = 0, before = -1; polls < REST_POLLS_MAX; polls++) {
    const used = gateway() + servers();
    if (used - before < REST_S) break;
    before = used;
    await delay(REST_POLL_MS);
  }
  const cpuS = { client, gateway: gateway(), servers: servers() };
  return [result, { seconds, cpuS, ...(system.metrics && { commits: (await commits()) - commitsBefore }) }];
}

async function takeTurn(job: RowJob): Promise<Sample> {
  let sample: Sample = { error: 'the row has timed nothing' };
  mkdirSync(job.folder, { recursive: true });
  const turn: Turn = {
    ...job,
    set: (shape, label) => fileSet(job.seed, `${job.step}-${label}`, shape, job.amount),
    source(set) {
      const directory = `${job.sources}/${set.name}`;
      if (!existsSync(directory)) writeSet(directory, set);
      return directory;
    },
    async timed(work) {
      const [result, measured] = await measure(job, work);
      sample = measured;
      return result;
    },
  };
  await ALL_ROWS.find(({ name }) => name === job.name)!.run(turn);
  return sample;
}

process.on('message', (job: RowJob) => {
  void takeTurn(job)
    .catch((error: Error) => ({ error: error.message.split('\n')[0]! }))
    .then((sample) => process.send!(sample));
});
process.on('disconnect', () => process.exit());
