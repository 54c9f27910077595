import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { type Random, seededRandom } from '../../../../src/base/random.ts';
import { LOCK_END_MAX } from '../../../../src/core/namespace/locks/ranges.ts';
import type { LockRequest } from '../../../../src/ports/file-system.ts';
import { turn } from '../../../support/meta/meta-server-fixture.ts';
import { bytes, Cluster, type Mount, ROOT } from '../../../support/mount/vfs-fixture.ts';

const SEEDS = 60;
const PROCESSES = 4;
const ROUNDS = 12;

async function pause(random: Random): Promise<void> {
  for (let left = random.below(2) * random.below(8); left > 0; left--) await turn();
}

/** Processes of two mounts lock one file. Each commit and each answer can be late. */
async function race(seed: number, flock: boolean, outcomes: Set<string>): Promise<void> {
  const random = seededRandom(seed);
  const cluster = new Cluster();
  const mounts = [cluster.mount(), cluster.mount()];
  const ino = (await mounts[0]!.vfs.create(ROOT, ROOT_INO, bytes('f'), 0o644, O_RDWR)).attr.ino as Ino;
  await mounts[1]!.vfs.setattr(ROOT, ino, { mode: 0o600 });
  cluster.meta.hooks.beforeCommit = () => pause(random);
  cluster.meta.hooks.afterCommit = () => pause(random);
  const whole = { flock, first: 0n, last: LOCK_END_MAX, pid: 1 };
  const inside = new Map<bigint, LockRequest['type']>();

  const visit = async ({ vfs }: Mount, owner: bigint): Promise<void> => {
    const { handle } = await vfs.open(ROOT, ino, O_RDWR);
    const type = random.below(3) === 0 ? 'read' : 'write';
    const abort = new AbortController();
    if (random.below(2) === 0) void pause(random).then(() => abort.abort());
    const outcome = await vfs
      .setlk({ ...ROOT, signal: abort.signal }, ino, handle, { ...whole, owner, type }, random.below(4) > 0)
      .then(
        () => 'granted',
        (error: { code: string }) => error.code,
      );
    outcomes.add(outcome);
    if (outcome === 'granted') {
      const others = [...inside.values()];
      assert.deepEqual(
        type === 'write' ? others : others.filter((other) => other === 'write'),
        [],
        `seed ${seed}`,
      );
      inside.set(owner, type);
      await pause(random);
      inside.delete(owner);
      if (random.below(2) === 0) {
        await vfs.setlk(ROOT, ino, handle, { ...whole, owner, type: 'unlock' }, false);
      }
    }
    await vfs.flush(ROOT, ino, handle, owner);
    await vfs.release(ino, handle);
  };
  const run = async (process: number): Promise<void> => {
    for (let round = 0; round < ROUNDS; round++) await visit(mounts[process % 2]!, BigInt(process + 1));
  };
  await Promise.all(Array.from({ length: PROCESSES }, (_, process) => run(process)));

  const { vfs } = mounts[0]!;
  const { handle } = await vfs.open(ROOT, ino, O_RDWR);
  const left = await vfs.getlk(ROOT, ino, handle, { ...whole, owner: 99n, type: 'write' });
  assert.equal(left, undefined, `seed ${seed}`);
}

describe('locks under signals, and commits that overtake each other', () => {
  for (const flock of [false, true]) {
    it(`exclude each other, and none is left: ${flock ? 'flock' : 'fcntl'}`, async () => {
      const outcomes = new Set<string>();
      for (let seed = 1; seed <= SEEDS; seed++) await race(seed, flock, outcomes);
      assert.deepEqual([...outcomes].sort(), ['EAGAIN', 'EINTR', 'granted']);
    });
  }
});
