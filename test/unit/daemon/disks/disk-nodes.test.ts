import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import type { ChildMessage } from '../../../../src/daemon/children/child.ts';
import { markDisk } from '../../../../src/daemon/disks/disk-marker.ts';
import { DISK_VARIABLE } from '../../../../src/daemon/disks/disk-node.ts';
import { DiskNodes } from '../../../../src/daemon/disks/disk-nodes.ts';
import { SteppedTimers } from '../../../support/clock/stepped-timers.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';
import { until } from '../../../support/processes/test-cluster.ts';

const MINUTE_MS = 60_000;
const READY: ChildMessage = { ready: {} };

/** One disk for each list of messages. Its node sends them, and then runs until it is stopped. */
async function nodesThatSend(t: TestContext, ...messages: ChildMessage[][]) {
  const root = mkdtempSync(path.join(tmpdir(), 'ringfs-disk-nodes-'));
  const disks = messages.map((_, at) => path.join(root, `d${at}`));
  for (const disk of disks) {
    mkdirSync(disk);
    await markDisk(disk, { force: true });
  }
  const program = path.join(root, 'node.cjs');
  writeFileSync(
    program,
    `const { at } = JSON.parse(process.env.${DISK_VARIABLE});
    for (const message of ${JSON.stringify(messages)}[at]) process.send(message);
    process.on('message', () => {});`,
  );
  const { argv } = process;
  process.argv = [process.execPath, program];
  const timers = new SteppedTimers();
  const nodes = new DiskNodes(disks, { logger: new RecordingLogger(), timers });
  t.after(async () => {
    await nodes.stop();
    process.argv = argv;
    rmSync(root, { recursive: true });
  });
  return { nodes, disks, timers };
}

/** The next reading of the marker hangs, until the returned function is called. */
function hang(disk: string): () => Promise<void> {
  const marker = path.join(disk, 'ringfs-disk.json');
  rmSync(marker);
  execFileSync('mkfifo', [marker]);
  return () => writeFile(marker, '');
}

const isPending = (promise: Promise<void>): Promise<boolean> =>
  Promise.race([promise.then(() => false), nextTurn(true)]);

const upOf = async (nodes: DiskNodes): Promise<unknown[]> =>
  (await nodes.metrics()).flatMap(({ samples }) =>
    samples.map((sample) => 'value' in sample && sample.value),
  );

describe('the nodes of the disks of a server', () => {
  it('count a disk as failed whose node has given up, but cannot end', async (t) => {
    const { nodes } = await nodesThatSend(t, [READY], [READY, { error: 'the disk does not answer' }]);
    await nodes.start(undefined, true);
    await until('the failure is known', () => nodes.problem);
    assert.match((await nodes.health()).detail, /d1.*does not answer/);
    assert.deepEqual(await upOf(nodes), [1, 0]);
  });

  it('do not hold up the start of the server if a disk hangs', async (t) => {
    const { nodes, disks, timers } = await nodesThatSend(t, [READY]);
    const release = hang(disks[0]!);
    const started = nodes.start(undefined, true);
    timers.advance(MINUTE_MS);
    const waits = await isPending(started);
    const [{ detail }, up] = [await nodes.health(), await upOf(nodes)];
    await release();
    assert.equal(waits, false);
    assert.match(detail, /d0 has not started/);
    assert.deepEqual(up, [0]);
  });

  it('can be stopped while the start waits for a hung disk', async (t) => {
    const { nodes, disks } = await nodesThatSend(t, [READY]);
    const release = hang(disks[0]!);
    const started = nodes.start(undefined, false);
    await nodes.stop();
    const waits = await isPending(started);
    await release();
    assert.equal(waits, false);
  });

  it('wait for one slow node, and no more, if the server has no other role', async (t) => {
    const { nodes, timers } = await nodesThatSend(t, [], [READY]);
    const started = nodes.start(undefined, false);
    timers.advance(MINUTE_MS);
    await started;
    assert.deepEqual(await upOf(nodes), [0, 1]);
  });
});
