import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { deferred, Semaphore } from '../../../../src/base/async.ts';
import { EMPTY_BYTES, toHex } from '../../../../src/base/bytes.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { CHUNK_SIZE_BYTES } from '../../../../src/base/limits.ts';
import { isPacked } from '../../../../src/core/namespace/extents.ts';
import { allChunks, extentsInBlocks } from '../../../../src/core/namespace/purge/scans.ts';
import { Command, type Op, type Snapshot } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { purge } from '../../../../src/library/purge.ts';
import { PackEraser } from '../../../../src/server/meta/leader/purge/pack-eraser.ts';
import { ORPHAN_BURST_MIN } from '../../../../src/server/meta/limits.ts';
import { proposeOrFail } from '../../../../src/server/meta/replica/propose.ts';
import { OverloadedError } from '../../../../src/server/meta/replica/replica.ts';
import { MemoryBlockService } from '../../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../../support/meta/meta-cluster.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

/** A cluster with /d/f, which has the text `secret`. */
class Site {
  readonly blocks = new MemoryBlockService();
  readonly cluster = new MetaCluster({
    ring: () => ({
      blocks: this.blocks,
      garbage: { graceMs: 1_000, deleteCopies: async () => {} },
      listCopies: async () => [],
    }),
  });
  readonly admin = this.cluster.client('admin');
  d = 0;
  f = 0;

  static async run(test: (site: Site) => Promise<void>, keepSeconds = 3_600): Promise<void> {
    const site = new Site();
    const run = async (): Promise<void> => {
      await site.admin.snapshots.changeRetention({ path: '/', keepSeconds, force: false });
      site.d = await site.made(op.mkdir(ROOT_INO, 'd'));
      site.f = await site.file(site.d, 'f', 'secret');
      await test(site);
      assert.deepEqual((await namespaceFindings(site.cluster.machine.store)).findings, []);
    };
    await site.cluster.timers.resolve(run());
  }

  async made(...ops: Op[]): Promise<number> {
    return (await this.admin.commit(ops)).results.at(-1)!.ino;
  }

  async file(parent: number, name: string, text: string): Promise<number> {
    const ino = await this.made(op.mkfile(parent, name));
    await this.made(op.write(ino, [op.inline(0, text)]), op.setXattr(ino, 'user.a', op.bytes(text)));
    return ino;
  }

  moment(): Promise<Snapshot> {
    return this.admin.snapshots.find('-0s');
  }

  purge(path: string): ReturnType<typeof purge> {
    return purge(this.admin.snapshots, path, {});
  }

  /** For each packed extent, of the present or the past: the text of its whole pack. */
  async packs(): Promise<string[]> {
    const texts: string[] = [];
    for await (const page of allChunks(this.cluster.machine.store)) {
      for (const { blockId } of page.flatMap(([, row]) => extentsInBlocks(row).filter(isPacked))) {
        texts.push(op.text(this.blocks.blocks.get(toHex(blockId) as never)!));
      }
    }
    return texts.sort();
  }

  async stores(text: string): Promise<boolean> {
    const all = { gte: Uint8Array.of(0), lt: Uint8Array.of(0xff) };
    for await (const [, value] of this.cluster.machine.store.scan(all)) {
      if (Buffer.from(value).includes(text)) return true;
    }
    return false;
  }
}

