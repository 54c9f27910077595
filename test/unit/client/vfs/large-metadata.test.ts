import assert from 'node:assert/strict';
import { it } from 'node:test';
import type { Ino } from '../../../../src/base/ids.ts';
import { METADATA_BYTES_LARGE } from '../../../../src/server/meta/limits.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';

for (const worksAhead of [false, true]) {
  const kind = worksAhead ? 'a mount that works ahead' : 'a gateway';
  it(`small files of ${kind} go into blocks once the metadata is large`, () =>
    MountScene.run(async (scene) => {
      const writer = await scene.mount('writer', { worksAhead });
      const reader = await scene.mount('reader', { worksAhead: false });
      await writer.files.mkdir('/d');
      const directory = await writer.busyIn('/d');
      const inlineBytesOf = async (ino: Ino): Promise<number> => {
        const { chunks } = await reader.meta.getChunks(ino, 0, 1);
        return chunks.flatMap(({ extents }) => extents).reduce((sum, { inline }) => sum + inline.length, 0);
      };
      const written = async (name: string, size: number): Promise<number[]> => {
        const closed = await writer.put(directory, `${name}-closed`, size);
        await writer.meta.durable();
        await writer.files.write(`/${name}`, new Uint8Array(size).fill(1));
        for (const path of [`/${name}`, `/d/${name}-closed`]) {
          assert.deepEqual(Buffer.from(await reader.files.readFile(path)), Buffer.alloc(size, 1));
        }
        const replaced = (await reader.files.stat(`/${name}`)).ino as Ino;
        return [await inlineBytesOf(closed), await inlineBytesOf(replaced)];
      };
      assert.deepEqual(await written('before', 16_384), [16_384, 16_384]);
      for (const { replica } of scene.cluster.members) replica.size = METADATA_BYTES_LARGE;
      await writer.pause(2_000);
      await writer.busyIn('/d');
      assert.deepEqual(await written('after', 16_384), [0, 0]);
      assert.deepEqual(await written('tiny', 500), [500, 500]);
    }));
}
