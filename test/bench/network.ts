/**
 * `npm run bench` measures RingFS beside the installed peers, with a network between mounts and
 * servers, and writes the figures into the documents. `network/options.ts` has the options.
 *
 * It needs root, /dev/net/tun, iproute2, util-linux, git, python3, sqlite3, unzip, and C headers in
 * /usr/include. Exit status 1 if a case has failed on RingFS, if a row has failed on any system, or
 * if the run was cut short.
 */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import * as fs from 'node:fs';
import path from 'node:path';
import type { InterfaceResults, Saved } from './compare/results.ts';
import { checkMachine } from './network/machine.ts';
import { type Options, optionsOf, USAGE } from './network/options.ts';
import { figureOf } from './report/figures.ts';
import { detailTable, hasFailure } from './report/interfaces.ts';
import { loadResults, loadSaved, publish, saveResults } from './report/publish.ts';
import { allTables } from './report/tables.ts';

/**
 * Runs `lab.ts` as the first process of new PID, mount and network namespaces. When it ends, the
 * kernel removes all its processes, mounts and devices. It ends when its standard input closes, so
 * it does not outlive this process. Returns whether the run was complete.
 */
async function runLab(options: Options, scratch: string): Promise<boolean> {
  const namespaces = ['--pid', '--fork', '--kill-child', '--mount-proc', '--net'];
  const program = [
    process.execPath,
    `${import.meta.dirname}/network/lab.js`,
    JSON.stringify(options),
    scratch,
  ];
  const lab = spawn('unshare', [...namespaces, ...program], {
    // Ctrl-C must not reach the systems, or their cases would count as failed.
    detached: true,
    stdio: ['pipe', 'inherit', 'inherit'],
    // No proxy, credential or setting of the user reaches a system.
    env: {
      PATH: `${path.dirname(process.execPath)}:${process.env['PATH']}`,
      HOME: scratch,
      TMPDIR: scratch,
      AWS_EC2_METADATA_DISABLED: 'true',
      RINGFS_CONFIG_DIR: `${scratch}/etc`,
      RINGFS_RUN_DIR: `${scratch}/run`,
      RINGFS_UNSENT_DIR: `${scratch}/unsent`,
    },
  });
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => lab.stdin.destroy());
  const leftMs = options.minutes === undefined ? undefined : 60_000 * options.minutes - performance.now();
  const timer = leftMs === undefined ? undefined : setTimeout(() => lab.stdin.destroy(), Math.max(0, leftMs));
  const [status] = await once(lab, 'exit');
  clearTimeout(timer);
  return status === 0;
}

function report(options: Options, results: Saved, isComplete: boolean): void {
  if (results.passes !== undefined) {
    const names = results.systems.map(({ name }) => name);
    for (const pass of results.passes) console.log(`At ${pass.rttMs} ms:\n\n${allTables(pass, names)}\n`);
    const cases = results.passes.flatMap((pass) => pass.cases);
    if (cases.some((result) => figureOf(result, names[0]!) === undefined)) process.exitCode = 1;
  }
  if (results.interfaces !== undefined) {
    console.log(detailTable(results.interfaces));
    if (results.interfaces.rows.some(hasFailure)) process.exitCode = 1;
  }
  if (options.writes && isComplete && results.passes !== undefined) publish(results);
  else console.error(`bench: ${isComplete ? '' : 'the run was cut short; '}the documents are unchanged`);
}

function added(earlier: Saved, found: Saved): Saved {
  if (earlier.passes === undefined) return found;
  return {
    ...earlier,
    ...(found.interfaces && { interfaces: found.interfaces }),
    passes: [...earlier.passes, ...(found.passes ?? [])],
  };
}

/** Each pass gets new systems, so that its first round is cold. */
async function measure(options: Options): Promise<void> {
  checkMachine(options);
  const labs: Options[] = [
    ...(options.hasCases ? options.passes : []).map(
      (pass): Options => ({ ...options, passes: [pass], rows: undefined }),
    ),
    ...(options.rows === undefined ? [] : [options]),
  ];
  let results: Saved = {};
  let isComplete = true;
  for (const lab of labs) {
    const scratch = fs.mkdtempSync(`${options.directory}/ringfs-bench-`);
    const [earlier, file] = [results, `${scratch}/results.json`];
    const collect = (): void => {
      if (!fs.existsSync(file)) return;
      results = added(earlier, loadSaved(file));
      if (options.json !== undefined) saveResults(options.json, results);
    };
    const watcher = fs.watch(scratch, (_, name) => name === path.basename(file) && collect());
    try {
      isComplete = await runLab(lab, scratch);
      collect();
    } finally {
      watcher.close();
      fs.rmSync(scratch, { recursive: true });
    }
    if (!isComplete) break;
  }
  if (!isComplete) process.exitCode = 1;
  report(options, results, isComplete);
}

function rowsIn(file: string): InterfaceResults {
  const { interfaces } = loadSaved(file);
  if (interfaces === undefined) throw new Error(`${file} has no rows of the interfaces`);
  return interfaces;
}

try {
  const options = optionsOf(process.argv.slice(2));
  if (options === 'help') console.log(USAGE);
  else if ('rowFiles' in options) publish(loadResults(), options.rowFiles.map(rowsIn));
  else await measure(options);
} catch (error) {
  console.error(`bench: ${(error as Error).message}`);
  process.exitCode = 2;
}
