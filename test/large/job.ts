import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import { environment, RINGFS_SCRIPT } from '../support/processes/test-cluster.ts';

export interface Cost {
  readonly seconds: number;
  readonly cpuSeconds: number;
  /** Resident memory. */
  readonly peakMib: number;
  /** System calls, also those that the page cache answers. */
  readonly reads: number;
  readonly writes: number;
}

export interface Step extends Cost {
  readonly name: string;
}

/** To add one, list it in main.ts. */
export interface Job {
  readonly name: string;
  /** N, and what it counts. */
  readonly size: number;
  readonly unit: string;
  readonly peakMibMax: number;
  /** Builds its data, measures its steps, and removes all that it has made. */
  run(size: number): AsyncIterable<Step>;
}

/** Runs a command of ringfs as a user does, and fails unless it succeeds. */
export async function measured(name: string, ...args: string[]): Promise<Step> {
  const child = spawn(RINGFS_SCRIPT, args, {
    stdio: ['ignore', 'ignore', 'pipe', 'pipe'],
    env: { ...environment(), NODE_OPTIONS: `--import=${new URL('./report-cost.js', import.meta.url)}` },
  });
  const [[status], errors, cost] = await Promise.all([
    once(child, 'close'),
    text(child.stderr!),
    text(child.stdio[3] as Readable),
  ]);
  assert.equal(status, 0, `ringfs ${args.join(' ')}\n${errors}`);
  return { name, ...(JSON.parse(cost) as Cost) };
}
