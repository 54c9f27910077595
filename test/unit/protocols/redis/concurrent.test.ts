import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { type MemoryMetaHooks, sharedMemoryMeta } from '../../../support/meta/memory-meta-service.ts';
import { Cluster } from '../../../support/mount/vfs-fixture.ts';
import {
  checkLinearizable,
  type Operation,
  type SequentialModel,
} from '../../../support/oracles/linearizability.ts';
import { type Plain, RedisFixture, type TestClient } from '../../../support/redis/redis-fixture.ts';

const KEYS = ['a', 'b', 'c'];
type State = readonly (string | null)[];

/** Three keys of Redis, as far as the commands of this test go. */
const model: SequentialModel<State, string, Plain> = {
  initial: () => [null, null, null],
  step(state, input, output) {
    const [name, ...args] = input.split(' ');
    const at = KEYS.indexOf(args[0] ?? '');
    const old = state[at] ?? null;
    const become = (value: string | null): State => state.with(at, value);
    const answered = (reply: Plain, next: State): State | undefined =>
      output === undefined || JSON.stringify(output) === JSON.stringify(reply) ? next : undefined;
    switch (name) {
      case 'GET':
        return answered(old, state);
      case 'MGET':
        return answered([...state], state);
      case 'SET':
        return answered('OK', become(args[1] ?? ''));
      case 'SETNX':
        return old === null ? answered(1, become(args[1] ?? '')) : answered(0, state);
      case 'DEL':
        return old === null ? answered(0, state) : answered(1, become(null));
      case 'INCR':
        return answered(Number(old) + 1, become(String(Number(old) + 1)));
      case 'MSET':
        return answered('OK', [args[1] ?? '', args[3] ?? '', args[5] ?? '']);
      default:
        throw new Error(`the model does not know ${input}`);
    }
  },
  changesNothing: (input) => input.includes('GET'),
  key: (state) => JSON.stringify(state),
};

/** Lets other clients go on at every request to the cluster, a random number of times. */
function delays(seed: number): MemoryMetaHooks {
  const random = seededRandom(seed);
  const wait = async (): Promise<void> => {
    for (let i = random.below(4); i > 0; i--) await new Promise((resolve) => setImmediate(resolve));
  };
  return { beforeRead: wait, beforeCommit: wait, afterCommit: wait };
}

describe('concurrent clients of two gateways', () => {
  for (const seed of [1, 2, 3, 4, 5, 6, 7, 8]) {
    it(`see one order of all commands, seed ${seed}`, async () => {
      const cluster = new Cluster(sharedMemoryMeta({ hooks: delays(seed) }));
      const gateways = [new RedisFixture(undefined, cluster), new RedisFixture(undefined, cluster)];
      const history: Operation<string, Plain>[] = [];
      let clock = 0;
      const act = async (client: TestClient, name: string): Promise<void> => {
        const random = seededRandom(seed * 100 + Number(name));
        const key = (): string => KEYS[random.below(KEYS.length)] as string;
        for (let i = 0; i < 30; i++) {
          const value = random.below(1000);
          const choices = [
            `GET ${key()}`,
            'MGET a b c',
            `SET ${key()} ${value}`,
            `SETNX ${key()} ${value}`,
            `DEL ${key()}`,
            `INCR ${key()}`,
            `MSET a ${value} b ${value} c ${value}`,
          ];
          const input = choices[random.below(choices.length)] as string;
          const call = ++clock;
          const output = await client.ask(input);
          history.push({ client: name, input, output, call, ret: ++clock });
        }
      };
      await Promise.all(
        [0, 1, 2, 3, 4, 5].map((i) => act((gateways[i % 2] as RedisFixture).client(), String(i))),
      );
      const { verdict, stuck } = checkLinearizable(model, history);
      assert.equal(verdict, 'ok', JSON.stringify(stuck));
      const retries = gateways.reduce((sum, { service }) => sum + service.stats().retries, 0);
      assert.ok(retries > 0, 'the gateways were in each other’s way');
    });
  }

  it('lose no update that WATCH guards', async () => {
    const cluster = new Cluster(sharedMemoryMeta({ hooks: delays(1) }));
    const gateways = [new RedisFixture(undefined, cluster), new RedisFixture(undefined, cluster)];
    let refused = 0;
    const add = async (client: TestClient): Promise<void> => {
      for (let done = 0; done < 10; ) {
        await client.ask('WATCH n');
        const old = Number(await client.ask('GET n'));
        const replies = await client.pipeline('MULTI', `SET n ${old + 1}`, 'EXEC');
        if (replies[2] === null) refused++;
        else done++;
      }
    };
    await Promise.all([0, 1, 2, 3].map((i) => add((gateways[i % 2] as RedisFixture).client())));
    assert.equal(await (gateways[0] as RedisFixture).client().ask('GET n'), '40');
    assert.ok(refused > 0, 'some transactions met a change');
  });

  it('lose no acknowledged key of a database that another one flushes', async () => {
    const cluster = new Cluster(sharedMemoryMeta({ hooks: delays(2) }));
    const [one, two] = [
      new RedisFixture(undefined, cluster).client(),
      new RedisFixture(undefined, cluster).client(),
    ];
    for (let i = 0; i < 20; i++) {
      await one.ask('SET old x');
      const [, set] = await Promise.all([two.ask('FLUSHDB'), one.ask(`SET k${i} x`)]);
      assert.equal(set, 'OK');
      // The key was set before the flush or after it. If after, it is there for every client.
      assert.equal(await two.ask(`EXISTS k${i}`), await one.ask(`EXISTS k${i}`));
      await one.ask('SET last x');
      assert.equal(await two.ask('GET last'), 'x');
    }
  });
});
