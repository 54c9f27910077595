/** The option `hard`: no call times out, and its signal ends each one. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { Ino } from '../../../src/base/ids.ts';
import { O_APPEND, O_RDWR, O_TRUNC } from '../../../src/base/posix.ts';
import type { Vfs } from '../../../src/client/vfs/vfs.ts';
import type { OpContext } from '../../../src/ports/file-system.ts';
import { MountScene, type SceneMount } from '../../support/meta/mount-scene.ts';
import { bytes, errnoOf, ROOT, readPath, text } from '../../support/mount/vfs-fixture.ts';

const TOP = 1 as Ino;
const OUTAGE_MS = 200_000;

interface Open {
  readonly vfs: Vfs;
  readonly ino: Ino;
  readonly handle: number;
}

async function afterWrite(
  { vfs, ino, handle }: Open,
  ctx: OpContext,
  call: () => Promise<unknown>,
): Promise<unknown> {
  await vfs.write(ctx, ino, handle, 0, bytes('new'));
  return await call();
}

const CALLS: Record<string, (file: Open, ctx: OpContext) => Promise<unknown>> = {
  lookup: ({ vfs }, ctx) => vfs.lookup(ctx, TOP, bytes('file')),
  getattr: ({ vfs, ino }, ctx) => vfs.getattr(ctx, ino),
  open: ({ vfs, ino }, ctx) => vfs.open(ctx, ino, O_RDWR | O_TRUNC),
  read: ({ vfs, ino, handle }, ctx) => vfs.read(ctx, ino, handle, 0, 10),
  create: ({ vfs }, ctx) => vfs.create(ctx, TOP, bytes('new'), 0o644, O_RDWR),
  mkdir: ({ vfs }, ctx) => vfs.mkdir(ctx, TOP, bytes('new'), 0o755),
  link: ({ vfs, ino }, ctx) => vfs.link(ctx, ino, TOP, bytes('new')),
  unlink: ({ vfs }, ctx) => vfs.unlink(ctx, TOP, bytes('file')),
  listxattr: ({ vfs, ino }, ctx) => vfs.listxattr(ctx, ino),
  statfs: ({ vfs }, ctx) => vfs.statfs(ctx),
  close: (f, ctx) => afterWrite(f, ctx, () => f.vfs.flush(ctx, f.ino, f.handle)),
  fsync: (f, ctx) => afterWrite(f, ctx, () => f.vfs.fsync(ctx, f.ino, f.handle, false)),
  truncate: (f, ctx) => afterWrite(f, ctx, () => f.vfs.setattr(ctx, f.ino, { size: 1 })),
  async 'write to a full buffer'({ vfs, ino, handle }, ctx) {
    for (let i = 0; i < 40; i++) await vfs.write(ctx, ino, handle, 0, new Uint8Array(8192));
  },
};

function withHardMount(
  worksAhead: boolean,
  work: (scene: MountScene, mount: SceneMount, file: Open) => Promise<void>,
): Promise<void> {
  return MountScene.run(async (scene) => {
    const isHard = (): boolean => true;
    const mount = await scene.mount('a', {
      worksAhead,
      client: { isHard },
      vfs: { isHard, dirtyBytesMax: 1 << 17, blockSizeBytes: 1 << 14 },
    });
    const { attr, handle } = await mount.vfs.create(ROOT, TOP, bytes('file'), 0o644, O_RDWR | O_APPEND);
    const ino = attr.ino as Ino;
    await mount.vfs.write(ROOT, ino, handle, 0, bytes('old'));
    await mount.vfs.fsync(ROOT, ino, handle, false);
    await work(scene, mount, { vfs: mount.vfs, ino, handle });
  });
}

for (const worksAhead of [true, false]) {
  describe(`a hard mount ${worksAhead ? 'with' : 'without'} write-behind`, () => {
    for (const [name, call] of Object.entries(CALLS)) {
      it(`waits in ${name} until a signal comes, or the servers`, () =>
        withHardMount(worksAhead, async (scene, mount, file) => {
          mount.isolate();
          await mount.pause(15_000);
          const caller = new AbortController();
          const interrupted = errnoOf(call(file, { ...ROOT, signal: caller.signal }));
          const within = (ms: number, outcome: Promise<unknown>) =>
            Promise.race([outcome, mount.pause(ms).then(() => 'waits')]);
          assert.equal(await within(OUTAGE_MS, interrupted), 'waits');
          caller.abort();
          assert.equal(await within(1, interrupted), 'EINTR');
          const patient = call(file, ROOT);
          assert.equal(await within(OUTAGE_MS, patient), 'waits');
          scene.cluster.network.heal();
          await patient;
        }));
    }

    for (const isHeard of [true, false]) {
      it(`stores an append once if the session ends before its answer: ${isHeard ? '' : 'not '}applied`, () =>
        withHardMount(worksAhead, async (scene, mount, file) => {
          mount.isolate({ isHeard });
          const synced = CALLS['fsync']!(file, ROOT);
          await mount.pause(1_000);
          mount.isolate();
          await mount.pause(OUTAGE_MS);
          scene.cluster.network.heal();
          await synced;
          assert.equal(text(await readPath((await scene.mount('b')).vfs, 'file')), 'oldnew');
        }));
    }
  });
}
