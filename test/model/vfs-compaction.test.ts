/** Two mounts change one file in turns. Their compactions are slow, and span several changes. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { O_APPEND, O_RDWR } from '../../src/base/posix.ts';
import { seededRandom } from '../../src/base/random.ts';
import { FALLOC_KEEP_SIZE, FALLOC_PUNCH_HOLE } from '../../src/client/vfs/ops/fallocate.ts';
import { Cluster, createFile, ROOT, readPath, SMALL } from '../support/mount/vfs-fixture.ts';

const SEEDS = Number(process.env['MODEL_RUNS'] ?? 30);
const FIRST_SEED = Number(process.env['MODEL_SEED'] ?? 1);
const STEPS = 200;
const OFFSET_MAX = 150;

/** Returns the number of compactions. */
async function run(seed: number): Promise<number> {
  const random = seededRandom(seed);
  const delay = async (): Promise<void> => {
    for (let turns = random.below(3) === 0 ? random.below(12) : 0; turns > 0; turns--) await setImmediate();
  };
  const cluster = new Cluster();
  const reader = cluster.mount(SMALL).vfs;
  const { ino } = await createFile(reader, 'f');
  const mounts = [cluster.mount(SMALL), cluster.mount(SMALL)];
  for (const { blocks } of mounts) Object.assign(blocks.hooks, { beforePut: delay, beforeGet: delay });
  cluster.meta.hooks.beforeCommit = delay;
  const model = new Uint8Array(64 * STEPS);
  let size = 0;
  for (let step = 0; step < STEPS; step++) {
    const { vfs, timers } = mounts[random.below(4) === 0 ? 1 : 0]!;
    const kind = ['truncate', 'punch', 'append', 'copy', 'copy'][random.below(24)] ?? 'write';
    const { handle } = await vfs.open(ROOT, ino, kind === 'append' ? O_RDWR | O_APPEND : O_RDWR);
    const offset = kind === 'append' ? size : random.below(OFFSET_MAX);
    const end = offset + 1 + random.below(random.below(8) === 0 ? 40 : 4);
    if (kind === 'truncate') {
      await vfs.setattr(ROOT, ino, { size: offset });
      model.fill(0, offset);
      size = offset;
    } else if (kind === 'punch') {
      await vfs.fallocate(ROOT, ino, handle, FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE, offset, end - offset);
      model.fill(0, offset, end);
    } else if (kind === 'copy') {
      // The range may get other bytes of the same block.
      const copied = await vfs.copyFileRange(
        ROOT,
        { ino, handle, offset: end },
        { ino, handle, offset },
        end - offset,
      );
      model.copyWithin(offset, end, end + copied);
    } else {
      const data = random.bytes(end - offset);
      await vfs.write(ROOT, ino, handle, offset, data);
      model.set(data, offset);
      size = Math.max(size, end);
    }
    await vfs.flush(ROOT, ino, handle);
    await vfs.release(ino, handle);
    if (random.below(10) === 0) timers.advance(1_000);
    assert.deepEqual(await readPath(reader, 'f'), model.subarray(0, size), `seed ${seed}, step ${step}`);
  }
  for (const { vfs } of mounts) await vfs.close();
  assert.deepEqual(await readPath(reader, 'f'), model.subarray(0, size), `seed ${seed}`);
  assert.deepEqual(
    mounts.flatMap(({ logs }) => logs),
    [],
  );
  return mounts.reduce((sum, { vfs }) => sum + vfs.stats().windowsCompacted, 0);
}

it('compaction changes no byte, whatever is committed beside it', async () => {
  let compactions = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) compactions += await run(seed);
  assert.ok(compactions > 4 * SEEDS, `${compactions} compactions`);
});
