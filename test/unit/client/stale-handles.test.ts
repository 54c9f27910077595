import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../src/base/async.ts';
import { MIB } from '../../../src/base/limits.ts';
import { VFS_DIRTY_BYTES_MAX } from '../../../src/client/vfs/limits.ts';
import { FALLOC_ZERO_RANGE } from '../../../src/client/vfs/ops/fallocate.ts';
import type { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { CopyFileEnd } from '../../../src/ports/file-system.ts';
import type { CommitOptions } from '../../../src/ports/meta-service.ts';
import { Scene, START } from '../../support/mount/replay-scene.ts';
import { ROOT } from '../../support/mount/vfs-fixture.ts';
import { inline, write } from '../../support/namespace/namespace-ops.ts';

const CALLS: Record<string, (vfs: Vfs, file: CopyFileEnd, other: CopyFileEnd) => Promise<unknown>> = {
  read: (vfs, { ino, handle }) => vfs.read(ROOT, ino, handle, 0, 4096),
  'read beyond the end': (vfs, { ino, handle }) => vfs.read(ROOT, ino, handle, MIB, 4096),
  ftruncate: (vfs, { ino, handle }) => vfs.setattr(ROOT, ino, { size: 1 }, handle),
  fallocate: (vfs, { ino, handle }) => vfs.fallocate(ROOT, ino, handle, 0, 0, 100),
  'fallocate of zeros': (vfs, { ino, handle }) => vfs.fallocate(ROOT, ino, handle, FALLOC_ZERO_RANGE, 0, 2),
  'copy to another file': (vfs, file, other) => vfs.copyFileRange(ROOT, file, { ...other, offset: 1 }, 2),
  'copy within the file': (vfs, file) => vfs.copyFileRange(ROOT, file, { ...file, offset: 5 }, 2),
  'write without memory': async (vfs, file, other) => {
    const data = new Uint8Array(MIB);
    for (let at = 0; at < VFS_DIRTY_BYTES_MAX; at += MIB) {
      await vfs.write(ROOT, other.ino, other.handle, at, data);
    }
    await vfs.write(ROOT, file.ino, file.handle, 0, new Uint8Array(2));
  },
};

describe('a file that is open during a recovery', () => {
  for (const [name, call] of Object.entries(CALLS)) {
    for (const when of ['before', 'after']) {
      it(`refuses a call that begins ${when} it: ${name}`, async () => {
        const scene = await Scene.begin();
        const { a, cluster } = scene;
        // This cluster has no block nodes, and so reports no room.
        const statfs = a.meta.statfs.bind(a.meta);
        a.meta.statfs = async (signal) => ({ ...(await statfs(signal)), possibleBytes: MIB });
        const open = async (path: string) => ({ ...(await scene.run(a.open(path))), offset: 0 });
        const files = [await open('d/f'), await open('d/g')] as const;
        await scene.run(a.meta.durable());
        scene.cut();
        await scene.expire();
        const begin = () =>
          call(a.vfs, ...files).then(
            () => 'done',
            ({ code }: { code: string }) => code,
          );
        const waiting = when === 'before' ? begin() : undefined;
        await cluster.timers.advance(100);
        await scene.recover();
        await scene.heal();
        await cluster.timers.until(() => a.meta.stamp?.epoch === 'e1', 60_000, 'the new epoch');
        const outcome = await scene.run(waiting ?? begin());
        for (const { ino, handle } of files) await scene.run(a.vfs.release(ino, handle));
        await cluster.timers.advance(2_000);
        await scene.checkTree(scene.b, START);
        // EIO: the commit was queued, and its outcome is unknown.
        assert.match(outcome, when === 'before' ? /^(ESTALE|EIO)$/ : /^ESTALE$/);
        assert.equal(a.vfs.stats().dirtyBytes, 0);
      });
    }
  }
});

it('data whose close(2) has failed is not written into the content after a recovery', async () => {
  const scene = await Scene.begin();
  const { a, b, cluster } = scene;
  const file = await scene.run(a.open('d/f'));
  scene.cut();
  await scene.expire();
  await assert.rejects(scene.run(a.write(file, 1, 'A')), { code: 'ETIMEDOUT' });
  await scene.run(a.vfs.release(file.ino, file.handle));
  await scene.recover();
  await scene.run(b.put('d/f', 'restored'));
  await scene.heal();
  await cluster.timers.until(() => a.vfs.stats().dirtyBytes === 0, 120_000, 'the end of the flush');
  await scene.checkTree(b, { ...START, 'd/f': 'restored' });
  assert.deepEqual([a.vfs.lossCounts.files, a.vfs.stats().openInodes], [1, 0]);
});

it('a commit that waits for its blocks during a recovery is not sent after it', async () => {
  const scene = await Scene.begin();
  const { a, cluster } = scene;
  const ino = await scene.run(a.ino('d/f'));
  scene.cut();
  await scene.expire();
  const stored = deferred();
  const unstored = { store: () => stored.promise, release: () => undefined };
  const options = { blocks: { unstored } } as unknown as CommitOptions;
  const commit = a.meta.commit([write(ino, [inline(0, 'late')])], options);
  await scene.recover();
  await scene.heal();
  await cluster.timers.until(() => a.meta.stamp?.epoch === 'e1', 60_000, 'the new epoch');
  stored.resolve();
  await assert.rejects(scene.run(commit), { code: 'EIO', message: /recovered/ });
  await scene.checkTree(scene.b, START);
});
