import assert from 'node:assert/strict';
import { it } from 'node:test';
import { DiskSpace } from '../../../../src/io/segments/disk-space.ts';
import type { SegmentFiles } from '../../../../src/io/segments/files.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

it('a disk lacks what other files have taken of the space that puts must leave', async () => {
  const disk = { totalBytes: 1_000, availableBytes: 0 };
  const files = { space: async () => disk } as SegmentFiles;
  const space = new DiskSpace(
    { files, clock: new VirtualTimers(), fileBytes: () => 0 },
    { capacityBytes: undefined, reserveBytes: 50, keptBytes: () => 90, headroomBytes: 10 },
  );
  const found: number[][] = [];
  for (disk.availableBytes of [130, 100, 70]) found.push([await space.available(1), space.lacking]);
  assert.deepEqual(found, [
    [30, 0],
    [0, 0],
    [0, 30],
  ]);
});
