import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ERRNO } from '../../../src/base/errno.ts';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { Principal } from '../../../src/core/rules/access.ts';
import type { Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, createFile, ROOT, readPath } from '../../support/mount/vfs-fixture.ts';

const REVOKED = { code: 'EACCES', message: /client bob was revoked/ };
/** Virtual time. An operation without an answer waits for 30 s. */
const AT_ONCE_MS = 1_000;
const UNLINK: Op = { body: { $case: 'unlink', value: { parent: ROOT_INO, name: bytes('none') } } };

/** A cluster at which every connection shows the key that bob has at that moment. */
class BobsCluster extends MetaCluster {
  #keys = 0;
  #key: Principal = { role: 'client', name: 'bob', keyId: 'f'.repeat(32) };

  constructor() {
    super({ relays: false });
    for (const { address, server } of this.members) {
      this.network.kill(address);
      this.network.listen(address, (peer) => server.accept(Object.assign(peer, { principal: this.#key })));
    }
  }

  async addBob(): Promise<void> {
    const keyId = (++this.#keys).toString(16).padStart(32, '0');
    const value = { name: 'bob', keyId, readOnly: false, squash: undefined, added: undefined };
    await this.timers.resolve(this.member(0).server.clients({ change: { $case: 'add', value } }));
    this.#key = { role: 'client', name: 'bob', keyId };
  }

  async revokeBob(): Promise<void> {
    await this.timers.resolve(this.member(0).server.clients({ change: { $case: 'revoke', value: 'bob' } }));
  }
}

async function clusterWithBob(): Promise<BobsCluster> {
  const cluster = new BobsCluster();
  await cluster.timers.advance(5_000);
  await cluster.addBob();
  return cluster;
}

describe('the key of a client of another cluster', () => {
  it('is not called revoked by a standby that never had a client', async () => {
    const cluster = new BobsCluster();
    await cluster.timers.advance(5_000);
    const client = cluster.client('bob');
    await assert.rejects(cluster.timers.resolve(client.statfs(), AT_ONCE_MS), /bob is unknown.*client add/);
    await cluster.timers.resolve(client.close());
  });
});

describe('a revoked key', () => {
  it('fails the first operation at once, also if the client knows only a follower', async () => {
    const cluster = await clusterWithBob();
    await cluster.revokeBob();
    const client = cluster.client('bob', { addresses: ['s2:1'] });
    await assert.rejects(cluster.timers.resolve(client.statfs(), AT_ONCE_MS), REVOKED);
    await cluster.timers.resolve(client.close());
  });

  it('fails waiting and later operations at once, is logged once, and ends with a new key', async () => {
    const cluster = await clusterWithBob();
    const { timers, network, logger } = cluster;
    const client = await cluster.leased('bob');
    network.onDeliver = ({ kind, body }) => kind !== 'request' || body.$case !== 'commit';
    const waiting = assert.rejects(client.commit([UNLINK]), REVOKED);
    await cluster.revokeBob();
    await timers.resolve(waiting, AT_ONCE_MS);
    network.onDeliver = undefined;
    await timers.advance(10_000);
    await assert.rejects(timers.resolve(client.getattr(ROOT_INO), AT_ONCE_MS), REVOKED);
    await assert.rejects(timers.resolve(client.commit([UNLINK]), AT_ONCE_MS), REVOKED);
    assert.equal(logger.lines.filter(({ message }) => message.includes('refuses this client')).length, 1);
    await cluster.addBob();
    await timers.until(() => client.stats().leaseHeld, 10_000, 'lease');
    assert.equal((await timers.resolve(client.getattr(ROOT_INO))).ino, ROOT_INO);
    await timers.resolve(client.close());
  });

  it('keeps written data until a new key has come', async () => {
    const cluster = await clusterWithBob();
    const { timers, logger } = cluster;
    const meta = await cluster.leased('bob');
    const vfs = new Vfs({ meta, blocks: new MemoryBlockService(), timers, logger });
    const { ino } = await timers.resolve(createFile(vfs, 'f'));
    const { handle } = await timers.resolve(vfs.open(ROOT, ino, O_RDWR));
    await timers.resolve(vfs.write(ROOT, ino, handle, 0, bytes('kept')));
    await cluster.revokeBob();
    await assert.rejects(timers.resolve(vfs.fsync(ROOT, ino, handle, false), AT_ONCE_MS), REVOKED);
    await cluster.addBob();
    await timers.until(() => vfs.stats().dirtyBytes === 0, 60_000, 'the flush');
    assert.deepEqual(await timers.resolve(readPath(vfs, 'f')), bytes('kept'));
    await timers.resolve(meta.close());
  });

  it('lets a mount that works ahead store and close its files after a new key has come', async () => {
    const cluster = await clusterWithBob();
    const { timers, logger } = cluster;
    const meta = await cluster.leased('bob', { worksAhead: true });
    const vfs = new Vfs({ meta, blocks: new MemoryBlockService(), timers, logger });
    const { ino, handle } = await timers.resolve(createFile(vfs, 'f'));
    const data = new Uint8Array(1_000_000).fill(7);
    await timers.resolve(vfs.write(ROOT, ino, handle, 0, data));
    await cluster.revokeBob();
    await timers.advance(5_000);
    await cluster.addBob();
    await timers.until(() => vfs.stats().dirtyBytes === 0, 60_000, 'the flush');
    // The handle reports the earlier failure once.
    await timers.resolve(
      vfs.flush(ROOT, ino, handle).catch(() => undefined),
      AT_ONCE_MS,
    );
    await timers.resolve(vfs.fsync(ROOT, ino, handle, false), 10_000);
    assert.deepEqual(await timers.resolve(readPath(vfs, 'f')), data);
    await timers.resolve(meta.close());
  });

  it('is not believed from a server that may be behind, but is named as the problem', async () => {
    const cluster = new MetaCluster({ members: 1 });
    const value = { errno: ERRNO.EACCES, message: 'client bob was revoked' };
    cluster.network.listen('old:1', () => ({
      onRequest: () => Promise.resolve({ $case: 'error', value }),
      onClose: () => undefined,
    }));
    const client = cluster.client('bob', { addresses: ['old:1'] });
    await assert.rejects(cluster.timers.resolve(client.statfs()), { code: 'ETIMEDOUT' });
    assert.equal(client.connectionProblem, value.message);
    await cluster.timers.resolve(client.close());
  });
});
