/**
 * The bounds of docs/operate/sizing.md. It moves several GiB.
 */

import assert from 'node:assert/strict';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { availableParallelism, tmpdir } from 'node:os';
import path from 'node:path';
import { after, afterEach, before, describe, it, type TestContext } from 'node:test';
import { setTimeout } from 'node:timers/promises';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { MIB } from '../../src/base/limits.ts';
import { ringfsProcesses } from '../../src/io/os/ringfs-processes.ts';
import { Container } from '../support/processes/cgroups.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { withWorkers } from '../support/processes/mount-processes.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { readStream, writeStream } from '../support/processes/streams.ts';
import {
  RINGFS_SCRIPT,
  shAsync,
  TestCluster,
  until,
  useDefaultRing,
} from '../support/processes/test-cluster.ts';

const MOUNT_MIB_MAX = 900;
const THREAD_MIB_MAX = 128;
const SEEM_BUSY = new URL('../support/processes/seem-busy.js', import.meta.url);
const SERVER_MIB_MAX = 700;

/** The most resident memory since the last call. */
function peakMib(pid: number): number {
  const kib = Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, 'utf8'))![1]);
  writeFileSync(`/proc/${pid}/clear_refs`, '5');
  return Math.round(kib / 1024);
}

describe('the memory of streams', () => {
  let cluster: TestCluster;
  let container: Container;
  const inside = mkdtempSync(path.join(tmpdir(), 'ringfs-container-'));
  let metrics = '';
  before(async () => {
    useDefaultRing();
    delete process.env['RINGFS_CHECK_BUFFERS'];
    process.env['RINGFS_DISABLE'] = 'local-reads';
    // The bounds must hold with all threads, and both sizes of files must have the same threads.
    process.env['NODE_OPTIONS'] = `--import=${SEEM_BUSY}`;
    cluster = await TestCluster.start();
    container = new Container(1024, 1);
    metrics = `127.0.0.1:${await freePorts(1)}`;
    const options = `nosharecache,metrics_listen=${metrics}`;
    await shAsync(
      `${container.enter}; ${RINGFS_SCRIPT} mount ${cluster.addresses.join(',')} ${inside} -o ${options}`,
    );
  });
  after(async () => {
    await succeeds('umount', inside).finally(() => cluster.remove());
    rmSync(inside, { recursive: true });
    await container.remove();
  });

  const metric = async (name: string) =>
    Number(
      new RegExp(`^${name} (\\d+)$`, 'm').exec(await (await fetch(`http://${metrics}/metrics`)).text())![1],
    );

  // A takeover would hide a kill for lack of memory.
  afterEach(async () => assert.equal(await metric('ringfs_mount_restarts_total'), 0));

  function checkPeaks(t: TestContext): Record<string, number> {
    const run = readRun(cluster.data)!;
    const peaks = {
      container: Math.max(
        ...ringfsProcesses()
          .filter(({ args }) => args.includes(inside))
          .map(({ pid }) => peakMib(pid)),
      ),
      machine: Math.max(...withWorkers(run.mountPid).map(peakMib)),
      server: Math.max(...run.servers.map(({ pid }) => peakMib(pid))),
    };
    t.diagnostic(JSON.stringify(peaks));
    assert.ok(peaks.container < MOUNT_MIB_MAX && peaks.server < SERVER_MIB_MAX);
    assert.ok(peaks.machine < MOUNT_MIB_MAX + THREAD_MIB_MAX * Math.min(8, availableParallelism()));
    return peaks;
  }

  /** Each mount writes its files at the same time, and then reads those of the other one. */
  async function exchange(name: string, files: number, mib: number, afterMib?: (mib: number) => unknown) {
    const mounts = [inside, cluster.mount];
    const all = mounts.flatMap((from, side) =>
      Array.from({ length: files }, (_, n) => ({
        from,
        to: mounts[1 - side]!,
        file: `${name}-${side}-${n}`,
      })),
    );
    const written = await Promise.all(
      all.map(({ from, file }) => writeStream(`${from}/${file}`, (at) => at < mib)),
    );
    assert.deepEqual(
      await Promise.all(all.map(({ to, file }) => readStream(`${to}/${file}`, afterMib))),
      written,
    );
  }

  it('is bounded with 64 streams, which fetch little twice', async (t) => {
    const earlier = await metric('ringfs_mount_block_fetched_bytes_total');
    await exchange('many', 64, 12);
    const fetched = ((await metric('ringfs_mount_block_fetched_bytes_total')) - earlier) / (64 * 12 * MIB);
    t.diagnostic(`fetched ${fetched.toFixed(2)} times the content`);
    checkPeaks(t);
    assert.ok(fetched < 1.25, `fetched ${fetched} times the content`);
  });

  it('is no more for a file that is ten times as large', async (t) => {
    // The case above has filled the caches and heaps, which would otherwise grow with these files.
    await exchange('small', 1, 64);
    const small = checkPeaks(t);
    await exchange('large', 1, 640);
    const large = checkPeaks(t);
    // A longer stream meets a higher peak of garbage. Kept content would show as its whole size.
    for (const [name, mib] of Object.entries(large)) {
      assert.ok(mib - small[name]! < (640 - 64) / 3, `${name}: ${small[name]} and ${mib} MiB`);
    }
    assert.equal(await metric('ringfs_block_threads'), 0, 'one core gets no threads');
  });

  it('is bounded with slow readers', async (t) => {
    await exchange('slow', 2, 48, () => setTimeout(100));
    checkPeaks(t);
  });

  it('is bounded while a node is stalled', async (t) => {
    const { pid } = (await cluster.healthy()).servers.find(({ raft }) => raft?.role === 'follower')!;
    const streams = exchange('stalled', 8, 32);
    const earlier = await metric('ringfs_mount_block_puts_total');
    await until(
      'blocks are on their way',
      async () => (await metric('ringfs_mount_block_puts_total')) > earlier,
    );
    process.kill(pid!, 'SIGSTOP');
    await streams.finally(() => process.kill(pid!, 'SIGCONT'));
    checkPeaks(t);
  });
});
