/** Mounts read long chunk rows that keep changing. The leader sends only the changes. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { CHUNK_SIZE_BYTES } from '../../src/base/limits.ts';
import { seededRandom } from '../../src/base/random.ts';
import { inlineExtent } from '../../src/content/extents.ts';
import { getChunks } from '../../src/core/namespace/read.ts';
import type { GetChunksReply } from '../../src/gen/ringfs/v1/meta.ts';
import { Chunk } from '../../src/gen/ringfs/v1/namespace.ts';
import { MountScene } from '../support/meta/mount-scene.ts';
import { truncate, write as writeOp } from '../support/namespace/namespace-ops.ts';

const SEEDS = Number(process.env['MODEL_RUNS'] ?? 8);
const FIRST_SEED = Number(process.env['MODEL_SEED'] ?? 1);
const EXTENTS = 150;

const encoded = ({ chunks }: { chunks: readonly Chunk[] }) =>
  chunks.map((chunk) => Chunk.encode(chunk).finish());

/** A file with two long rows. */
async function setUp(scene: MountScene, seed: number) {
  const random = seededRandom(seed);
  const mounts = [
    await scene.mount('a'),
    await scene.mount('b'),
    await scene.mount('c', { worksAhead: false }),
  ];
  await mounts[0]!.files.mkdir('/d');
  const ino = await mounts[0]!.put(await mounts[0]!.busyIn('/d'), 'f', 1);
  const write = async (mount: number, chunk: number, offsets: number[]): Promise<void> => {
    const extents = offsets.map((at) =>
      inlineExtent(chunk * CHUNK_SIZE_BYTES + at, random.bytes(1 + random.below(3))),
    );
    await mounts[mount]!.meta.commit([writeOp(ino, extents)]);
  };
  const offsets = Array.from({ length: EXTENTS }, (_, at) => 5 * at);
  for (const chunk of [0, 1]) await write(0, chunk, offsets);
  const check = async (mount: number, first: number, count: number): Promise<void> => {
    const found = await mounts[mount]!.meta.getChunks(ino, first, count);
    await mounts[mount]!.meta.durable();
    const expected = await getChunks(scene.cluster.machine.store, ino, first, count);
    assert.deepEqual(encoded(found), encoded(expected), `seed ${seed}`);
  };
  const replies: { extents: number | undefined; isAbridged: boolean }[] = [];
  const leader = { isOld: false };
  scene.cluster.network.onDeliver = ({ kind, body }) => {
    if (body.$case !== 'getChunks') return true;
    if (kind === 'reply') {
      const { chunks, rowChanges } = body.value as GetChunksReply;
      replies.push({ extents: chunks[0]?.extents.length, isAbridged: rowChanges !== undefined });
    } else if (leader.isOld) Object.assign(body.value as object, { knownRow: undefined });
    return true;
  };
  return { random, mounts, ino, write, check, replies, leader };
}

it('a reader gets a long row twice, and then only its changes', () =>
  MountScene.run(async (scene) => {
    const { write, check, replies } = await setUp(scene, 1);
    for (let i = 0; i < 4; i++) {
      await write(2, 0, [5 * i]);
      await check(1, 0, 1);
    }
    assert.deepEqual(
      replies.map(({ extents }) => extents),
      [EXTENTS, EXTENTS, 1, 1],
    );
  }));

it('each reader has the rows of the cluster, under new and old leaders and lost connections', async () => {
  let abridged = 0;
  for (let seed = FIRST_SEED; seed < FIRST_SEED + SEEDS; seed++) {
    await MountScene.run(async (scene) => {
      const { random, mounts, ino, write, check, replies, leader } = await setUp(scene, seed);
      const someMount = (): number => random.below(mounts.length);
      for (let step = 0; step < 40; step++) {
        const [chunk, offset] = [random.below(2), random.below(5 * EXTENTS)];
        const size = CHUNK_SIZE_BYTES + chunk * offset;
        if (random.below(12) === 0) await mounts[someMount()]!.meta.commit([truncate(ino, size)]);
        else await write(someMount(), chunk, [offset, offset + 3 + random.below(50)]);
        const checks = Promise.all([1, 1, 2].map((count) => check(someMount(), random.below(2), count)));
        await scene.cluster.timers.sleep(random.below(4));
        if (random.below(10) === 0) mounts[someMount()]!.cut();
        if (random.below(20) === 0) {
          scene.cluster.elect(random.below(scene.cluster.members.length));
          leader.isOld = random.below(4) === 0;
        }
        await checks;
      }
      abridged += replies.filter(({ isAbridged }) => isAbridged).length;
    });
  }
  assert.ok(abridged > 20 * SEEDS, `${abridged} replies had only changes`);
});
