import assert from 'node:assert/strict';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { defined } from '../../src/base/assert.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { keptAt } from '../support/processes/mount-processes.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { readStream, writeStream } from '../support/processes/streams.ts';
import { TestCluster, until, useDefaultRing } from '../support/processes/test-cluster.ts';

const KILL_THREADS = new URL('../support/processes/kill-threads.js', import.meta.url);
const SEEM_BUSY = new URL('../support/processes/seem-busy.js', import.meta.url);

describe('streams through block threads', () => {
  let cluster: TestCluster;
  const other = mkdtempSync(path.join(tmpdir(), 'ringfs-streams-'));
  let otherMetrics = '';
  before(async () => {
    useDefaultRing();
    process.env['NODE_OPTIONS'] = `--import=${KILL_THREADS} --import=${SEEM_BUSY}`;
    process.env['RINGFS_DISABLE'] = 'local-reads';
    process.env['RINGFS_BLOCK_THREADS'] = '2';
    cluster = await TestCluster.startWithMetrics();
    otherMetrics = `127.0.0.1:${await freePorts(1)}`;
    const options = `nosharecache,block-threads=4,metrics_listen=${otherMetrics}`;
    await succeeds('mount', cluster.addresses.join(','), other, '-o', options);
  });
  after(async () => {
    await succeeds('umount', other).finally(() => cluster.remove());
    rmSync(other, { recursive: true });
  });

  async function metric(address: string, name: string): Promise<number> {
    const text = await (await fetch(`http://${address}/metrics`)).text();
    return Number(new RegExp(`^${name} (\\d+)$`, 'm').exec(text)![1]);
  }

  /** Waits until the process has a thread, and kills it. */
  async function killThreads(pid: number, metrics: string): Promise<void> {
    await until('a thread runs', async () => (await metric(metrics, 'ringfs_block_threads')) > 0);
    const deaths = () => metric(metrics, 'ringfs_block_thread_deaths_total');
    const earlier = await deaths();
    process.kill(pid, 'SIGURG');
    await until('a thread has died', async () => (await deaths()) > earlier);
  }

  /**
   * One mount writes files, and the other one reads each while the next is written, until `fault`
   * has ended.
   */
  async function underStreams(name: string, fault: () => Promise<void>): Promise<void> {
    let isOver = false;
    const write = (n: number) => writeStream(cluster.path(`${name}-${n}`), (mib) => mib < 24);
    let written = await write(0);
    const faulted = fault().finally(() => {
      isOver = true;
    });
    const streams = async (): Promise<void> => {
      for (let n = 0, isLast = false; !isLast; n++) {
        isLast = isOver;
        const [read, next] = await Promise.all([
          readStream(path.join(other, `${name}-${n}`)),
          isLast ? '' : write(n + 1),
        ]);
        assert.equal(read, written, `${name}-${n}`);
        written = next;
      }
    };
    await Promise.all([faulted, streams()]);
  }

  it('keep their bytes on four threads', async () => {
    const hasFour = async (): Promise<boolean> => (await metric(otherMetrics, 'ringfs_block_threads')) === 4;
    await underStreams('four', async () => void (await until('four threads run', hasFour)));
    const written = await writeStream(path.join(other, 'back'), (mib) => mib < 48);
    assert.equal(await readStream(cluster.path('back')), written);
  });

  it('keep their bytes while threads die in the writer and in the reader', async () => {
    const run = readRun(cluster.data)!;
    const [writer, reader] = [await keptAt(cluster.mount), await keptAt(other)];
    await underStreams('threads', async () => {
      await Promise.all([
        killThreads(writer.state.worker.pid, cluster.metrics[3]!),
        killThreads(reader.state.worker.pid, otherMetrics),
      ]);
    });
    assert.equal(await metric(cluster.metrics[0]!, 'ringfs_block_threads'), 0, 'a block node has no threads');
    assert.deepEqual(readRun(cluster.data), run, 'no process was started again');
    assert.deepEqual([await keptAt(cluster.mount), await keptAt(other)], [writer, reader]);
  });

  for (const role of ['follower', 'leader']) {
    it(`keep their bytes after kill -9 of the block node that is the ${role}`, async () => {
      const { servers } = await cluster.healthy();
      const victim = defined(servers.find(({ raft }) => raft?.role === role)?.pid, `the pid of a ${role}`);
      await underStreams(role, async () => {
        for (const metrics of [cluster.metrics[3]!, otherMetrics]) {
          await until('a thread runs', async () => (await metric(metrics, 'ringfs_block_threads')) > 0);
        }
        const stored = () => metric(cluster.metrics[3]!, 'ringfs_mount_block_puts_total');
        const earlier = await stored();
        await until('blocks are on their way', async () => (await stored()) > earlier);
        process.kill(victim, 'SIGKILL');
      });
    });
  }
});
