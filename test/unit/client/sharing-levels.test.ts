import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { ROOT_INO } from '../../../src/base/ids.ts';
import { LEVEL_MIN } from '../../../src/core/namespace/level.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { FILES_ONLY } from '../../support/meta/policies.ts';
import { append, bytes, inline, mkfile } from '../../support/namespace/namespace-ops.ts';

const subtree = { path: '/', ino: 0 };
const RIGHTS = { name: 'c', keyId: 'c'.repeat(32), readOnly: false, added: undefined, subtree };

describe('at the level of the last release', () => {
  for (const isFlushed of [false, true]) {
    const when = isFlushed ? ', after a client with a path was added' : '';
    it(`a read borrows a delegated directory${when}`, async () => {
      const cluster = new MetaCluster({ level: LEVEL_MIN });
      const { timers } = cluster;
      const writer = await cluster.leased('a', { worksAhead: true });
      await timers.resolve(writer.commit([mkfile(ROOT_INO, 'first')]));
      await timers.until(() => writer.stats().delegations === 1, 1000, 'a delegation');
      await timers.resolve(writer.commit([mkfile(ROOT_INO, 'new')]));
      const reader = await cluster.leased('b');
      if (isFlushed) {
        const adding = cluster.member(0).server.clients({ change: { $case: 'add', value: RIGHTS } });
        assert.equal((await timers.resolve(adding)).result?.$case, 'clients');
      }
      assert.ok(await timers.resolve(reader.lookup(ROOT_INO, bytes('new'))));
      assert.equal(writer.stats().delegationsRecalled, 0);
    });
  }

  it('a file is delegated by itself', async () => {
    const cluster = new MetaCluster({ level: LEVEL_MIN, server: { policy: FILES_ONLY } });
    const { timers } = cluster;
    const writer = await cluster.leased('a', { worksAhead: true });
    const { ino } = (await timers.resolve(writer.commit([mkfile(ROOT_INO, 'f')]))).results[0]!;
    for (let i = 0; i < 20; i++) await timers.resolve(writer.commit([append(ino, [inline(0, 'x')])]));
    assert.equal(writer.stats().changesAhead > 0, true);
  });
});
