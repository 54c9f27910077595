import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { PoolShare } from '../../../../src/io/os/pool-share.ts';
import type { SegmentFile, SegmentFiles } from '../../../../src/io/segments/files.ts';
import { filesInShare } from '../../../../src/io/segments/open-block-store.ts';

describe('the files of a hung disk', () => {
  it('leave threads of the pool to the rest of the process', async () => {
    const calls = { read: 0, write: 0, space: 0 };
    const hang = (name: keyof typeof calls) => (): Promise<never> => new Promise(() => calls[name]++);
    const hung = { read: hang('read'), write: hang('write') } as Partial<SegmentFile> as SegmentFile;
    const disk = { open: async () => hung, space: hang('space') } as Partial<SegmentFiles> as SegmentFiles;
    const files = filesInShare(disk, new PoolShare(16));
    const file = await files.open(1, 'append');
    for (let i = 0; i < 64; i++) {
      void Promise.all([file.write([], 0), file.read(new Uint8Array(1), 0), files.space()]);
      await setImmediate();
    }
    assert.deepEqual(calls, { read: 6, write: 4, space: 1 });
  });
});
