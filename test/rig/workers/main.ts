/**
 * One worker of the workload that checks a cluster during faults:
 *
 *     node dist/test/rig/workers/main.js KIND MOUNT NAME
 *
 * It works until its standard input ends, and reports its operations as lines of JSON
 * (protocol.ts).
 */
import { mkdir } from 'node:fs/promises';
import path from 'node:path';
import { check, recheck } from './check.ts';
import { emit, Inbox } from './emit.ts';
import { appender, CALM, reader, writer } from './files.ts';
import { hoard } from './hoard.ts';
import { names } from './names.ts';
import { banker, committer, counter, openBank, startCount } from './programs.ts';
import { saved, saver } from './unsynced.ts';

type Worker = (directory: string, name: string, inbox: Inbox) => Promise<void>;

/** These run until their standard input ends. */
const WORKERS: Readonly<Record<string, Worker>> = {
  writer,
  reader,
  appender,
  names,
  committer,
  banker,
  counter,
  saver,
  'calm-writer': (...args) => writer(...args, CALM),
  'calm-appender': (...args) => appender(...args, CALM),
};

/** These run once, before or after the others. */
const TASKS: Readonly<Record<string, (directory: string, name: string) => Promise<void>>> = {
  prepare: async (directory) => {
    await mkdir(directory);
    await startCount(directory);
    await openBank(directory);
  },
  check,
  recheck,
  hoard,
  saved,
};

const [kind = '', mount = '', name = ''] = process.argv.slice(2);
// The work is in a subdirectory. It does not exist while nothing is mounted, so no worker can write
// to the bare directory.
const directory = path.join(mount, 'work');
const [worker, task] = [WORKERS[kind], TASKS[kind]];
if ((worker ?? task) === undefined || mount === '') {
  process.stderr.write(
    `usage: main.js ${[...Object.keys(WORKERS), ...Object.keys(TASKS)].join('|')} MOUNT NAME\n`,
  );
  process.exit(2);
}
try {
  await task?.(directory, name);
  await worker?.(directory, name, new Inbox());
  process.exit(0);
} catch (error) {
  emit({ kind: 'failed', what: kind, ms: 0, error: String(error) });
  process.exit(1);
}
