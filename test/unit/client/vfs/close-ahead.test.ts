import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred } from '../../../../src/base/async.ts';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { MIB, SESSION_TTL_MS } from '../../../../src/base/limits.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import { Vfs } from '../../../../src/client/vfs/vfs.ts';
import { keptBlocks } from '../../../../src/content/block-upload.ts';
import { BLOCK_CREDIT_BYTES } from '../../../../src/server/meta/limits.ts';
import { type BlockMap, MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import { bytes, ROOT, readPath } from '../../../support/mount/vfs-fixture.ts';
import { collectGarbage } from '../../../support/namespace/collect-garbage.ts';

/** Too large for a pack. */
const contentOf = (name: string, length = MIB / 2): Uint8Array => Buffer.alloc(length, name);

/** A mount that has the root directory, and whose puts the test can stop. */
async function open() {
  const cluster = new MetaCluster();
  const { timers, logger } = cluster;
  const node = cluster.addBlockNode();
  const ring: BlockMap = new Map();
  const mount = async (name: string, worksAhead = false) => {
    const [meta, blocks] = [await cluster.leased(name, { worksAhead }), new MemoryBlockService(ring)];
    return { meta, blocks, vfs: new Vfs({ meta, blocks, timers, logger }) };
  };
  const { meta, blocks, vfs } = await mount('writer', true);
  const save = async (name: string, length?: number): Promise<void> => {
    await vfs.lookup(ROOT, ROOT_INO, bytes(name)).catch(() => undefined);
    const { attr, handle } = await vfs.create(ROOT, ROOT_INO, bytes(name), 0o644, O_RDWR);
    await vfs.write(ROOT, attr.ino as Ino, handle, 0, contentOf(name, length));
    await vfs.flush(ROOT, attr.ino as Ino, handle);
    await vfs.release(attr.ino as Ino, handle);
  };
  const stopPuts = (): (() => void) => {
    const gate = deferred();
    blocks.hooks.beforePut = () => gate.promise;
    return () => gate.resolve();
  };
  const expect = async (reader: Vfs, name: string, content = name): Promise<void> => {
    assert.equal(Buffer.compare(await readPath(reader, name), contentOf(content)), 0, name);
  };
  const isSettled = async (work: Promise<unknown>, ms = 1_000): Promise<boolean> => {
    let settled = false;
    void work.then(() => (settled = true));
    await timers.advance(ms);
    return settled;
  };
  await timers.resolve(save('first', 1));
  await timers.advance(1_000);
  return { cluster, timers, node, ring, mount, meta, blocks, vfs, save, stopPuts, expect, isSettled };
}

describe('close(2) under a delegation', () => {
  it('does not wait for blocks, but later changes, fsync and other mounts do', async () => {
    const { cluster, timers, mount, meta, vfs, save, stopPuts, expect, isSettled } = await open();
    const other = await mount('other');
    const goOn = stopPuts();
    const commits = cluster.count('commit');
    await timers.resolve(save('temporary'));
    await timers.resolve(vfs.rename(ROOT, ROOT_INO, bytes('temporary'), ROOT_INO, bytes('file'), 0));
    await timers.resolve(expect(vfs, 'file', 'temporary'));
    const waits = [meta.durable(), expect(other.vfs, 'file', 'temporary')];
    assert.deepEqual([await isSettled(Promise.race(waits)), commits()], [false, 0]);
    goOn();
    await timers.resolve(Promise.all(waits));
  });

  it('lets fsync wait for as long as the blocks move, and no longer', async () => {
    const { timers, meta, save, stopPuts } = await open();
    const goOn = stopPuts();
    await timers.resolve(save('slow'));
    const startMs = timers.nowMs();
    const failedMs = assert
      .rejects(meta.durable(), { code: 'ETIMEDOUT' })
      .then(() => timers.nowMs() - startMs);
    for (let seconds = 0; seconds < 100; seconds++) {
      meta.blocksMoved();
      await timers.advance(1_000);
    }
    assert.equal(Math.round((await timers.resolve(failedMs)) / 10_000), 13);
    goOn();
  });

  it('waits when the credit is used up', async () => {
    const { timers, save, stopPuts, isSettled } = await open();
    for (let i = 0; i < 4; i++) await timers.resolve(save(`prompt${i}`, 4 * MIB));
    await timers.advance(1_000);
    const goOn = stopPuts();
    for (let i = 0; i < BLOCK_CREDIT_BYTES / (4 * MIB); i++) await timers.resolve(save(`f${i}`, 4 * MIB));
    const last = save('last');
    assert.equal(await isSettled(last), false);
    goOn();
    await timers.resolve(last);
  });

  it('waits behind a slow link', async () => {
    const { timers, meta, blocks, save, isSettled } = await open();
    blocks.hooks.beforePut = () => timers.sleep(3_000);
    for (const name of ['a', 'b']) await timers.resolve(save(name).then(() => meta.durable()));
    assert.equal(await isSettled(save('c')), false);
  });

  it('reports ENOSPC, because a ring that fills up gives no credit', async () => {
    const { timers, node, blocks, save } = await open();
    node.usedBytes = node.capacityBytes - 1024 * MIB;
    await timers.advance(3_000);
    blocks.failNextPut(new FsError('ENOSPC'));
    await assert.rejects(timers.resolve(save('file')), { code: 'ENOSPC' });
  });

  it('loses nothing if puts fail afterwards', async () => {
    const { timers, mount, meta, blocks, vfs, save, stopPuts, expect } = await open();
    const goOn = stopPuts();
    await timers.resolve(save('file'));
    for (const code of ['ENOSPC', 'ETIMEDOUT', 'ENOSPC'] as const) blocks.failNextPut(new FsError(code));
    goOn();
    await timers.advance(100);
    await timers.resolve(expect(vfs, 'file'));
    await timers.resolve(meta.durable());
    await timers.resolve(expect((await mount('other')).vfs, 'file'));
  });

  it('shows an open file as the cluster has it, if puts are refused afterwards', async () => {
    const { timers, mount, meta, blocks, vfs, stopPuts, expect } = await open();
    const { attr, handle } = await timers.resolve(vfs.create(ROOT, ROOT_INO, bytes('file'), 0o644, O_RDWR));
    const ino = attr.ino as Ino;
    const goOn = stopPuts();
    await timers.resolve(vfs.write(ROOT, ino, handle, 0, contentOf('lost', MIB)));
    await timers.resolve(vfs.flush(ROOT, ino, handle));
    blocks.failNextPut(new FsError('EACCES'));
    goOn();
    await timers.advance(1_000);
    assert.equal(meta.stats().changesLost, 1);
    const other = (await mount('other')).vfs;
    const opened = await timers.resolve(other.open(ROOT, ino, O_RDWR));
    await timers.resolve(other.write(ROOT, ino, opened.handle, 0, contentOf('file')));
    await timers.resolve(other.flush(ROOT, ino, opened.handle));
    assert.equal((await timers.resolve(vfs.getattr(ROOT, ino))).size, MIB / 2);
    await timers.resolve(expect(vfs, 'file'));
  });

  it('waits for space if its blocks are collected meanwhile', async () => {
    const { cluster, timers, ring, mount, meta, blocks, vfs, save, expect } = await open();
    await timers.resolve(save('temporary'));
    await timers.resolve(vfs.rename(ROOT, ROOT_INO, bytes('temporary'), ROOT_INO, bytes('file'), 0));
    await timers.until(() => ring.size > 0, 100, 'the put');
    collectGarbage(cluster.machine);
    ring.clear();
    for (let i = 0; i < 3; i++) blocks.failNextPut(new FsError('ENOSPC'));
    await timers.resolve(meta.durable());
    await timers.resolve(expect((await mount('other')).vfs, 'file', 'temporary'));
  });

  it('does not let read-ahead ask the ring for blocks that it lacks', async () => {
    const { timers, ring, meta, blocks, vfs, save, stopPuts, expect } = await open();
    for (const name of 'abcd') await timers.resolve(save(name));
    await timers.resolve(meta.durable());
    stopPuts();
    await timers.resolve(save('e'));
    await timers.resolve(vfs.lookup(ROOT, ROOT_INO, bytes('first')));
    for (const name of 'abc') await timers.resolve(expect(vfs, name));
    await timers.advance(100);
    assert.ok(blocks.prefetched.length > 0);
    assert.deepEqual(
      [...blocks.prefetched, ...blocks.expected].filter((id) => !ring.has(id)),
      [],
    );
  });

  it('is replayed only after its blocks', async () => {
    const { cluster, timers, mount, meta, save, stopPuts, expect, isSettled } = await open();
    const goOn = stopPuts();
    await timers.resolve(save('file'));
    cluster.network.partition(
      ['writer'],
      cluster.members.map(({ address }) => address),
    );
    await timers.advance(SESSION_TTL_MS);
    await timers.resolve(cluster.evict(meta));
    cluster.network.heal();
    const durable = timers.sleep(5_000).then(() => meta.durable());
    assert.deepEqual([await isSettled(durable, 10_000), meta.hasUnsent], [false, true]);
    goOn();
    await timers.resolve(durable);
    assert.equal(meta.stats().changesReplayed, 2);
    await timers.resolve(expect((await mount('other')).vfs, 'file'));
  });

  it('leaves the content to the next mount', async () => {
    const { timers, mount, meta, save, stopPuts, expect } = await open();
    stopPuts();
    await timers.resolve(save('file'));
    const unsent = meta.unsent()!;
    meta.abandon();
    const next = await mount('next', true);
    const keep = (contents: readonly Uint8Array[]) => keptBlocks(next, 0, () => contents);
    await timers.resolve(next.meta.adopt(unsent, { isOldEpoch: false, wasBegun: false, keep }));
    await timers.resolve(expect((await mount('other')).vfs, 'file'));
  });
});

describe('the memory of written blocks', () => {
  it('serves the next file once the cluster has applied the change', async () => {
    const { timers, mount, meta, blocks, save, expect } = await open();
    const buffers = new Set<ArrayBufferLike>();
    blocks.hooks.beforePut = (data) => void buffers.add(data.buffer);
    const names = [...'abcdefgh'];
    for (const name of names) {
      await timers.resolve(save(name));
      if (name === 'd' || name === 'f') await timers.resolve(meta.durable());
    }
    assert.equal(buffers.size, 4);
    const other = await mount('other');
    for (const name of names) await timers.resolve(expect(other.vfs, name));
  });

  it('keeps stored blocks of a pending change, which may have to be put again', async () => {
    const { timers, node, meta, save } = await open();
    node.usedBytes = node.capacityBytes - 1024 * MIB;
    await timers.advance(3_000);
    for (const name of ['a', 'b']) await timers.resolve(save(name));
    const kept = meta.unsent()!.batches.flatMap(({ changes }) => changes.flatMap(({ blocks }) => blocks));
    assert.deepEqual(
      kept.map((data) => String.fromCharCode(data[0]!)),
      ['a', 'b'],
    );
  });

  it('does not change under a reader', async () => {
    const { timers, meta, vfs, save, stopPuts } = await open();
    const views: Uint8Array[] = [];
    for (const isClosed of [false, true]) {
      const goOn = stopPuts();
      await timers.resolve(vfs.lookup(ROOT, ROOT_INO, bytes(`${isClosed}`)).catch(() => undefined));
      const { attr, handle } = await vfs.create(ROOT, ROOT_INO, bytes(`${isClosed}`), 0o644, O_RDWR);
      await vfs.write(ROOT, attr.ino as Ino, handle, 0, contentOf('read'));
      if (isClosed) await timers.resolve(vfs.flush(ROOT, attr.ino as Ino, handle));
      views.push(...(await timers.resolve(vfs.read(ROOT, attr.ino as Ino, handle, 0, MIB))));
      goOn();
      await timers.resolve(vfs.flush(ROOT, attr.ino as Ino, handle).then(() => meta.durable()));
      await timers.resolve(save(`after ${isClosed}`).then(() => meta.durable()));
    }
    assert.deepEqual(
      views.map((view) => Buffer.compare(view, contentOf('read'))),
      [0, 0],
    );
  });
});
