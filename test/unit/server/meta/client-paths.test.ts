import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { forSender } from '../../../../src/server/meta/admin/manage-clients.ts';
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

it('a command or a gateway of release 0.4 does not make a machine root', async () => {
  const cluster = new MetaCluster();
  await cluster.leased('mount');
  const add = async (more: { rootSquash?: boolean }) => {
    const value = { name: 'guest', keyId: '1'.repeat(32), readOnly: false, added: undefined, ...more };
    const request = { change: { $case: 'add', value } } as const;
    const { result } = forSender(
      request,
      await cluster.timers.resolve(cluster.leader!.server.clients(request)),
    );
    const rights = result?.$case === 'clients' ? result.value.clients[0]?.rights : undefined;
    return [rights?.name, rights?.rootSquash, rights?.suspended];
  };
  assert.deepEqual(await add({ rootSquash: true }), ['guest', true, true]);
  assert.deepEqual(await add({}), ['guest', true, true]);
  assert.deepEqual(await add({ rootSquash: false }), ['guest', undefined, undefined]);
});
