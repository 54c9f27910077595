import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { OwnContent } from '../../src/backup/own-content.ts';
import { concatBytes } from '../../src/base/bytes.ts';
import { INLINE_BYTES_MAX } from '../../src/base/limits.ts';
import { blockOfForm, formsIn } from '../../src/content/block-form.ts';
import { UsedRanges } from '../../src/content/used-ranges.ts';
import type { Chunk, Extent } from '../../src/gen/ringfs/v1/namespace.ts';
import type { HashedBlock } from '../../src/ports/block-store.ts';
import { orLong } from '../support/long.ts';
import { BackupSite } from '../support/meta/backup-site.ts';
import { HistorySite } from '../support/meta/history-site.ts';
import * as op from '../support/namespace/namespace-ops.ts';

const SEEDS = Number(process.env['RINGFS_SEEDS'] ?? orLong(6, 60));
const ROUNDS = 4;
/** All content consists of markers of this size, and no marker is written twice. */
const UNIT = 32;
const MARKER = /<marker \d{23}>/g;
const KEY = { id: 'key', secret: new Uint8Array(32).fill(7) };

const markersIn = (parts: readonly Uint8Array[]): Set<string> =>
  new Set(parts.flatMap((bytes) => Buffer.from(bytes).toString('latin1').match(MARKER) ?? []));

/** Files in /src and /out that share packs and blocks. */
class SharedTree {
  readonly backups: BackupSite;
  readonly #site: HistorySite;
  readonly #isEncrypted: boolean;
  readonly #files: string[] = [];
  #markers = 0;
  #names = 0;

  constructor(site: HistorySite, seed: number, isEncrypted: boolean) {
    this.backups = new BackupSite(site, seed, isEncrypted ? KEY : undefined);
    this.#site = site;
    this.#isEncrypted = isEncrypted;
  }

