/**
 * The time to take a snapshot of a large tree, to remove the tree beside it, and to restore it. The
 * files have 100 bytes each, in directories of 1,000. The same tree is also removed without a
 * snapshot, and undeleted while the cluster still deletes its inodes. No server has blocks.
 *
 *     node dist/test/bench/snapshots.js [--files 20000] [--base-port 33000] [--directory DIR]
 */
import assert from 'node:assert/strict';
import { tmpdir } from 'node:os';
import { parseArgs } from 'node:util';
import { EMPTY_BYTES } from '../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { History } from '../../src/client/files/history/history.ts';
import type { MetaClient } from '../../src/client/meta/meta-client.ts';
import { OpQueue } from '../../src/client/tree/op-queue.ts';
import { systemRandom } from '../../src/io/os/system-random.ts';
import { MemoryBlockService } from '../support/blocks/memory-block-service.ts';
import * as op from '../support/namespace/namespace-ops.ts';
import { until } from '../support/processes/test-cluster.ts';
import { BenchServers, percentile, rounded } from './bench-servers.ts';

const FILES_PER_DIRECTORY = 1_000;
const SNAPSHOTS = 11;

async function msOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return performance.now() - startMs;
}

async function fill(meta: MetaClient, files: number): Promise<void> {
  const queue = new OpQueue((ops) => meta.commit(ops));
  const top = await queue.make(() => op.mkdir(ROOT_INO, 'tree'));
  for (let first = 0; first < files; first += FILES_PER_DIRECTORY) {
    const directory = await queue.make(() => op.mkdir(top.ino, `d${first}`));
    for (let i = first; i < Math.min(files, first + FILES_PER_DIRECTORY); i++) {
      const file = await queue.make(() => op.mkfile(directory.ino, `f${i}`));
      await queue.add(() => op.write(file.ino, [op.inline(0, new Uint8Array(100))]));
    }
  }
  await queue.flush();
}

async function remove(meta: MetaClient): Promise<void> {
  const queue = new OpQueue((ops) => meta.commit(ops));
  const list = async (ino: number) =>
    (await meta.readdir(ino as Ino, EMPTY_BYTES, FILES_PER_DIRECTORY, false)).entries;
  const top = (await meta.lookup(ROOT_INO, op.bytes('tree')))!.ino;
  for (const directory of await list(top)) {
    for (const { name } of await list(directory.ino)) {
      await queue.add(() => op.unlink(directory.ino, op.text(name)));
    }
    await queue.add(() => op.rmdir(top, op.text(directory.name)));
  }
  await queue.add(() => op.rmdir(ROOT_INO, 'tree'));
  await queue.flush();
}

async function measure(meta: MetaClient, files: number): Promise<object> {
  const perSecond = async (work: () => Promise<unknown>): Promise<number> =>
    Math.round((1000 * files) / (await msOf(work)));
  const history = new History({
    ...{ present: meta, snapshots: meta.snapshots, versions: meta.versions },
    ...{ blocks: new MemoryBlockService(), random: systemRandom },
    ...{ owner: { uid: 0, gid: 0 }, squash: undefined, readOnly: undefined },
  });
  await fill(meta, files);
  await meta.snapshots.find('-0s');
  const removedPerS = await perSecond(() => remove(meta));
  const undeletedAtOncePerS = await perSecond(async () =>
    assert.equal((await history.undelete('/tree')).files, files),
  );
  const takeMs: number[] = [];
  for (let i = 0; i < SNAPSHOTS; i++) {
    takeMs.push(await msOf(() => meta.snapshots.take(`s${i}`, '/tree', true)));
  }
  const removedBesideSnapshotPerS = await perSecond(() => remove(meta));
  // Otherwise the figure depends on how much of the removal's work is still to be done.
  await until('the orphans are deleted', async () => (await meta.statfs()).inodes === 1 || undefined);
  const restoredPerS = await perSecond(() => history.restore('/tree', { at: 's0' }));
  return {
    files,
    takeMs: rounded(
      percentile(
        takeMs.sort((a, b) => a - b),
        0.5,
      ),
    ),
    removedPerS,
    undeletedAtOncePerS,
    removedBesideSnapshotPerS,
    restoredPerS,
  };
}

const { values } = parseArgs({
  options: {
    files: { type: 'string', default: '20000' },
    'base-port': { type: 'string', default: '33000' },
    directory: { type: 'string', default: tmpdir() },
  },
});
const servers = new BenchServers({
  count: 3,
  basePort: Number(values['base-port']),
  directory: values.directory,
});
// The client's timers do not keep the process alive.
const alive = setInterval(() => undefined, 60_000);
try {
  servers.startAll();
  process.stdout.write(`${JSON.stringify(await measure(servers.client('bench'), Number(values.files)))}\n`);
} finally {
  await servers.close();
  clearInterval(alive);
}
