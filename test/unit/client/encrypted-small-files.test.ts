import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { O_RDWR } from '../../../src/base/posix.ts';
import { Files } from '../../../src/client/files/files.ts';
import { Vfs } from '../../../src/client/vfs/vfs.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';
import { PieceCipher } from '../../../src/content/piece-cipher.ts';
import { smallExtents } from '../../../src/content/small-files.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import { Command, type Extent } from '../../../src/gen/ringfs/v1/namespace.ts';
import { purge } from '../../../src/library/purge.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { MetaCluster } from '../../support/meta/meta-cluster.ts';
import { bytes, createFile, ROOT, readPath, text } from '../../support/mount/vfs-fixture.ts';
import { namespaceFindings } from '../../support/namespace/namespace-findings.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const SECRET = new Uint8Array(32).fill(3);
const contentOf = (name: string, size: number): string => `secret ${name} `.repeat(size).slice(0, size);

/** A mount that writes behind in /d, and servers without the content key. */
class Site {
  readonly ring = new MemoryBlockService();
  readonly blocks = new MemoryBlockService(this.ring.blocks, {}, new ContentCipher(SECRET));
  readonly cluster: MetaCluster;
  readonly meta;
  readonly vfs: Vfs;
  directory = ROOT_INO;

  constructor(level?: number) {
    const garbage = { graceMs: 1_000, deleteCopies: async () => {} };
    const ring = () => ({ blocks: this.ring, garbage, listCopies: async () => [] });
    this.cluster = new MetaCluster({ level, ring });
    this.meta = this.cluster.client('mount', { worksAhead: true });
    this.vfs = this.#vfsOf(this.meta);
  }

