import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { sharedMemoryMeta } from '../../../support/meta/memory-meta-service.ts';
import { Cluster } from '../../../support/mount/vfs-fixture.ts';
import { RedisFixture, type TestClient } from '../../../support/redis/redis-fixture.ts';

/** Whether a transaction runs if `between` happens after the absent key `k` was watched. */
async function runs(
  watcher: TestClient,
  between: () => Promise<unknown>,
  command = 'SET done 1',
): Promise<boolean> {
  await watcher.ask('WATCH k');
  await between();
  return (await watcher.pipeline('MULTI', command, 'EXEC'))[2] !== null;
}

describe('WATCH of an absent key', () => {
  const STEPS = ['SET a long', 'SET a 1', 'DEL a', 'SET b 1', 'RENAME b a', 'DEL k', 'SET k 1', 'RENAME k a'];

  for (const place of ['the same', 'another']) {
    it(`sees every time at which the key existed, at ${place} gateway`, async () => {
      const outcomes = new Set<boolean>();
      for (let seed = 0; seed < 90; seed++) {
        const random = seededRandom(seed);
        const gateway = new RedisFixture();
        const other = (place === 'another' ? new RedisFixture(undefined, gateway.cluster) : gateway).client();
        if (seed % 2 === 0) await other.ask('SET a 12');
        const steps = Array.from(
          { length: random.below(6) },
          () => STEPS[random.below(STEPS.length)] as string,
        );
        if (seed % 4 > 0) steps.push('DEL k');
        const between = async (): Promise<void> => {
          if (seed % 3 === 0) await other.pipeline(...steps);
          else for (const step of steps) await other.ask(step);
        };
        const ran = await runs(gateway.client(), between, seed % 5 === 0 ? 'GET a' : undefined);
        outcomes.add(ran);
        // A key that comes and goes within one commit never exists for other gateways.
        if (place === 'the same') assert.equal(ran, !steps.includes('SET k 1'), steps.join(', '));
        else if (steps.includes('SET k 1') && seed % 3 !== 0) assert.equal(ran, false, steps.join(', '));
      }
      assert.equal(outcomes.size, 2);
    });
  }

  it('is not disturbed if other gateways only add keys, only remove keys, or change values', async () => {
    const gateway = new RedisFixture();
    const other = new RedisFixture(undefined, gateway.cluster).client();
    for (const command of ['MSET a 1 b 1 c 1', 'INCR a', 'DEL a b']) {
      assert.equal(await runs(gateway.client(), () => other.ask(command)), true, command);
    }
  });

  it('sees a key that comes and goes between the reads of EXEC and its commit', async () => {
    let before: (() => Promise<unknown>) | undefined;
    const beforeCommit = async (): Promise<void> => {
      const task = before;
      before = undefined;
      await task?.();
    };
    const cluster = new Cluster(sharedMemoryMeta({ hooks: { beforeCommit } }));
    const other = new RedisFixture(undefined, cluster).client();
    await other.ask('SET a 1');
    const arm = async (): Promise<void> => {
      before = () => other.ask('SET k 1').then(() => other.ask('DEL k'));
    };
    assert.equal(await runs(new RedisFixture(undefined, cluster).client(), arm), false);
  });
});

describe('a WATCH that fails', () => {
  const TRANSACTION = ['MULTI', 'SET done 1', 'EXEC'];
  const failing = {
    'too many keys': `WATCH ${Array.from({ length: 129 }, (_, i) => `k${i}`).join(' ')}`,
    'a key that is too long': `WATCH k ${'x'.repeat(256)}`,
    'a read that fails': 'WATCH unreadable',
  };

  for (const [cause, watch] of Object.entries(failing)) {
    it(`stops the next transaction, after ${cause}`, async (t) => {
      const gateway = new RedisFixture();
      const client = gateway.client();
      await client.ask('SET k 1');
      if (watch.endsWith('unreadable')) {
        t.mock
          .method(gateway.own.meta, 'lookup')
          .mock.mockImplementationOnce(() => Promise.reject(new Error('lost')));
      }
      const replies = await client.pipeline(watch, ...TRANSACTION, 'GET done');
      assert.match(String(replies[0]), /^-ERR/);
      assert.match(String(replies[3]), /^-EXECABORT/);
      assert.equal(replies[4], null);
      assert.deepEqual((await client.pipeline(...TRANSACTION))[2], ['OK']);
    });
  }

  it('is forgotten after UNWATCH', async () => {
    const client = new RedisFixture().client();
    const replies = await client.pipeline(failing['too many keys'], 'UNWATCH', ...TRANSACTION);
    assert.deepEqual(replies.at(-1), ['OK']);
  });
});
