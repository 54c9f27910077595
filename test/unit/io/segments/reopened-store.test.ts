import assert from 'node:assert/strict';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { fromHex } from '../../../../src/base/bytes.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { SystemTimers } from '../../../../src/io/os/system-timers.ts';
import { openRocksKv } from '../../../../src/io/rocksdb/rocks-kv.ts';
import { openBlockStore } from '../../../../src/io/segments/open-block-store.ts';
import type { BlockStore } from '../../../../src/ports/block-store.ts';
import { GuardedStore } from '../../../../src/server/block/guarded-store.ts';
import { WatchedDisk } from '../../../../src/server/disks/watched-disk.ts';
import { testBlock } from '../../../support/blocks/test-blocks.ts';
import { FakeProbe } from '../../../support/disk/fake-probe.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

describe('a store whose index turns out to be damaged', () => {
  it('rebuilds it in the running process, with all blocks', async (t) => {
    const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-reopen-'));
    // The timers of the watch do not keep a process alive.
    const alive = setInterval(() => {}, 1_000);
    const parts = { timers: new SystemTimers(), logger: new RecordingLogger(), random: seededRandom(1) };
    const disk = new WatchedDisk({ ...parts, probe: new FakeProbe() }, folder);
    t.after(() => {
      disk.stop();
      clearInterval(alive);
      rmSync(folder, { recursive: true });
    });
    const open = (onIndexDamaged: (reason: string) => void): Promise<BlockStore> =>
      openBlockStore(folder, { ...parts, onIndexDamaged }, { clusterId: 'c', nodeId: 'n', reserveBytes: 0 });
    const blocks = [1, 2, 3].map((seed) => testBlock(seed, 1_000));
    const first = await open(assert.fail);
    for (const block of blocks) await first.put(block);
    await first.close();
    const index = await openRocksKv(path.join(folder, 'index'));
    const key = Uint8Array.of(0x62, ...fromHex(blocks[1]!.id));
    await index.write([{ type: 'put', key, value: new Uint8Array(32) }], { sync: true });
    await index.close();

    disk.start();
    const reopened = deferred();
    const store = await GuardedStore.open({ ...parts, disk, open, onReopened: reopened.resolve });
    await assert.rejects(store.get(blocks[1]!.id));
    await reopened.promise;
    assert.ok(existsSync(path.join(folder, 'index.damaged')));
    for (const { id, data } of blocks) assert.ok(Buffer.from(data).equals((await store.get(id))!.bytes));
    assert.deepEqual(await store.put(testBlock(4, 1_000)), { existed: false });
    await store.close();
  });
});
