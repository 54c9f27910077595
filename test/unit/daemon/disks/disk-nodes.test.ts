import assert from 'node:assert/strict';
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it, type TestContext } from 'node:test';
import { markDisk } from '../../../../src/daemon/disks/disk-marker.ts';
import { DISK_VARIABLE } from '../../../../src/daemon/disks/disk-node.ts';
import { DiskNodes } from '../../../../src/daemon/disks/disk-nodes.ts';
import type { ChildMessage } from '../../../../src/daemon/local-cluster/ringfs-child.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';
import { until } from '../../../support/processes/test-cluster.ts';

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
  const nodes = new DiskNodes(disks, new RecordingLogger());
  t.after(async () => {
    await nodes.stop();
    process.argv = argv;
    rmSync(root, { recursive: true });
  });
  return { nodes };
}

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
});
