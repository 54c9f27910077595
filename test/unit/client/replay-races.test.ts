/** A replay has many commits. Its mount can stall between any two, and other mounts go on. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { concatBytes } from '../../../src/base/bytes.ts';
import { ERRNO } from '../../../src/base/errno.ts';
import { CHUNK_SIZE_BYTES } from '../../../src/base/limits.ts';
import { INLINE_BYTES_PER_CHUNK_MAX } from '../../../src/core/namespace/limits.ts';
import type { GetChunksReply } from '../../../src/gen/ringfs/v1/meta.ts';
import type { ClusterMount } from '../../support/mount/cluster-mount.ts';
import {
  all,
  append,
  CASES,
  LARGE,
  mv,
  patch,
  put,
  rm,
  Scene,
  START,
  type Tree,
  type Work,
} from '../../support/mount/replay-scene.ts';
import { ROOT, text } from '../../support/mount/vfs-fixture.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const filesOf = (tree: Tree): string[] => Object.keys(tree).filter((path) => tree[path] !== '/');

/** What the other mount does to each file. */
const INTERFERENCES: Record<string, (path: string) => Work> = {
  'appends to': (path) => append(path, '<B>'),
  rewrites: (path) => put(path, `<${path}>`),
  removes: rm,
  'removes the directories with': removeWithParents,
  moves: (path) => mv(path, `moved ${path.replaceAll('/', ' ')}`),
  'changes the mode of': (path) => (mount) => mount.chmod(path, 0o640),
};

function removeWithParents(path: string): Work {
  return async (mount) => {
    await mount.rm(path);
    const parent = path.split('/').slice(0, -1).join('/');
    if ((await mount.tree())[parent] === '/') await removeWithParents(parent)(mount);
  };
}

/** An append goes to the end of what the other mount has left, or to a copy of the old content. */
function formsOf(content: string, seen: Tree, written: readonly string[]): string[] {
  const before = seen['d/f'];
  if (!before?.startsWith('old') || !content.startsWith(before)) return [content];
  return [before, 'old', ...written].map((start) => start + content.slice(before.length));
}

/** Calls `check` with a new scene for each point at which the replay can stall, and for its end. */
async function atEachStall(
  own: Work,
  others: Work,
  check: (scene: Scene) => Promise<void>,
  begin = Scene.begin,
): Promise<void> {
  for (const isApplied of [true, false]) {
    for (let count = 1, isStalled = true; isStalled; count++) {
      const scene = await begin();
      await scene.cutOff(own);
      // Only a commit that was applied can be in doubt. Otherwise the session lives on.
      if (isApplied) await scene.expire();
      await scene.run(others(scene.b));
      isStalled = await scene.stallReplay(count, isApplied);
      if (isStalled && isApplied) await scene.expire();
      await check(scene);
    }
  }
}

describe('a replay that stalls loses nothing', () => {
  for (const [what, own, others, expected] of CASES) {
    for (const [how, interfere] of Object.entries(INTERFERENCES)) {
      it(`if ${what}, and another mount then ${how} each file`, () =>
        atEachStall(own, others, async (scene) => {
          const { a, b } = scene;
          const seen = await scene.run(b.tree());
          await scene.run(all(...filesOf(seen).map(interfere))(b));
          const written = Object.values(await scene.run(b.tree())).filter((each) => each.includes('<'));
          await scene.heal();
          const kept = Object.values(await scene.run(b.tree()));
          assert.equal(a.meta.stats().changesLost, 0);
          const overwritten = written.filter((content) => !kept.some((each) => each.includes(content)));
          assert.deepEqual(overwritten, []);
          // The other mount may remove what it has seen.
          const known = [...kept, ...Object.values(seen)].map((each) => each.replaceAll('<B>', ''));
          const isKnown = (path: string): boolean =>
            formsOf(expected[path]!, seen, written).some((form) => known.includes(form));
          assert.deepEqual(filesOf(expected).filter(isKnown), filesOf(expected));
        }));
    }
  }

  it('if a conflict copy repeats a copy whose source was rewritten later', async () => {
    const scene = await Scene.begin();
    await scene.run(scene.a.put('d/g', LARGE).then(() => scene.a.meta.durable()));
    await scene.cutOff(
      all((mount) => mount.cp('d/g', 'd/f'), patch('d/g', 0, 'later'), patch('d/f', 0, 'A')),
    );
    await scene.expire();
    assert.ok(await scene.stallReplay(3, false));
    await scene.run(scene.b.put('d/f', 'B'));
    await scene.heal();
    await scene.check({ 'd/f': 'B', 'd/f!': `A${LARGE.slice(1)}`, 'd/g': `later${LARGE.slice(5)}` }, 1);
  });

  it('if the original of a conflict copy has a chunk that was not in the cache', async () => {
    const begin = async (): Promise<Scene> => {
      const scene = await Scene.begin();
      await scene.run(all(put('d/big', 'head'), patch('d/big', CHUNK_SIZE_BYTES, 'tail'))(scene.b));
      // The last chunk comes into the cache, and the directory is delegated again.
      await scene.cluster.timers.advance(5_000);
      await scene.run(all(put('d/1', ''), put('d/2', ''), append('d/big', '+'))(scene.a));
      await scene.run(scene.a.meta.durable());
      return scene;
    };
    const [own, others] = ['A', 'B'].map((mark) => patch('d/big', CHUNK_SIZE_BYTES, mark));
    const check = async (scene: Scene): Promise<void> => {
      const seen = await scene.run(endsOfCopies(scene.b));
      for (const path of Object.keys(seen)) await scene.run(scene.b.put(path, 'B'));
      await scene.heal();
      const known = [seen, await scene.run(endsOfCopies(scene.b))].flatMap(Object.values);
      assert.ok(known.includes('head Aail'), `${known}`);
      assert.equal(scene.a.meta.stats().changesLost, 0);
    };
    await atEachStall(own!, others!, check, begin);
  });
});

