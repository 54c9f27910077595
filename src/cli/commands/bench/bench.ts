import { stat } from 'node:fs/promises';
import { withFiles } from '../../../admin/file-session.ts';
import { forEachLimited } from '../../../base/async.ts';
import { toHex } from '../../../base/bytes.ts';
import { MIB } from '../../../base/limits.ts';
import { systemRandom } from '../../../io/os/system-random.ts';
import { CliError } from '../../../text/cli-error.ts';
import { report, table } from '../../../text/output.ts';
import { PROGRESS_DELAY_MS, ProgressBar } from '../../../text/progress-bar.ts';
import { stopSignal } from '../../../text/until-signal.ts';
import type { BenchFlags } from '../../definitions/diagnosis.ts';
import { type BenchTarget, ClusterTarget, DirectoryTarget } from './targets.ts';

/**
 * Big files: 100 MiB/s is the speed of gigabit Ethernet, and 30 MiB/s that of an old disk. In
 * MiB/s.
 */
const BIG: Limits = { good: 100, fair: 30 };
/** Small files, in ms for each. People begin to wait for a build or a checkout above 50 ms. */
const SMALL: Readonly<Record<'write small' | 'read small' | 'stat', Limits>> = {
  'write small': { good: 10, fair: 50 },
  'read small': { good: 5, fair: 25 },
  stat: { good: 1, fair: 5 },
};

/** Measures a mount or any other directory, or the cluster without a mount. Removes its files. */
export async function runBench(directory: string | undefined, flags: BenchFlags): Promise<void> {
  const name = `ringfs-bench-${toHex(systemRandom.bytes(4))}`;
  const stop = new AbortController();
  void stopSignal().then((signal) => stop.abort(new CliError(`stopped by ${signal}; its files are removed`)));
  if (directory !== undefined) {
    if ((await stat(directory).catch(() => undefined))?.isDirectory() !== true) {
      throw new CliError(`${directory} is not a directory of this machine`, 'name a mount point');
    }
    return await measure(new DirectoryTarget(directory, name), flags, stop.signal);
  }
  await withFiles(flags, (writer) =>
    withFiles(flags, (reader) =>
      measure(new ClusterTarget(writer.files, reader.files, name), flags, stop.signal),
    ),
  );
}

async function measure(target: BenchTarget, flags: BenchFlags, signal: AbortSignal): Promise<void> {
  const bar = new ProgressBar({ quiet: flags.json, delayMs: PROGRESS_DELAY_MS });
  await target.prepare();
  try {
    const results = await steps(target, flags, signal, bar);
    bar.end();
    const { bigSize, smallSize, smallCount, jobs } = flags;
    const json = { target: target.what, bigSize, smallSize, smallCount, jobs, results };
    report(flags, json, linesOf(target.what, flags, results));
  } finally {
    bar.end();
    await target.remove();
  }
}

async function steps(
  target: BenchTarget,
  { bigSize, smallSize, smallCount, jobs }: BenchFlags,
  signal: AbortSignal,
  bar: ProgressBar,
): Promise<readonly Result[]> {
  const big = Array.from({ length: jobs }, (_, i) => `big-${i}`);
  const small = Array.from({ length: smallCount }, (_, i) => `small-${i}`);
  const results: Result[] = [];
  const run = async (
    item: Item,
    names: readonly string[],
    size: number,
    task: (name: string) => Promise<unknown>,
  ) => {
    let done = 0;
    const startMs = performance.now();
    await forEachLimited(names, jobs, async (name) => {
      signal.throwIfAborted();
      await task(name);
      bar.show(++done, names.length, item);
    });
    const ms = performance.now() - startMs;
    results.push(resultOf(item, { files: names.length, bytes: names.length * size, ms, jobs }));
  };
  await run('write big', big, bigSize, (name) => target.write(name, content(bigSize, signal)));
  await run('read big', big, bigSize, (name) => target.read(name));
  await run('write small', small, smallSize, (name) => target.write(name, content(smallSize, signal)));
  await run('read small', small, smallSize, (name) => target.read(name));
  await run('stat', small, smallSize, (name) => target.stat(name));
  return results;
}

/** Each piece differs from all others: a cluster stores equal blocks only once. */
function* content(size: number, signal: AbortSignal): Generator<Uint8Array, void> {
  for (let left = size; left > 0; left -= MIB) {
    signal.throwIfAborted();
    yield systemRandom.bytes(Math.min(left, MIB));
  }
}

function linesOf(what: string, { jobs }: BenchFlags, results: readonly Result[]): string[] {
  const rows = results.map(({ item, value, unit, costMs, verdict }) => [
    item,
    `${value.toFixed(1)} ${unit}`,
    `${costMs.toFixed(1)} ms/file`,
    verdict,
  ]);
  const note = `${what}, ${jobs} at a time; a write ends when the data is durable`;
  return [note, ...table(['item', 'value', 'cost', 'verdict'], rows)];
}

export type Item = 'write big' | 'read big' | 'write small' | 'read small' | 'stat';
export type Verdict = 'good' | 'fair' | 'slow';

export interface Result {
  readonly item: Item;
  readonly value: number;
  readonly unit: 'MiB/s' | 'files/s';
  /** Mean time of one file. */
  readonly costMs: number;
  readonly verdict: Verdict;
}

interface Limits {
  readonly good: number;
  readonly fair: number;
}

/** `jobs`: files that were worked on at the same time. */
function resultOf(
  item: Item,
  { files, bytes, ms, jobs }: { files: number; bytes: number; ms: number; jobs: number },
): Result {
  const seconds = Math.max(ms, 0.001) / 1000;
  const costMs = (ms * Math.min(jobs, files)) / files;
  if (item === 'write big' || item === 'read big') {
    const value = bytes / MIB / seconds;
    const verdict = value >= BIG.good ? 'good' : value >= BIG.fair ? 'fair' : 'slow';
    return { item, value, unit: 'MiB/s', costMs, verdict };
  }
  const limits = SMALL[item];
  const verdict = costMs <= limits.good ? 'good' : costMs <= limits.fair ? 'fair' : 'slow';
  return { item, value: files / seconds, unit: 'files/s', costMs, verdict };
}
