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
import { type Item, type Result, resultOf } from './results.ts';
import { type BenchTarget, ClusterTarget, DirectoryTarget } from './targets.ts';

/** Measures a mount or any other directory, or the cluster without a mount. Removes its files. */
export async function runBench(directory: string | undefined, flags: BenchFlags): Promise<void> {
  const name = `ringfs-bench-${toHex(systemRandom.bytes(4))}`;
  const stop = new AbortController();
  void stopSignal().then((signal) => stop.abort(new CliError(`stopped by ${signal}; its files are removed`)));
  if (directory !== undefined) {
    const isDirectory = await stat(directory).then(
      (found) => found.isDirectory(),
      () => false,
    );
    if (!isDirectory) {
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