describe('purge', () => {
  it('asks for the deletion first, and for a path that is known', () =>
    Site.run(async (site) => {
      await site.moment();
      await site.made(op.setAttr(site.f, { mode: 0o600 }));
      const refusals = {
        '/d/f': 'EBUSY',
        '/d': 'EISDIR',
        '/': 'EISDIR',
        '/d/g': 'ENOENT',
        '/d/f/x': 'ENOENT',
      };
      for (const [path, code] of Object.entries(refusals)) await assert.rejects(site.purge(path), { code });
      await site.made(op.unlink(site.d, 'f'));
      const plan = await purge(site.admin.snapshots, 'd/f', { confirm: () => false });
      assert.deepEqual([plan.done, plan.versions, await site.stores('secret')], [false, 1, true]);
    }));

  it('leaves a noted gap in a snapshot, also of a directory that has no name any more', () =>
    Site.run(async (site) => {
      const { admin, d, f, cluster } = site;
      const other = await site.file(d, 'other', 'harmless');
      await site.made(op.mkdir(ROOT_INO, 'e'));
      const snapshot = await admin.snapshots.take('with', '/d', false);
      await admin.snapshots.take('without', '/e', false);
      await site.made(op.unlink(d, 'f'), op.unlink(d, 'other'), op.rmdir(ROOT_INO, 'd'));
      await cluster.leader!.server.sweepPast();
      const { snapshots, remains } = await site.purge('/d/f');
      assert.deepEqual([snapshots, remains, await site.stores('secret')], [['with'], [], false]);
      assert.deepEqual(
        (await admin.snapshots.list()).map(({ purged }) => purged),
        [true, undefined],
      );
      const past = admin.snapshots.open(snapshot);
      const { entries } = await past.readdir(d as Ino, EMPTY_BYTES, 10, true);
      assert.deepEqual(
        entries.map(({ attr }) => attr?.ino),
        [undefined, other],
      );
      await assert.rejects(past.lookup(d as Ino, op.bytes('f')), { code: 'ENODATA' });
      await assert.rejects(past.getChunks(f as Ino, 0, 1), { code: 'ESTALE' });
      assert.equal((await site.purge('/d/f')).versions, 0);
    }, 0));

  it('follows a directory only for the time in which it had the path', () =>
    Site.run(async (site) => {
      const { d } = site;
      await site.moment();
      await site.made(op.unlink(d, 'f'), op.rename(ROOT_INO, 'd', ROOT_INO, 'moved'));
      await site.file(d, 'f', 'later');
      await site.moment();
      await site.made(op.unlink(d, 'f'));
      await site.purge('/d');
      assert.deepEqual([await site.stores('secret'), await site.stores('later')], [false, true]);
    }));

  it('takes the whole past of a directory that has the path now', () =>
    Site.run(async (site) => {
      await site.moment();
      await site.made(op.unlink(site.d, 'f'));
      await site.made(op.rename(ROOT_INO, 'd', ROOT_INO, 'moved'));
      await site.purge('/moved/f');
      assert.equal(await site.stores('secret'), false);
    }));

  it('tells of a file that is open, and finishes after it was closed', () =>
    Site.run(async (site) => {
      let open = [site.f as Ino];
      site.admin.setOpenInodesProbe(async (inos) => inos.filter((ino) => open.includes(ino)));
      await site.moment();
      await site.made(op.unlink(site.d, 'f'));
      assert.match((await site.purge('/d/f')).remains.join(), /still have open: 1/);
      open = [];
      await site.cluster.timers.sleep(60_000);
      assert.deepEqual([(await site.purge('/d/f')).remains, await site.stores('secret')], [[], false]);
    }));

  it('tells that the present file is a restored one, and keeps what a repack has copied of it', () =>
    Site.run(async (site) => {
      const { d, f, cluster } = site;
      await site.made(op.write(f, [op.block(0, 100, 'b')]));
      await site.moment();
      const again = await site.made(op.unlink(d, 'f'), op.mkfile(d, 'f'));
      await site.made(op.write(again, [op.block(0, 100, 'b'), op.packed(100, 10, 'p', 0, 50)]));
      const past = site.admin.snapshots.open(await site.moment());
      const ranges = [{ blockId: op.blockId('p'), blockOffset: 0, length: 10, newOffset: 0 }];
      const value = {
        blockId: op.blockId('q'),
        blockLength: 10,
        uploadedAt: 0,
        files: [{ ino: again, ranges }],
      };
      assert.equal(await proposeOrFail(cluster.leader!.replica, { $case: 'repack', value }), 1);
      const { versions, remains } = await site.purge('/d/f');
      assert.deepEqual([versions, remains.length, remains[0]?.startsWith('/d/f shares')], [1, 1, true]);
      assert.equal((await past.getChunks(again as Ino, 0, 1)).chunks[0]?.extents.length, 2);
    }));

  it('tells of neither a small copy nor a later change if it is lenient', () =>
    Site.run(async (site) => {
      const key = await site.file(site.d, 'key', 'a longer secret');
      await site.file(site.d, 'copy', 'a longer secret');
      await site.moment();
      await site.made(op.write(key, [op.inline(0, 'another content')]));
      await site.moment();
      const { snapshots } = site.admin;
      assert.deepEqual((await snapshots.planPurge('/d/key')).sharers, ['/d/copy']);
      const confirm = (): Promise<boolean> => site.made(op.unlink(site.d, 'key')).then(() => true);
      assert.deepEqual((await purge(snapshots, '/d/key', { confirm, lenient: true })).remains, []);
      assert.equal(await site.stores('another content'), false);
    }));

  it('tells which files keep some of the content', () =>
    Site.run(async (site) => {
      const { d, f } = site;
      const [copy, gone, neighbour] = [
        await site.file(d, 'copy', '1'),
        await site.file(d, 'gone', '2'),
        await site.file(d, 'neighbour', '3'),
      ];
      await site.made(
        op.write(f, [op.block(0, 100, 'b'), op.packed(100, 10, 'p', 0, 20)]),
        op.write(copy, [op.block(0, 100, 'b')]),
        op.write(gone, [op.packed(0, 5, 'p', 5, 20)]),
        op.write(neighbour, [op.packed(0, 10, 'p', 10, 20)]),
      );
      await site.moment();
      await site.made(op.unlink(d, 'gone'), op.rename(d, 'f', d, 'f~'), op.write(f, [op.inline(0, 'x')]));
      const named = async (path: string) =>
        (await site.purge(path)).remains.map((what) => what.split(' ')[0]);
      assert.deepEqual(await named('/d/f'), ['/d/f~', '/d/copy', '/d/gone']);
      await site.moment();
      await site.made(op.write(f, [op.inline(1, 'y')]));
      assert.match((await site.purge('/d/f~')).remains.join(), /overwritten bytes/);
    }));
});

