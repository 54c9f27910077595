/**
 * Snapshots and `du` of a large tree, on one server. The files are empty, in directories of 1,000.
 * The cluster stays in DIR, so each step can run by itself, and `fill` goes on where it has ended.
 *
 * - fill: makes the files.
 * - time: the calls of the library, on a quiet cluster and then beside four mounts that write.
 * - bytes: what one snapshot adds to a dump.
 *
 *     node dist/test/bench/large-tree.js --directory DIR [--files N] [--base-port PORT] [STEP...]
 */

import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync } from 'node:fs';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { MetaClient } from '../../src/client/meta/meta-client.ts';
import { useAdministratorKeys } from '../../src/daemon/keys.ts';
import { metaConnector } from '../../src/io/grpc/connectors.ts';
import { ownKeyFile } from '../../src/io/os/own-clusters.ts';
import { systemRandom } from '../../src/io/os/system-random.ts';
import { SystemTimers } from '../../src/io/os/system-timers.ts';
import { connect } from '../../src/library/index.ts';
import { bytes, mkdir, mkfile } from '../support/namespace/namespace-ops.ts';
import { RecordingLogger } from '../support/output/recording-logger.ts';
import { RINGFS_SCRIPT, shAsync } from '../support/processes/test-cluster.ts';
import { percentile, rounded } from './bench-servers.ts';
import { storedBytes } from './stored-bytes.ts';

const FILES_PER_DIRECTORY = 1_000;
const FILES_PER_COMMIT = 500;
const ROUNDS = 11;
const MOUNTS = 4;
/** The mounts gather new changes for so long before each round. */
const BUSY_MS = 300;
/** Writes files of 4 KiB as fast as it can, and says when it has begun. */
const WRITER = `for (let i = 0; ; i++) {
  fs.writeFileSync(String(i), crypto.randomBytes(4096));
  if (i === 100) console.log();
}`;

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    directory: { type: 'string' },
    files: { type: 'string', default: '1000000' },
    'base-port': { type: 'string', default: '33000' },
  },
});
const { directory = assert.fail('name a directory for the cluster with --directory') } = values;
const files = Number(values.files);
const data = path.join(directory, 'data');
const addresses = [`127.0.0.1:${values['base-port']}`];
const mounts = Array.from({ length: MOUNTS }, (_, at) => path.join(directory, `mount${at}`));
const run = Date.now().toString(36);
const ringfs = (args: string): Promise<string> => shAsync(`'${RINGFS_SCRIPT}' ${args}`);
const library = () => connect({ servers: addresses, keyFile: ownKeyFile(data) });

async function fill(): Promise<object> {
  useAdministratorKeys(ownKeyFile(data));
  const parts = { timers: new SystemTimers(), random: systemRandom, logger: new RecordingLogger() };
  const meta = new MetaClient({ connector: metaConnector(), ...parts }, { addresses, clientName: 'bench' });
  const madeDirectory = async (parent: Ino, name: string): Promise<{ ino: number; size: number }> =>
    (await meta.lookup(parent, bytes(name))) ?? {
      ino: (await meta.commit([mkdir(parent, name)])).results[0]!.ino,
      size: 0,
    };
  const top = (await madeDirectory(ROOT_INO, 'tree')).ino as Ino;
  for (let first = 0; first < files; first += FILES_PER_DIRECTORY) {
    const { ino, size } = await madeDirectory(top, `d${first}`);
    const commits = [];
    for (let at = size; at < FILES_PER_DIRECTORY; at += FILES_PER_COMMIT) {
      commits.push(Array.from({ length: FILES_PER_COMMIT }, (_, i) => mkfile(ino, `file-${at + i}`)));
    }
    for (const ops of commits) await meta.commit(ops);
  }
  await meta.close();
  return { files };
}

async function timesOf(
  before: (round: number) => Promise<unknown>,
  work: (round: number) => Promise<unknown>,
): Promise<object> {
  const timesMs: number[] = [];
  for (let round = 0; round < ROUNDS; round++) {
    await before(round);
    const startMs = performance.now();
    await work(round);
    timesMs.push(rounded(performance.now() - startMs, 1));
  }
  const sorted = timesMs.toSorted((a, b) => a - b);
  return { first: timesMs[0], median: percentile(sorted, 0.5), max: sorted.at(-1) };
}

async function besideWriters<T>(work: () => Promise<T>): Promise<T> {
  const writers = mounts.map((mount, at) => {
    const cwd = path.join(mount, 'tree', `busy-${run}-${at}`);
    mkdirSync(cwd);
    return spawn(process.execPath, ['-e', WRITER], { cwd, stdio: ['ignore', 'pipe', 'inherit'] });
  });
  const ended = Promise.all(writers.map((writer) => once(writer, 'exit')));
  try {
    await Promise.race([ended, Promise.all(writers.map((writer) => once(writer.stdout, 'data')))]);
    const result = await work();
    assert(
      writers.every(({ exitCode }) => exitCode === null),
      'the mounts were busy to the end',
    );
    return result;
  } finally {
    for (const writer of writers) writer.kill();
    await ended;
  }
}

async function time(): Promise<object> {
  const others = mounts.slice(1);
  const tree = await library();
  try {
    await Promise.all(
      others.map((at) => ringfs(`mount --data '${data}' '${at}' -o nosharecache,log='${at}.log'`)),
    );
    const change = (round: number) => tree.write(`/tree/d0/${run}-${round}`, 'x');
    const snapshot = (kind: string) => (round: number) =>
      tree.snapshots.create(`${run}-${kind}-${round}`, '/tree', { strict: true });
    const duMs = await timesOf(change, async () => assert((await tree.usage('/tree')).files > files));
    const snapshotMs = await timesOf(change, snapshot('quiet'));
    const busySnapshotMs = await besideWriters(() => timesOf(() => sleep(BUSY_MS), snapshot('busy')));
    return { files: (await tree.usage('/tree')).files, duMs, snapshotMs, busySnapshotMs };
  } finally {
    await tree.close();
    await Promise.allSettled(others.map((mount) => ringfs(`umount '${mount}'`)));
  }
}

async function addedBytes(): Promise<object> {
  const before = await storedBytes(data);
  await ringfs(`snapshot create /tree ${run} --data '${data}'`);
  const added = [...(await storedBytes(data))].map(([name, now]) => [name, now - (before.get(name) ?? 0)]);
  return { addedBytes: Object.fromEntries(added.filter(([, change]) => change !== 0)) };
}

const STEPS: Record<string, () => Promise<object>> = { fill, time, bytes: addedBytes };
// The client's timers do not keep the process alive.
const alive = setInterval(() => undefined, 60_000);
try {
  for (const mount of mounts) mkdirSync(mount, { recursive: true });
  await ringfs(
    `up --detach --nodes 1 --data '${data}' --mount '${mounts[0]}' --base-port ${values['base-port']}`,
  );
  for (const name of positionals.length > 0 ? positionals : Object.keys(STEPS)) {
    const step = STEPS[name] ?? assert.fail(`the steps are ${Object.keys(STEPS).join(', ')}`);
    process.stdout.write(`${JSON.stringify(await step())}\n`);
  }
} finally {
  clearInterval(alive);
  await ringfs(`down --data '${data}'`);
}
