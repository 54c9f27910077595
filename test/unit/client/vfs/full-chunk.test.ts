/** Writes that meet the limits of a commit or of a chunk row. */
import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { EXTENTS_PER_COMMIT_MAX } from '../../../../src/core/rules/limits.ts';
import { MountScene } from '../../../support/meta/mount-scene.ts';
import { createFile, ROOT, readAll } from '../../../support/mount/vfs-fixture.ts';

describe('written data at a limit', () => {
  it('is stored if one window has more ranges than a commit takes', () =>
    MountScene.run(async (scene) => {
      const { vfs } = await scene.mount('m', { worksAhead: false });
      const { ino, handle } = await createFile(vfs, 'f');
      const expected = Buffer.alloc(EXTENTS_PER_COMMIT_MAX * 16 + 8);
      for (let at = 0; at < expected.length; at += 16) {
        assert.ok(
          vfs.tryWrite(handle, at, expected.fill(1, at, at + 8).subarray(at, at + 8), {
            unlessSuidSgid: false,
          }),
        );
      }
      await vfs.fsync(ROOT, ino, handle, false);
      assert.ok(expected.equals(await readAll(vfs, ino, handle)));
    }));
});
