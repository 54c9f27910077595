import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { compareReplicas } from '../../../../src/admin/fsck/replicas.ts';
import type { CheckReplicaReply } from '../../../../src/gen/ringfs/v1/admin.ts';

type Script = (call: number) => Partial<CheckReplicaReply>;

const sound =
  (hash: number): Script =>
  () => ({ hash, result: { $case: 'soundRows', value: 5 } });
const throws =
  (error: Error): Script =>
  () => {
    throw error;
  };

async function statesOf(...scripts: Script[]): Promise<string[]> {
  const members = scripts.map((_, at) => ({ id: `s${at}`, address: String(at) }));
  const counts = scripts.map(() => 0);
  let nowMs = 0;
  const calls = {
    check: async (address: string) => ({
      index: 7,
      progress: 0,
      result: undefined,
      ...scripts[+address]!(counts[+address]!++),
    }),
    nowMs: () => nowMs,
    sleep: async (ms: number) => {
      nowMs += ms;
    },
  };
  return (await compareReplicas(calls, members[0]!, members)).map(({ state }) => state);
}

describe('the comparison of replicas', () => {
  it('blames the minority, and all replicas without a majority', async () => {
    assert.deepEqual(await statesOf(sound(1), sound(2), sound(2)), ['different', 'sound', 'sound']);
    assert.deepEqual(await statesOf(sound(1), sound(2)), ['different', 'different']);
  });

  it('reports a replica whose disk lacks rows', async () => {
    const damaged: Script = () => ({ hash: 1, result: { $case: 'damaged', value: 'a wrong hash' } });
    assert.deepEqual(await statesOf(sound(1), damaged, sound(1)), ['sound', 'damaged', 'sound']);
  });

  it('waits while a replica makes progress, and keeps a hash that it forgets meanwhile', async () => {
    const slow: Script = (call) =>
      call < 1_000
        ? { progress: call, ...(call === 0 && { hash: 1 }) }
        : { result: { $case: 'soundRows', value: 5 } };
    assert.deepEqual(await statesOf(sound(1), slow), ['sound', 'sound']);
  });

  it('calls no replica sound that hangs, is down, or is of an earlier release', async () => {
    const states = await statesOf(
      sound(1),
      () => ({}),
      throws(new Error('down')),
      throws(new Error('older')),
    );
    assert.deepEqual(states, ['sound', 'unchecked', 'unchecked', 'unchecked']);
    assert.deepEqual(await statesOf(throws(new Error('older')), sound(1)), ['unchecked', 'unchecked']);
  });
});
