/**
 * Runs the long jobs of RingFS at the sizes N and 10 N, and prints what they cost. It is not part
 * of CI. Its status is 1 if a step exceeds its memory.
 *
 *     npm run test:large -- [JOB...] [--scale FACTOR]
 */
import { rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { printLines, table } from '../../src/text/output.ts';
import { enterSandbox } from '../support/sandbox/sandbox.ts';
import { BACKUP } from './backup.ts';
import type { Job, Step } from './job.ts';
import { METADATA } from './metadata.ts';
import { NODES } from './nodes.ts';

const JOBS: readonly Job[] = [BACKUP, NODES, METADATA];

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { scale: { type: 'string', default: '1' } },
});
const scale = Number(values.scale);
if (!(scale > 0) || positionals.some((name) => !JOBS.some((job) => job.name === name))) {
  throw new Error(
    `usage: [JOB...] [--scale FACTOR]; the jobs are ${JOBS.map(({ name }) => name).join(', ')}`,
  );
}
const sandbox = enterSandbox(tmpdir());
process.on('exit', () => rmSync(sandbox, { recursive: true, force: true }));

for (const job of JOBS.filter(({ name }) => positionals.length === 0 || positionals.includes(name))) {
  const steps: (Step & { readonly size: number })[] = [];
  for (const size of [1, 10].map((factor) => factor * Math.ceil(scale * job.size))) {
    for await (const step of job.run(size)) {
      console.error(`${job.name}: ${step.name} with ${size} ${job.unit} took ${step.peakMib} MiB`);
      steps.push({ ...step, size });
    }
  }
  const names = steps.map(({ name }) => name);
  const rows = steps
    .toSorted((a, b) => names.indexOf(a.name) - names.indexOf(b.name))
    .map(({ name, size, seconds, cpuSeconds, peakMib, reads, writes }) => [
      name,
      size,
      seconds.toFixed(1),
      cpuSeconds.toFixed(1),
      peakMib,
      reads,
      writes,
    ]);
  printLines(table([job.name, job.unit, 'seconds', 'CPU seconds', 'peak MiB', 'reads', 'writes'], rows));
  for (const { name, size } of steps.filter(({ peakMib }) => peakMib > job.peakMibMax)) {
    printLines([`FAILED: ${name} with ${size} ${job.unit} takes more than ${job.peakMibMax} MiB`]);
    process.exitCode = 1;
  }
}
