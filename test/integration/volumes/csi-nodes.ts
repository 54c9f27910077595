/** Volumes that only one node may have. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { after, before, it } from 'node:test';
import { findMount } from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import { ringfs, shAsync, type TestCluster, until } from '../../support/processes/test-cluster.ts';
import { access } from '../../support/volumes/csi-client.ts';
import { CsiDriver } from '../../support/volumes/csi-driver.ts';
import type { DriverProcess } from '../../support/volumes/driver-process.ts';

/** The kubelet sends the first two for ReadWriteOnce, and the third for ReadWriteOncePod. */
const MODES = { writer: 1, writers: 7, pod: 6 };
const inMode = (value: number) => ({ access: { ...access(), mode: { value } } });
const ONCE = inMode(MODES.writers);
const BUSY = { code: 'FAILED_PRECONDITION', message: /another node has it/ };

/** A lock is a descriptor that waits in a socket. */
async function untilLocks(process: DriverProcess, count: number): Promise<void> {
  const script = `cat /proc/${process.pid}/fdinfo/* 2>/dev/null | grep -c '^scm_fds: 1' || true`;
  await until(`the process holds ${count} locks`, async () => Number(await shAsync(script)) === count);
}

export function csiNodes(cluster: () => TestCluster): void {
  let a: CsiDriver;
  let b: CsiDriver;
  before(async () => {
    [a, b] = [new CsiDriver(cluster()), new CsiDriver(cluster())];
    await Promise.all([a.start(), b.nodeProcess.start(), b.startKeeper()]);
  });
  after(() => Promise.all([a.remove(), b.remove()]));

  it('go to the pods of one node, and to another node after the last of these pods', async () => {
    const id = await a.create('once');
    const [one, two] = await Promise.all([a.publish(id, 'one', ONCE), a.publish(id, 'two', ONCE)]);
    await shAsync(`echo written >${one}/file`);
    await Promise.all(
      Object.values(MODES).map((mode) => assert.rejects(b.publish(id, `mode-${mode}`, inMode(mode)), BUSY)),
    );
    const reader = await b.publish(id, 'reader', { ...ONCE, readOnly: true });
    await a.node.nodeUnpublishVolume({ id, target: one });
    await assert.rejects(b.publish(id, 'next', ONCE), BUSY);
    await a.node.nodeUnpublishVolume({ id, target: two });
    await untilLocks(a.keepers[0]!, 0);
    const next = await b.publish(id, 'next', ONCE);
    assert.equal(readFileSync(`${next}/file`, 'utf8'), 'written\n');
    for (const target of [reader, next]) await b.node.nodeUnpublishVolume({ id, target });
  });

  it('are neither served from nor locked in a /volumes that any user could have made', async () => {
    const id = await a.create('planted');
    const top = (await shAsync(`stat -c %a ${a.mountPoint}`)).trim();
    await shAsync(`cd ${a.mountPoint}; mkdir beside; chmod 1777 .; chown 4001 volumes`);
    try {
      for (const handle of [id, '/beside', '/volumes/planted']) {
        await assert.rejects(a.publish(handle, 'planted', ONCE), {
          code: 'FAILED_PRECONDITION',
          message: /\/volumes belongs to the user 4001/,
        });
      }
    } finally {
      await shAsync(`cd ${a.mountPoint}; chown 0 volumes; chmod 0${top} .; rmdir beside`);
    }
  });

  it('go to one of two nodes that ask at once, and not to one whose pod cannot have it', async () => {
    assert.equal(ringfs('mkdir', '/static-once', '--data', cluster().data).status, 0);
    const id = '/static-once';
    await shAsync(`mkdir -p ${a.path('used/file')}`);
    await assert.rejects(a.publish(id, 'used', ONCE), /files on the node's own disk/);
    await untilLocks(a.nodeProcess, 0);
    const results = await Promise.allSettled([a, b].map((node) => node.publish(id, 'race', ONCE)));
    assert.deepEqual(results.map(({ status }) => status).sort(), ['fulfilled', 'rejected']);
    for (const node of [a, b]) await node.node.nodeUnpublishVolume({ id, target: node.path('race') });
    for (const node of [a, b]) await untilLocks(node.keepers[0]!, 0);
  });

  it("stay with their node while its plugin or its mount's pod is away, and not after its death", async () => {
    const id = await a.create('stays');
    await a.publish(id, 'stays', ONCE);
    await untilLocks(a.keepers[0]!, 1);
    await a.nodeProcess.stop('SIGKILL');
    await assert.rejects(b.publish(id, 'stays', ONCE), BUSY);
    await a.nodeProcess.start();
    await untilLocks(a.nodeProcess, 1);

    await a.keepers[0]!.stop();
    await assert.rejects(b.publish(id, 'stays', ONCE), BUSY);
    await untilLocks(await a.startKeeper(), 1);
    await a.nodeProcess.stop();
    await assert.rejects(b.publish(id, 'stays', ONCE), BUSY);

    const { state } = (await keptMount((await findMount(a.mountPoint))!))!;
    await a.keepers[1]!.stop('SIGKILL');
    process.kill(-state.keeper.pid, 'SIGKILL');
    // The next mount ends the session of the dead one. That spares the wait for its silence.
    await a.startKeeper();
    await until('the other node has the volume', () => b.publish(id, 'stays', ONCE).catch(() => undefined));
  });
}