it('a replayed append goes into a conflict copy if other clients have filled the chunk', async () => {
  const scene = await Scene.begin();
  const { b } = scene;
  await scene.cutOff(append('d/f', 'A'));
  const ino = await scene.run(b.ino('d/f'));
  const filling = 'B'.repeat(INLINE_BYTES_PER_CHUNK_MAX - 'old'.length);
  for (const part of filling.match(/.{1,8192}/g)!) {
    await scene.run(b.meta.commit([op.append(ino, [op.inline(0, part)])]));
  }
  await scene.heal();
  await scene.check({ ...START, 'd/f': `old${filling}`, 'd/f!': 'oldA' }, 1);
});

it('a conflict copy of a large file has the cached chunks that another client has written since', async () => {
  const scene = await Scene.begin();
  const { a, b } = scene;
  await scene.run(all(put('d/big', 'head'), patch('d/big', CHUNK_SIZE_BYTES, 'tail'))(b));
  // Both chunks come into the cache, and the directory is delegated again.
  await scene.cluster.timers.advance(5_000);
  await scene.run(all(put('d/1', ''), put('d/2', ''))(a));
  await scene.run(a.ino('d/big').then((ino) => a.meta.getChunks(ino, 0, 2)));
  await scene.run(a.put('d/3', ''));
  await scene.run(a.meta.durable());
  await scene.cutOff(patch('d/big', 0, 'A'));
  await scene.run(b.patch('d/big', 0, 'B'));
  await scene.heal();
  assert.deepEqual(Object.values(await scene.run(endsOfCopies(b))), ['Aead tail']);
  assert.equal(a.meta.stats().changesLost, 0);
});

for (const [what, errno, failures, ends, lost] of [
  ['leaves out a chunk whose pack is lost', ERRNO.EIO, Infinity, '\0\0\0\0 tail', 1],
  ['asks again after a passing error', ERRNO.EIO, 3, 'head tail', 0],
  ['waits for the block nodes with a pack', ERRNO.ETIMEDOUT, 80, 'head tail', 0],
] as const) {
  it(`a conflict copy of a client with a path ${what}`, async () => {
    const scene = await Scene.begin();
    const { a, b, cluster } = scene;
    const last = 2 * CHUNK_SIZE_BYTES;
    const fill = all(
      put('d/big', 'head'),
      patch('d/big', CHUNK_SIZE_BYTES, 'tail'),
      patch('d/big', last, '.'),
    );
    await scene.run(fill(b));
    // The last chunk comes into the cache, and the directory is delegated again.
    await cluster.timers.advance(5_000);
    await scene.run(all(put('d/1', ''), put('d/2', ''), append('d/big', '+'))(a));
    await scene.run(a.meta.durable());
    await scene.cutOff(all(patch('d/big', last, 'A'), put('d/later', 'later')));
    await scene.run(b.patch('d/big', last, 'B'));
    // The leader answers so if it cannot read a pack of the first chunk.
    let left: number = failures;
    cluster.network.onDeliver = ({ to, body }) => {
      const chunks = to === 'a' && body.$case === 'getChunks' ? (body.value as GetChunksReply).chunks : [];
      if (chunks[0]?.index === 0 && left-- > 0) {
        Object.assign(body, { $case: 'error', value: { errno, message: '' } });
      }
      return true;
    };
    await scene.heal();
    assert.deepEqual(Object.values(await scene.run(endsOfCopies(b))), [ends]);
    assert.equal((await scene.run(b.tree()))['d/later'], 'later');
    assert.equal(a.meta.stats().changesLost, lost);
  });
}

/** The first four bytes of both chunks, for each conflict copy. */
async function endsOfCopies(mount: ClusterMount): Promise<Tree> {
  const ends: Tree = {};
  for (const path of Object.keys(await mount.tree()).filter((each) => each.includes('conflict'))) {
    const { ino, handle } = await mount.open(path);
    const read = (at: number) =>
      mount.vfs.read(ROOT, ino, handle, at, 4).then((parts) => text(concatBytes(parts)));
    ends[path] = `${await read(0)} ${await read(CHUNK_SIZE_BYTES)}`;
    await mount.vfs.release(ino, handle);
  }
  return ends;
}