  #vfsOf(meta: Site['meta']): Vfs {
    return new Vfs({ meta, blocks: this.blocks, timers: this.cluster.timers, logger: this.cluster.logger });
  }

  /** Afterwards, neither the log nor a block may have plain content. */
  static async run(test: (site: Site) => Promise<void>, level?: number): Promise<void> {
    const site = new Site(level);
    const { cluster } = site;
    const run = async (): Promise<void> => {
      await site.meta.snapshots.changeRetention({ path: '/', keepSeconds: 3_600, force: false });
      site.directory = (await site.vfs.mkdir(ROOT, ROOT_INO, bytes('d'), 0o755)).ino as Ino;
      await test(site);
      assert.deepEqual((await namespaceFindings(cluster.machine.store)).findings, []);
    };
    await cluster.timers.resolve(run());
    const log = cluster.leader!.replica.proposed.map((command) => Command.encode(command).finish());
    assert.ok(![...log, ...site.ring.blocks.values()].some((each) => Buffer.from(each).includes('secret')));
  }

  async write(name: string, size: number): Promise<Ino> {
    const { ino, handle } = await createFile(this.vfs, name, O_RDWR, this.directory);
    await this.vfs.write(ROOT, ino, handle, 0, bytes(contentOf(name, size)));
    await this.vfs.flush(ROOT, ino, handle);
    await this.vfs.release(ino, handle);
    return ino;
  }

  async writeTree(): Promise<Ino[]> {
    const inos: Ino[] = [];
    for (let i = 0; i < 12; i++) inos.push(await this.write(`f${i}`, 1 + i * i * 500));
    await this.meta.durable();
    return inos;
  }

  /** Through a new client. */
  async read(name: string): Promise<string> {
    await this.meta.durable();
    return text(await readPath(this.#vfsOf(this.cluster.client('reader')), `/d/${name}`));
  }

  async checkTree(from = 0): Promise<void> {
    for (let i = from; i < 12; i++) {
      assert.equal(await this.read(`f${i}`), contentOf(`f${i}`, 1 + i * i * 500));
    }
  }

  async extents(ino: Ino): Promise<Extent[]> {
    return (await this.cluster.client('reader').getChunks(ino, 0, 1)).chunks[0]!.extents;
  }
}

describe('sealed pieces', () => {
  const cipher = new PieceCipher(SECRET);

  it('have the format of FORMAT.md', () => {
    assert.equal(
      Buffer.from(cipher.seal(bytes('abc'))[0]!).toString('hex'),
      '9a2e8f2556febf8d56eb9f5efb82d20a007b5d1bd5155204e183fd7aa4b0eb79bbaaa2d9',
    );
  });

  it('are equal only for equal files', () => {
    const content = new Uint8Array(70_000);
    const [first, second] = cipher.seal(content);
    assert.deepEqual(cipher.seal(content)[0], first);
    assert.notDeepEqual(first!.subarray(17, 99), second!.subarray(17, 99));
    assert.notDeepEqual(cipher.seal(content.with(69_999, 1))[0]!.subarray(17, 99), first!.subarray(17, 99));
  });

  it('cannot be opened after any change, or with another key', () => {
    const piece = cipher.seal(bytes('abc'))[0]!;
    assert.equal(text(cipher.open(piece)), 'abc');
    for (const at of piece.keys()) {
      assert.throws(() => cipher.open(piece.with(at, piece[at]! ^ 1)), { code: 'EIO' });
      assert.throws(() => cipher.open(piece.subarray(0, at)), { code: 'EIO' });
    }
    assert.throws(() => new PieceCipher(new Uint8Array(32)).open(piece), { code: 'EIO' });
  });
});

describe('the small files of an encrypted cluster', () => {
  it('share a pack', () =>
    Site.run(async (site) => {
      await site.writeTree();
      assert.equal(site.ring.blocks.size, 1);
      await site.checkTree();
    }));

  it('of a gateway are inline, or share packs', () =>
    Site.run(async (site) => {
      const files = new Files({ meta: site.meta, files: site.vfs }, { uid: 0, gid: 0 });
      const sizes = [1, 100, 32_768, ...Array.from({ length: 8 }, (_, i) => 40_000 + i)];
      await Promise.all(sizes.map((size) => files.write(`/d/${size}`, bytes(contentOf('f', size)))));
      assert.ok(site.ring.blocks.size <= 2, `${site.ring.blocks.size} blocks`);
      for (const size of sizes) assert.equal(await site.read(`${size}`), contentOf('f', size));
    }));

  it('stay sealed if their pack cannot be stored', () =>
    Site.run(async (site) => {
      site.blocks.failNextPut(new FsError('ENOSPC'));
      await site.writeTree();
      assert.equal(site.ring.blocks.size, 0);
      await site.checkTree();
    }));

  it('are blocks below level 7, which takes no sealed piece from a mirror', () =>
    Site.run(async (site) => {
      const [ino] = await site.writeTree();
      assert.equal(site.ring.blocks.size, 12);
      await site.checkTree();
      const write = op.write(ino!, smallExtents(site.blocks, bytes('secret')));
      await assert.rejects(site.meta.commit([write]), /need cluster level 7/);
    }, LEVEL.sealedPieces - 1));

  for (const size of [30_000, 100_000]) {
    it(`take more cuts than a row has room for, at ${size} bytes`, () =>
      Site.run(async (site) => {
        const ino = await site.write('f', size);
        const model = bytes(contentOf('f', size));
        const { handle } = await site.vfs.open(ROOT, ino, O_RDWR);
        for (let at = 5; at < size; at += size / 100) {
          await site.vfs.write(ROOT, ino, handle, at, bytes('X'));
          model.set(bytes('X'), at);
        }
        await site.vfs.fsync(ROOT, ino, handle, false);
        assert.equal(await site.read('f'), text(model));
      }));
  }

  it('are copied as bytes if the copy would reveal the rest of a piece', () =>
    Site.run(async (site) => {
      const ino = await site.write('f', 5_000);
      await site.vfs.setattr(ROOT, ino, { mode: 0o600 });
      const from = { ino, handle: (await site.vfs.open(ROOT, ino, O_RDWR)).handle, offset: 0 };
      const to = { ...(await createFile(site.vfs, 'copy', O_RDWR, site.directory)), offset: 0 };
      await assert.rejects(site.vfs.copyFileRange(ROOT, from, to, 100), { code: 'EOPNOTSUPP' });
      assert.equal(await site.vfs.copyFileRange(ROOT, from, to, 5_000), 5_000);
      assert.equal(await site.read('copy'), contentOf('f', 5_000));
    }));

  it('leave their pack with a purge, which tells of bytes that a cut piece keeps', () =>
    Site.run(async (site) => {
      const { snapshots } = site.meta;
      const inos = await site.writeTree();
      const [before] = await site.extents(inos[2]!);
      await snapshots.find('-0s');
      await site.vfs.unlink(ROOT, site.directory, bytes('f2'));
      site.vfs.forget(inos[2]!, 1);
      await site.vfs.setattr(ROOT, inos[3]!, { size: 10 });
      await site.meta.durable();
      assert.deepEqual((await purge(snapshots, '/d/f2', {})).remains, []);
      assert.equal((await site.cluster.leader!.server.eraseGarbage()).packsLeft, 0);
      const [after] = await site.extents(inos[3]!);
      assert.equal(after!.blockLength, before!.blockLength - before!.sealed!.length);
      assert.equal(await site.read('f3'), contentOf('f3', 10));
      assert.equal((await snapshots.planPurge('/d/f3')).overwritten, true);
      await site.checkTree(4);
    }));
});
