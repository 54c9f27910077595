import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { seededRandom } from '../../../../src/base/random.ts';
import { openSegmentStore } from '../../../../src/io/segments/segment-store.ts';
import type { BlockStore } from '../../../../src/ports/block-store.ts';
import { contentIn, testBlock } from '../../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { CrashDisk } from '../../../support/disk/crash-disk.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

function openOn(disk: CrashDisk): Promise<BlockStore> {
  const components = { timers: new VirtualTimers(), random: seededRandom(3), logger: new RecordingLogger() };
  return openSegmentStore(
    { ...disk.open(), ...components },
    { clusterId: 't', nodeId: 'n', reserveBytes: 0 },
  );
}

const FAULTS: Readonly<Record<string, (disk: CrashDisk) => void>> = {
  'a kill between write and sync': (disk) => {
    disk.stepsLeft = 1;
  },
  'a failed sync': (disk) => {
    disk.syncFailureChance = 1;
  },
};

describe('a record that a recovery finds in the page cache', () => {
  for (const [fault, inject] of Object.entries(FAULTS)) {
    it(`survives a later power failure, after ${fault}`, async () => {
      for (let seed = 1; seed <= 5; seed++) {
        const disk = new CrashDisk(seededRandom(seed));
        const block = testBlock(1);
        disk.keepsPower = true;
        const first = await openOn(disk);
        await first.put(testBlock(0));
        inject(disk);
        await assert.rejects(first.put(block));
        disk.crash();
        disk.syncFailureChance = 0;
        assert.deepEqual(await (await openOn(disk)).put(block), { existed: true });
        disk.keepsPower = false;
        disk.crash();
        const content = await contentIn(await openOn(disk), block.id);
        assert.ok(content !== undefined && Buffer.from(block.data).equals(content));
      }
    });
  }
});
