import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Files } from '../../../src/client/files/files.ts';
import type { UsageOptions } from '../../../src/client/files/usage.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import { UsageCounter } from '../../../src/server/meta/leader/usage/usage-counter.ts';
import { MountScene } from '../../support/meta/mount-scene.ts';
import { Cluster } from '../../support/mount/vfs-fixture.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';

/** Bytes, files and directories by path, in the order of the answer. */
async function du(files: Files, path: string, options?: UsageOptions): Promise<[string, ...number[]][]> {
  const lines: [string, ...number[]][] = [];
  for await (const { pathText, bytes, files: names, directories } of files.usages(path, options)) {
    lines.push([pathText, bytes, names, directories]);
  }
  return lines;
}

async function plant(files: Files): Promise<void> {
  await files.write('/a/b/one', 'x'.repeat(100), { parents: true });
  await files.write('/a/two', 'x'.repeat(10));
  await files.link('/a/b/one', '/a/b/again');
  await files.mkdir('/c');
}

const PLANTED = [
  ['/a/b', 100, 2, 1],
  ['/a', 110, 3, 2],
  ['/c', 0, 0, 1],
  ['/', 110, 3, 4],
];

describe('the usage of a directory', () => {
  it('is found by a walk if the cluster does not count', async () => {
    const { meta, vfs } = new Cluster().mount();
    const files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
    await plant(files);
    assert.deepEqual(await du(files, '/'), PLANTED);
    assert.deepEqual(await du(files, '/a', { all: true, maxDepth: 1 }), [
      PLANTED[0],
      ['/a/two', 10, 1, 0],
      PLANTED[1],
    ]);
    assert.deepEqual(await du(files, '/a/two'), [['/a/two', 10, 1, 0]]);
  });

  it('takes one request, and has what another mount has not sent yet', () =>
    MountScene.run(async (scene) => {
      const [writer, reader] = [await scene.mount('writer'), await scene.mount('reader')];
      await plant(writer.files);
      const directory = await writer.busyIn('/c');
      await writer.put(directory, 'last', 1000);
      assert.ok(writer.meta.stats().changesPending > 0);
      const [listings, questions] = [scene.cluster.count('readDir'), scene.cluster.count('getUsage')];
      const { bytes, files, directories } = await reader.files.usage('/');
      assert.deepEqual([bytes, files, directories, listings(), questions()], [1110, 4, 4, 0, 1]);
    }));

  it('tells of a mount that does not answer, and does not wait for the end of its session', () =>
    MountScene.run(async (scene) => {
      const [silent, reader] = [await scene.mount('silent'), await scene.mount('reader')];
      await plant(silent.files);
      await silent.busyIn('/c');
      const files = await reader.files.below('/a/b');
      await files.stat('/');
      silent.meta.abandon();
      const told: number[] = [];
      const { bytes } = await files.usage('/', { onSilentClients: (count) => told.push(count) });
      assert.deepEqual([bytes, told], [100, [1]]);
    }));

  it('lists the directory of a silent mount, and leaves it its delegation', () =>
    MountScene.run(async (scene) => {
      const [silent, { files }] = [
        await scene.mount('silent'),
        await scene.mount('reader', { worksAhead: false }),
      ];
      await plant(files);
      await silent.pause(3_000);
      await silent.busyIn('/c');
      silent.isolate();
      assert.deepEqual(await du(files, '/'), PLANTED);
      const { proposed } = scene.cluster.member(0).replica;
      assert.ok(!proposed.some(({ body }) => body?.$case === 'revokeDelegations'));
    }));

  it('is the same for each directory as that of a walk', () =>
    MountScene.run(async (scene) => {
      const { files } = await scene.mount('m');
      await plant(files);
      assert.deepEqual(await du(files, '/'), PLANTED);
      assert.deepEqual(await du(files, '/', { maxDepth: 1 }), PLANTED.slice(1));
      await files.link('/a/two', '/c/far');
      assert.deepEqual(await du(files, '/c'), [['/c', 10, 1, 1]]);
      assert.deepEqual(await du(files, '/', { maxDepth: 0 }), [['/', 110, 4, 4]]);
    }));

  it('counts sparse files whose sizes exceed 2^53 together, and forgets them exactly', () =>
    MountScene.run(async (scene) => {
      const { files } = await scene.mount('m');
      await files.write('/small', 'abc');
      for (let i = 0; i < 10; i++) await files.write(`/${i}`, '', { attributes: { size: 2 ** 50 - 1 } });
      assert.equal((await files.usage('/')).apparentBytes, 10 * (2 ** 50 - 1) + 3);
      for (let i = 0; i < 10; i++) await files.remove(`/${i}`);
      assert.equal((await files.usage('/')).apparentBytes, 3);
    }));

  it('has no rows before level 3, and is counted after the upgrade', (t) => {
    // A real leader raises the level before it begins to count.
    t.mock.method(UsageCounter.prototype, 'start', () => {});
    return MountScene.run(
      async (scene) => {
        const { files, meta } = await scene.mount('m');
        await plant(files);
        assert.deepEqual(await du(files, '/'), PLANTED);
        assert.equal(await scene.usageState(), undefined);
        await scene.upgrade();
        assert.equal((await meta.usage([meta.root], true)).usages[0]?.bytes, 110);
        assert.deepEqual(await du(files, '/'), PLANTED);
        assert.deepEqual((await namespaceFindings(scene.cluster.machine.store)).findings, []);
      },
      { level: LEVEL.epochs },
    );
  });
});
