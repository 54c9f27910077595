import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { concatBytes, fromHex } from '../../../../src/base/bytes.ts';
import { ERRNO } from '../../../../src/base/errno.ts';
import { ROOT_INO } from '../../../../src/base/ids.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import { RELATIVE_INO_MAX } from '../../../../src/core/namespace/limits.ts';
import type { Extent } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { withoutPacks } from '../../../../src/server/meta/replica/packed-content.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { MetaServerFixture } from '../../../support/meta/meta-server-fixture.ts';
import { NamespaceMachine } from '../../../support/namespace/namespace-machine.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

const sealed = (extent: Extent, skip: number, length: number): Extent => ({
  ...extent,
  sealed: { skip, length },
});

function encryptedAt(level: number): MetaServerFixture {
  const machine = new NamespaceMachine();
  const value = { clusterId: 'c1', replicas: 3, time: { sec: 1, nsec: 0 }, contentKey: 'key' };
  machine.apply({ body: { $case: 'initCluster', value: { ...value, formatVersion: rowsVersionOf(level) } } });
  const fixture = new MetaServerFixture({}, { machine });
  fixture.replica.becomeLeader();
  return fixture;
}

const OLD_HELLO = {
  $case: 'hello',
  value: {
    session: 0,
    nonce: new Uint8Array(16),
    client: 'old',
    clusterId: '',
    observer: false,
    levelMax: undefined,
    finishesReleases: true,
  },
} as const;

describe('a leader of an encrypted cluster', () => {
  it('takes clients of 0.4.0 only below level 7, and does not raise the level under them', async () => {
    const fixture = encryptedAt(LEVEL.sealedPieces - 1);
    await fixture.timers.advance(1);
    const old = fixture.stub();
    await old.ask(OLD_HELLO, 'hello');
    const upgrade = async () => (await fixture.server.upgrade({ dryRun: false, force: true })).result;
    assert.match(JSON.stringify(await upgrade()), /refused.*upgrade or stop old/);
    old.break();
    assert.equal((await upgrade())?.$case, 'levels');
    const { errno, message } = await fixture.stub().ask(OLD_HELLO, 'error');
    assert.deepEqual([errno, /upgrade this client/.test(message)], [ERRNO.EPROTO, true]);
  });

  it('refuses an extent beyond its piece or pack, and a piece outside a pack', async () => {
    const fixture = encryptedAt(LEVEL.sealedPieces);
    await fixture.timers.advance(1);
    const client = await fixture.client();
    const outcomeOf = async (name: string, extent: Extent) =>
      (await client.commit([op.mkfile(ROOT_INO, name), op.write(RELATIVE_INO_MAX, [extent])])).body?.$case;
    assert.equal(await outcomeOf('a', sealed(op.packed(0, 10, 'p', 0, 50), 7, 50)), 'ok');
    assert.equal(await outcomeOf('b', sealed(op.packed(0, 10, 'p', 0, 50), 8, 50)), 'rejected');
    assert.equal(await outcomeOf('c', sealed(op.packed(0, 10, 'p', 1, 50), 0, 50)), 'rejected');
    assert.equal(
      await outcomeOf('d', sealed({ ...op.block(0, 10, 'b'), blockLength: 50 }, 0, 50)),
      'rejected',
    );
    assert.equal(await outcomeOf('e', sealed(op.inline(0, 'short'), 0, 50)), 'rejected');
  });

  it('gives a restricted client its whole piece, and nothing else of the pack', async () => {
    const blocks = new MemoryBlockService();
    const [other, own] = [new Uint8Array(50).fill(1), new Uint8Array(50).fill(2)];
    const blockId = fromHex(await blocks.put(concatBytes([other, own, other])));
    const extents = [sealed({ ...op.packed(0, 10, 'p', 50, 150), blockId }, 3, 50)];
    const chunk = { ino: 2, index: 0, version: 1, extents };
    const [shown] = (await withoutPacks(blocks, chunk, new AbortController().signal)).extents;
    assert.deepEqual(
      [shown!.blockId.length, shown!.inline, shown!.sealed],
      [0, own, { skip: 3, length: 50 }],
    );
  });
});