  async change(count: number): Promise<void> {
    const site = this.#site;
    await this.#addSmallFiles();
    for (let left = count; left > 0; left--) {
      const at = this.backups.random.below(this.#files.length);
      const { ino, size } = (await site.attr(this.#files[at]!))!;
      const [offset, length] = [this.#bytes(size) - UNIT, this.#bytes(this.#pick([100, size]))];
      const ways = [
        async () => site.commit(op.write(await this.#newFile(), [this.#block(0, 300_000)])),
        async () => site.commit(op.copyRange(ino, offset, await this.#newFile(), this.#bytes(99), length)),
        () => site.commit(op.copyRange(ino, offset, ino, size, length)),
        () => site.commit(op.write(ino, [this.#block(offset, 2_000)])),
        () => site.commit(op.truncate(ino, offset + UNIT)),
        () => site.commit(op.punch(ino, offset, length)),
        () => site.move(this.#files.splice(at, 1)[0]!, this.#newPath()),
        () => (this.#files.length > 1 ? site.remove(this.#files.splice(at, 1)[0]!) : undefined),
      ];
      await this.#pick(ways)();
    }
    await site.cluster.timers.sleep(1_500);
  }

  async inside(): Promise<Set<string>> {
    const extents: Extent[] = [];
    for (const path of this.#files.filter((each) => each.startsWith('/src/'))) {
      const { chunks } = await this.#site.user.getChunks(await this.#site.ino(path), 0, 1);
      extents.push(...(chunks[0]?.extents ?? []));
    }
    return markersIn(extents.map((extent) => this.backups.bytesOf(extent)));
  }

  /** In any block of any bundle, whether or not an index lists it. */
  inPlace(): Set<string> {
    const bundles = [...this.backups.store.objects].filter(([name]) => name.startsWith('data/'));
    return this.inBlocks(
      bundles.flatMap(([, bytes]) =>
        [...formsIn(bytes)].map(
          ({ id, offset, size }) => blockOfForm(id, bytes.subarray(offset, offset + size))!,
        ),
      ),
    );
  }

  inBlocks(blocks: Iterable<HashedBlock>): Set<string> {
    return markersIn([...blocks].map((block) => this.backups.contentOf(block)));
  }

  /** As a mount does: in one pack, inline, or encrypted in blocks of their own. */
  async #addSmallFiles(): Promise<void> {
    const contents = Array.from({ length: 12 }, () => this.#content(this.#pick([64, 4_000, 80_000])));
    const pack = this.backups.extentWith(0, concatBytes(contents));
    let start = 0;
    for (const content of contents) {
      const extents: Extent[] = [];
      const isInline = this.backups.random.below(5) === 0;
      for (let offset = 0; offset < content.length; offset += INLINE_BYTES_MAX) {
        const part = content.subarray(offset, offset + INLINE_BYTES_MAX);
        const packed = { ...pack, offset, length: part.length, blockOffset: start + offset };
        extents.push({ ...(isInline ? op.inline(offset, part) : packed), packable: true });
      }
      start += content.length;
      const stored = this.#isEncrypted ? [this.backups.extentWith(0, content)] : extents;
      await this.#site.commit(op.write(await this.#newFile(), stored));
    }
  }

  #newPath(): string {
    this.#files.push(`${this.#pick(['/src', '/src/a', '/src/a/b', '/out', '/out'])}/${this.#names++}`);
    return this.#files.at(-1)!;
  }

  async #newFile(): Promise<number> {
    const ino = await this.#site.commit(op.mkfile(...(await this.#site.entry(this.#newPath()))));
    await this.#site.commit(op.truncate(ino, UNIT));
    return ino;
  }

  #block(offset: number, bytesMax: number): Extent {
    return this.backups.extentWith(offset, this.#content(bytesMax));
  }

  #content(bytesMax: number): Uint8Array {
    const marker = (): string => `<marker ${String(this.#markers++).padStart(23, '0')}>`;
    return op.bytes(Array.from({ length: this.#bytes(bytesMax) / UNIT }, marker).join(''));
  }

  #bytes(max: number): number {
    return UNIT * (1 + this.backups.random.below(Math.floor(max / UNIT)));
  }

  #pick<T>(items: readonly T[]): T {
    return items[this.backups.random.below(items.length)]!;
  }
}

function assertWithin(found: ReadonlySet<string>, allowed: ReadonlySet<string>, where: string): void {
  assert.equal([...found].filter((marker) => !allowed.has(marker)).length, 0, `foreign markers in ${where}`);
}

function withTree(seed: number, test: (tree: SharedTree, site: HistorySite) => Promise<void>): Promise<void> {
  const run = async (site: HistorySite): Promise<void> => {
    await site.make('/out/', '/src/', '/src/a/', '/src/a/b/');
    await test(new SharedTree(site, seed, seed % 3 === 0), site);
  };
  return HistorySite.run(run, seed % 2 === 1);
}

const unread = { fetch: () => assert.fail('fetched'), blocks: { read: () => assert.fail('read') } };

const series = (seed: number): Promise<void> =>
  withTree(seed, async (tree, site) => {
    const { backups } = tree;
    const everInside = new Set<string>();
    for (let round = 0; round < ROUNDS; round++) {
      const where = `seed ${seed}, round ${round}`;
      await tree.change(25);
      const inside = await tree.inside();
      const { backup } = await backups.create();
      for (const marker of inside) everInside.add(marker);
      assertWithin(tree.inPlace(), everInside, `the place, ${where}`);
      backups.restored.clear();
      await backups.restore(backup, `/copy${round}`);
      assert.deepEqual(await site.tree(`/copy${round}`), await site.tree('/src'), where);
      assertWithin(tree.inBlocks(backups.restored.values()), inside, `the backup, ${where}`);
      assert.equal((await backups.create(unread)).sent.blocks, 0, where);
    }
    await backups.prune(1);
    assert.equal((await backups.verify()).damagedBlocks, 0);
  });

const MISTAKES: Readonly<Record<string, (t: TestContext) => unknown>> = {
  'a backup saves the blocks of the cluster': (t) =>
    t.mock.method(OwnContent.prototype, 'save', async ({ extents }: Chunk) => extents),
  'a trimmed block keeps the bytes between its ranges': (t) => {
    const { trim } = UsedRanges.prototype;
    t.mock.method(
      UsedRanges.prototype,
      'trim',
      function (this: UsedRanges, data: Uint8Array, start?: number) {
        return concatBytes([trim.call(this, data, start), data]);
      },
    );
  },
};

describe('backups of a directory whose files share blocks with others', () => {
  it('have only its bytes, give it back, and read no unchanged file', async () => {
    for (let seed = 1; seed <= SEEDS; seed++) await series(seed);
  });

  it('restore only its bytes from an untrimmed backup, and leave no others after its prune', async () => {
    for (let seed = 1; seed <= SEEDS; seed++) {
      await withTree(seed, async (tree, site) => {
        const { backups } = tree;
        await tree.change(40);
        const [inside, { backup }] = [await tree.inside(), await backups.create({ trims: false })];
        assert.ok(tree.inPlace().size > inside.size, `seed ${seed}`);
        await backups.restore(backup, '/copy');
        assert.deepEqual(await site.tree('/copy'), await site.tree('/src'), `seed ${seed}`);
        assertWithin(tree.inBlocks(backups.restored.values()), inside, `the ring, seed ${seed}`);
        await backups.create();
        await backups.prune(1);
        assert.deepEqual(tree.inPlace(), inside, `seed ${seed}`);
      });
    }
  });

  for (const [name, plant] of Object.entries(MISTAKES)) {
    it(`are checked so that it is noticed if ${name}`, async (t) => {
      plant(t);
      await assert.rejects(async () => {
        for (let seed = 1; seed <= 6; seed++) await series(seed);
      }, /foreign markers/);
    });
  }
});