describe('a deleted file, while the reaper gives way to other programs', () => {
  const removals = () =>
    Array.from({ length: ORPHAN_BURST_MIN }, () => [
      op.mkfile(ROOT_INO, 'x'),
      op.unlink(ROOT_INO, 'x'),
    ]).flat();
  for (const command of ['purge', 'erasure'] as const) {
    it(`is not taken for an open one: ${command}`, () =>
      Site.run(async (site) => {
        const { timers, leader } = site.cluster;
        await site.moment();
        await site.made(op.unlink(site.d, 'f'), ...removals());
        let isDone = false;
        const work = async (): Promise<void> => {
          for (let n = 0; !isDone; n++, await timers.sleep(400)) {
            await site.made(
              ...(n < 5
                ? removals()
                : Array.from({ length: 64 }, (_, i) => op.mkfile(ROOT_INO, `${n}-${i}`))),
            );
          }
        };
        const working = work();
        const left =
          command === 'purge'
            ? (await site.purge('/d/f')).remains.length
            : (await leader!.server.eraseGarbage()).openFiles;
        isDone = true;
        await working;
        assert.equal(left, 0);
      }));
  }
});

describe('an erasure', () => {
  it('fails if the past that no snapshot needs could not be removed', () =>
    Site.run(async (site) => {
      const { server, replica } = site.cluster.leader!;
      const snapshot = await site.admin.snapshots.take('s', '/', false);
      await site.made(op.write(site.f, [op.inline(0, 'public')]), op.removeXattr(site.f, 'user.a'));
      await site.admin.snapshots.changeRetention({ path: '/', keepSeconds: 0, force: true });
      const propose = replica.propose.bind(replica);
      replica.propose = (command) =>
        Command.decode(command).body?.$case === 'forget'
          ? Promise.reject(new OverloadedError('overloaded'))
          : propose(command);
      await site.admin.snapshots.delete(snapshot);
      await assert.rejects(server.eraseGarbage(), { code: 'EAGAIN' });
      assert.equal(await site.stores('secret'), true);
      replica.propose = propose;
      await server.eraseGarbage();
      assert.equal(await site.stores('secret'), false);
    }));

  it('of all history gives up a pack that was rewritten after the last change', () =>
    Site.run(async (site) => {
      const { server, replica } = site.cluster.leader!;
      const ino = await site.made(op.mkfile(site.d, 'packed'));
      await site.made(op.write(ino, [op.packed(0, 10, 'p', 0, 50)]));
      await server.sweepPast(0);
      const ranges = [{ blockId: op.blockId('p'), blockOffset: 0, length: 10, newOffset: 0 }];
      const value = { blockId: op.blockId('q'), blockLength: 10, uploadedAt: 0, files: [{ ino, ranges }] };
      assert.equal(await proposeOrFail(replica, { $case: 'repack', value }), 1);
      assert.equal((await server.history())!.heldBytes, 50);
      await server.sweepPast(0);
      assert.equal((await server.history())!.heldBytes, 0);
    }));

  for (const other of ['a repack', 'another erasure'] as const) {
    it(`leaves no deleted bytes in the pack that ${other} is making`, () =>
      Site.run(async (site) => {
        const { cluster, blocks, d } = site;
        const { server } = cluster.leader!;
        const pack = op.bytes('kept as it is, secret'.padEnd(100));
        const blockId = Buffer.from(await blocks.put(pack), 'hex');
        for (const [name, at, length] of [
          ['kept', 0, 15],
          ['secret', 15, 6],
          ['rest', 21, 79],
        ] as const) {
          const ino = await site.made(op.mkfile(d, name));
          await site.made(op.write(ino, [{ ...op.packed(0, length, 0, at, pack.length), blockId }]));
        }
        const copied = deferred<string>();
        blocks.hooks.beforePut = (data) => {
          copied.resolve(op.text(data));
          return cluster.timers.sleep(20_000);
        };
        cluster.addBlockNode();
        await site.made(op.unlink(d, 'rest'));
        const first = other === 'a repack' ? undefined : server.eraseGarbage();
        assert.equal(await copied.promise, 'kept as it is, secret');
        await site.made(op.unlink(d, 'secret'));
        assert.equal((await server.eraseGarbage()).packsLeft, 0);
        assert.deepEqual(await site.packs(), ['kept as it is, ']);
        await first;
      }, 0));
  }
});

describe('PackEraser', () => {
  it('rewrites packs with unused bytes, in far chunks too, and with little memory', () =>
    Site.run(async (site) => {
      const { timers, logger, leader } = site.cluster;
      const { signal } = new AbortController();
      const { blocks } = site;
      for (let i = 0; i < 8; i++) {
        const blockId = Buffer.from(await blocks.put(op.bytes(`kept ${i}secret`), signal), 'hex');
        const ino = await site.made(op.mkfile(site.d, `p${i}`));
        await site.made(op.write(ino, [{ ...op.packed((i % 2) * CHUNK_SIZE_BYTES, 6, i, 0, 12), blockId }]));
        await site.moment();
        if (i < 4) await site.made(op.truncate(ino, 0));
      }
      const packLock = new Semaphore(1);
      const eraser = new PackEraser(
        { replica: leader!.replica, blocks, timers, logger, packLock, signal },
        2,
      );
      assert.equal(await eraser.run(), 0);
      assert.deepEqual(
        await site.packs(),
        Array.from({ length: 8 }, (_, i) => `kept ${i}`),
      );
    }));
});
