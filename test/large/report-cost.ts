/** Loaded into a measured command. It writes the cost to the descriptor 3 at the exit. */
import { writeSync } from 'node:fs';
import { isMainThread } from 'node:worker_threads';
import type { Cost } from './job.ts';
import { figureOf } from './proc-figures.ts';

/** The calls of the shell script before the exec count for this process too. */
const READS_BEFORE = figureOf(process.pid, 'io', 'syscr');
const WRITES_BEFORE = figureOf(process.pid, 'io', 'syscw');

function report(): void {
  const { user, system } = process.cpuUsage();
  const cost: Cost = {
    seconds: process.uptime(),
    cpuSeconds: (user + system) / 1e6,
    // The peak of getrusage(2) would include that of the parent before the exec.
    peakMib: Math.round(figureOf(process.pid, 'status', 'VmHWM') / 1024),
    reads: figureOf(process.pid, 'io', 'syscr') - READS_BEFORE,
    writes: figureOf(process.pid, 'io', 'syscw') - WRITES_BEFORE,
  };
  writeSync(3, JSON.stringify(cost));
}

if (isMainThread) process.on('exit', report);
