import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { DiskState } from '../../../../src/gen/ringfs/v1/health.ts';
import { type BlockStore, BlockStoreError } from '../../../../src/ports/block-store.ts';
import { GuardedStore } from '../../../../src/server/block/guarded-store.ts';
import {
  STORE_FAILED_WRITES_MAX,
  STORE_REOPEN_PATIENCE_MS,
  STORE_STATS_WAIT_MS,
} from '../../../../src/server/block/limits.ts';
import { LocalBlocks } from '../../../../src/server/block/local-blocks.ts';
import { DISK_SILENT_MS, PROBE_INTERVAL_MS } from '../../../../src/server/disks/limits.ts';
import { WatchedDisk } from '../../../../src/server/disks/watched-disk.ts';
import { changedStore } from '../../../support/blocks/changed-store.ts';
import { MemoryBlockStore } from '../../../support/blocks/memory-block-store.ts';
import { testBlock } from '../../../support/blocks/test-blocks.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { FakeProbe } from '../../../support/disk/fake-probe.ts';
import { RecordingLogger } from '../../../support/output/recording-logger.ts';

const [OLD, NEW] = [testBlock(1, 100), testBlock(2, 100)];
const NOTICED_MS = 2 * PROBE_INTERVAL_MS;
const REFUSED = { code: 'closed' };

/** A store with the block OLD. `faults` replaces methods of the store that is open. */
async function guarded() {
  const [probe, timers, logger] = [new FakeProbe(), new VirtualTimers(), new RecordingLogger()];
  const disk = new WatchedDisk({ probe, timers, logger }, '/data');
  disk.start();
  const content = new MemoryBlockStore('n1');
  await content.put(OLD);
  const scene = {
    calls: [] as string[],
    faults: {} as Partial<BlockStore>,
    cannotOpen: false,
    damage: (_reason: string): void => {},
  };
  const open = async (onDamaged: (reason: string) => void): Promise<BlockStore> => {
    if (scene.cannotOpen) throw new Error('no header');
    scene.calls.push('open');
    scene.damage = onDamaged;
    scene.faults = { close: async () => void scene.calls.push('close') };
    return changedStore(content, scene.faults);
  };
  const onReopened = (): void => void scene.calls.push('told');
  const store = await GuardedStore.open({ disk, open, onReopened, timers, logger });
  await timers.advance(0);
  return { probe, timers, logger, content, scene, store };
}

describe('the store of a block node', () => {
  it('serves reads of a read-only disk, and is opened again when it works', async () => {
    const { probe, timers, scene, store } = await guarded();
    probe.failure = 'writes';
    await timers.advance(60_000);
    await assert.rejects(store.put(NEW), REFUSED);
    await assert.rejects(store.delete(OLD.id), REFUSED);
    assert.ok(await store.get(OLD.id));
    assert.deepEqual(scene.calls, ['open']);
    probe.failure = undefined;
    await timers.advance(NOTICED_MS);
    assert.deepEqual(scene.calls, ['open', 'close', 'open', 'told']);
    assert.deepEqual(await store.put(NEW), { existed: false });
  });

  it('takes no copy for damaged if the whole disk is dead, and lets go of its files', async () => {
    const { probe, timers, logger, scene, store } = await guarded();
    const local = new LocalBlocks({ store, logger });
    const before = await store.stats();
    scene.faults.get = () =>
      Promise.reject(new BlockStoreError('corrupt', 'unreadable', { cause: { code: 'EIO' } }));
    probe.failure = 'reads';
    await Promise.all([assert.rejects(local.verify(OLD.id), REFUSED), timers.advance(NOTICED_MS)]);
    assert.deepEqual([local.badCopies, scene.calls, await store.stats()], [0, ['open', 'close'], before]);
  });

  it('takes a copy for damaged if only its sector is bad', async () => {
    const { timers, logger, scene, store } = await guarded();
    scene.faults.get = () =>
      Promise.reject(new BlockStoreError('corrupt', 'unreadable', { cause: { code: 'EIO' } }));
    const [state] = await Promise.all([
      new LocalBlocks({ store, logger }).verify(OLD.id),
      timers.advance(NOTICED_MS),
    ]);
    assert.equal(state, 'corrupt');
  });

  it('ends the puts that wait for a silent disk, and takes no more until they are over', async () => {
    const { probe, timers, content, scene, store } = await guarded();
    const write = new FakeProbe();
    scene.faults.put = (block) => write.thawed().then(() => content.put(block));
    for (const each of [probe, write]) each.freeze();
    const ended = assert.rejects(store.put(NEW), REFUSED);
    await timers.advance(PROBE_INTERVAL_MS + DISK_SILENT_MS);
    await ended;
    await assert.rejects(store.list(undefined, undefined, 1), REFUSED);
    assert.ok(await store.get(OLD.id));
    probe.thaw();
    await timers.advance(0);
    assert.match(store.refusal ?? '', /earlier writes/);
    write.thaw();
    await timers.advance(0);
    assert.deepEqual([store.refusal, scene.calls], [undefined, ['open']]);
  });

  it('tells its last figures while the disk does not, with one call under way', async () => {
    const { timers, scene, store } = await guarded();
    let asked = 0;
    scene.faults.stats = () => new Promise(() => asked++);
    const [stats] = await Promise.all([store.stats(), timers.advance(STORE_STATS_WAIT_MS)]);
    assert.deepEqual([stats.blocks, (await store.stats()).blocks, asked], [1, 1, 1]);
  });

  for (const cause of ['damage to its index', 'a new mount', 'failed writes']) {
    it(`is opened again after ${cause}`, async () => {
      const { probe, timers, scene, store } = await guarded();
      if (cause === 'damage to its index') scene.damage('a bad row');
      else if (cause === 'a new mount') probe.mountId = 'second';
      else {
        scene.faults.put = () => Promise.reject(new BlockStoreError('io', 'EBADF'));
        for (let i = 0; i < STORE_FAILED_WRITES_MAX; i++) {
          await assert.rejects(store.put(NEW), { code: 'io' });
        }
      }
      await timers.advance(NOTICED_MS);
      assert.deepEqual([scene.calls, store.refusal], [['open', 'close', 'open', 'told'], undefined]);
    });
  }

  it('counts as a failed disk while it cannot be opened, and keeps trying', async () => {
    const { timers, logger, scene, store } = await guarded();
    scene.cannotOpen = true;
    scene.damage('a bad row');
    await timers.advance(STORE_REOPEN_PATIENCE_MS);
    assert.equal(store.health().state, DiskState.FAILED);
    assert.match(store.health().error, /no header/);
    await timers.advance(600_000);
    assert.equal(logger.lines.length, 1);
    scene.cannotOpen = false;
    await timers.until(() => store.health().state === DiskState.WORKING, 60_000, 'the store is open');
  });

  it('touches no file when another disk is in its place, even to close', async () => {
    const { probe, timers, scene, store } = await guarded();
    probe.failure = 'replaced';
    await timers.advance(PROBE_INTERVAL_MS);
    await assert.rejects(store.get(OLD.id), REFUSED);
    await store.close();
    assert.deepEqual(scene.calls, ['open']);
  });
});
