/** Loaded into a measured command. It writes the cost to the descriptor 3 at the exit. */
import { readFileSync, writeSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import type { Cost } from './job.ts';

const figureOf = (file: string, name: string): number =>
  Number(new RegExp(`${name}:\\s*(\\d+)`).exec(readFileSync(`/proc/self/${file}`, 'latin1'))?.[1]);

/** The calls of the shell script before the exec count for this process too. */
const [READS_BEFORE, WRITES_BEFORE] = [figureOf('io', 'syscr'), figureOf('io', 'syscw')];

function report(): void {
  const { user, system } = process.cpuUsage();
  const cost: Cost = {
    seconds: process.uptime(),
    cpuSeconds: (user + system) / 1e6,
    // The peak of getrusage(2) would include that of the parent before the exec.
    peakMib: Math.round(figureOf('status', 'VmHWM') / 1024),
    reads: figureOf('io', 'syscr') - READS_BEFORE,
    writes: figureOf('io', 'syscw') - WRITES_BEFORE,
  };
  writeSync(3, JSON.stringify(cost));
}

if (isMainThread) process.on('exit', report);
