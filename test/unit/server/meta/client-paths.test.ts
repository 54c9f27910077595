import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

it('a client can get the path of a directory that a mount has not sent yet', async () => {
  const cluster = new MetaCluster();
  const mount = await cluster.leased('mount', { worksAhead: true });
  const run = async () => {
    const parent = (await mount.commit([op.mkdir(ROOT_INO, 'top')])).results[0]!.ino;
    for (let i = 0; i < 20; i++) await mount.commit([op.mkfile(parent, `f${i}`)]);
    await mount.commit([op.mkdir(parent, 'd')]);
    assert.ok(mount.stats().changesPending > 0);
    const subtree = { ino: 0, path: '/top/d' };
    const value = { name: 'guest', keyId: '1'.repeat(32), readOnly: false, added: undefined, subtree };
    const { result } = await cluster.leader!.server.clients({ change: { $case: 'add', value } });
    assert.equal(result?.$case, 'clients');
  };
  await cluster.timers.resolve(run());
});
