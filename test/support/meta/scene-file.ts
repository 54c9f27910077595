import type { Ino } from '../../../src/base/ids.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import { FALLOC_KEEP_SIZE, FALLOC_PUNCH_HOLE } from '../../../src/client/vfs/ops/fallocate.ts';
import type { WriteOptions } from '../../../src/ports/file-system.ts';
import { bytes, ROOT, readAll, text } from '../mount/vfs-fixture.ts';
import type { SceneMount } from './mount-scene.ts';

/** A descriptor of the process `pid`. */
export async function openFile({ vfs, files }: SceneMount, path: string, pid = 1) {
  const ctx = { caller: { ...ROOT.caller, pid } };
  const owner = BigInt(pid);
  const ino = (await files.stat(path)).ino as Ino;
  const { handle } = await vfs.open(ctx, ino, O_RDWR);
  const set = (type: 'write' | 'unlock', wait: boolean) =>
    vfs.setlk(ctx, ino, handle, { owner, flock: false, type, first: 0n, last: 0n, pid }, wait);
  return {
    lock: () => set('write', true),
    tryLock: () => set('write', false),
    unlock: () => set('unlock', false),
    read: () => readAll(vfs, ino, handle).then(text),
    write: (content: string, options?: WriteOptions, offset = 0) =>
      vfs.write(ctx, ino, handle, offset, bytes(content), options),
    flush: () => vfs.flush(ctx, ino, handle),
    close: () => vfs.flush(ctx, ino, handle, owner).finally(() => vfs.release(ino, handle)),
    fsync: () => vfs.fsync(ctx, ino, handle, false),
    truncate: () => vfs.setattr(ctx, ino, { size: 1 }, handle),
    punch: () => vfs.fallocate(ctx, ino, handle, FALLOC_PUNCH_HOLE | FALLOC_KEEP_SIZE, 0, 2),
    copy: () => vfs.copyFileRange(ctx, { ino, handle, offset: 0 }, { ino, handle, offset: 2 }, 2),
  };
}
