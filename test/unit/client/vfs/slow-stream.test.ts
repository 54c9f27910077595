/** A stream that is faster than its link, in virtual time. Sizes are a 256th of the real ones. */
import assert from 'node:assert/strict';
import { it } from 'node:test';
import { Semaphore } from '../../../../src/base/async.ts';
import { KIB } from '../../../../src/base/limits.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { SurvivingMount } from '../../../support/mount/surviving-mount.ts';
import { createFile, ROOT } from '../../../support/mount/vfs-fixture.ts';

const BLOCK_BYTES = 16 * KIB;
const BLOCKS = 150;
const BLOCK_MS = 100;
const BLOCKS_PER_COMMIT = 4;
const VFS = {
  blockSizeBytes: BLOCK_BYTES,
  inlineBytesMax: 512,
  dirtyBytesMax: 32 * BLOCK_BYTES,
  commitBytesMin: BLOCKS_PER_COMMIT * BLOCK_BYTES,
};

async function mountBehindSlowLink(scene: MountScene, segmentsMax: number | undefined) {
  const { timers } = scene.cluster;
  const link = new Semaphore(1);
  scene.blocks.hooks.beforePut = ({ length }) =>
    link.run(() => timers.sleep((BLOCK_MS * length) / BLOCK_BYTES));
  const sizes = segmentsMax === undefined ? undefined : { segmentBytes: BLOCK_BYTES + KIB, segmentsMax };
  return sizes
    ? await SurvivingMount.start(scene, 'a', { vfs: VFS, sizes })
    : await scene.mount('a', { vfs: VFS });
}

for (const [limit, segmentsMax] of [
  ['the dirty budget', undefined],
  ['the intent log', 24],
  ['a small intent log', 10],
] as const) {
  it(`a stream that fills ${limit} keeps its link busy, and stalls no writer for long`, () =>
    MountScene.run(async (scene) => {
      const { timers } = scene.cluster;
      const { vfs } = await mountBehindSlowLink(scene, segmentsMax);
      const [stream, log] = [await createFile(vfs, 'stream'), await createFile(vfs, 'log')];
      const waitMs = async ({ ino, handle }: typeof log, index: number, bytes: number) => {
        const startMs = timers.nowMs();
        await vfs.write(ROOT, ino, handle, index * bytes, new Uint8Array(bytes).fill(index));
        return timers.nowMs() - startMs;
      };
      const [streamWaits, logWaits]: [number[], number[]] = [[], []];
      const appendLines = async () => {
        while (streamWaits.length < 4 * BLOCKS) {
          logWaits.push(await waitMs(log, logWaits.length, 100));
          await vfs.fsync(ROOT, log.ino, log.handle, false);
          await timers.sleep(BLOCK_MS / 2);
        }
      };
      const startMs = timers.nowMs();
      const appended = segmentsMax === 10 ? undefined : appendLines();
      for (let i = 0; i < 4 * BLOCKS; i++) streamWaits.push(await waitMs(stream, i, BLOCK_BYTES / 4));
      await vfs.fsync(ROOT, stream.ino, stream.handle, false);
      const slowdown = (timers.nowMs() - startMs) / (BLOCKS * BLOCK_MS);
      await appended;
      const seen = { slowdown, streamMs: Math.max(...streamWaits), logMs: Math.max(0, ...logWaits) };
      assert.ok(slowdown < 1.05, JSON.stringify(seen));
      assert.ok(seen.streamMs <= 2 * BLOCKS_PER_COMMIT * BLOCK_MS && seen.logMs === 0, JSON.stringify(seen));
    }));
}
