import assert from 'node:assert/strict';
import { it } from 'node:test';
import { checkClaim, checkContentKey } from '../../../src/backup/marker.ts';
import { encryptingWith } from '../../../src/backup/plain-content.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';
import { fetchExtents } from '../../../src/content/extents.ts';
import { sealingWith } from '../../../src/content/small-files.ts';
import type { Extent } from '../../../src/gen/ringfs/v1/namespace.ts';
import { type BlockReader, sealedPackName } from '../../../src/ports/block-service.ts';
import { BackupSite } from '../../support/meta/backup-site.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const KEY = { id: 'key', secret: new Uint8Array(32).fill(7) };
const SEALING = sealingWith(KEY.secret, () => assert.fail('a restore puts its packs itself'));

const secret = (name: string, length: number): string => ''.padEnd(length, `secret ${name} `);

/** Each kind of content that a plain cluster has. */
function filesOf(backups: BackupSite): Record<string, Extent[]> {
  const block = (name: string, length: number): Extent =>
    backups.extentWith(0, op.bytes(secret(name, length)));
  // The encryption of this block adds zeros to its last leaf.
  const [pack, large] = [{ ...block('pack', 400_000), packable: true }, block('large', 5 * 65_536 + 10)];
  return {
    tiny: [op.inline(0, secret('tiny', 20))],
    inline: [op.inline(0, secret('inline', 5_000))],
    packed: [0, 32_768].map((offset) => ({ ...pack, offset, blockOffset: offset + 3, length: 32_768 })),
    appended: [{ ...pack, blockOffset: 80_000, length: 2_000 }, op.inline(2_000, secret('end', 30))],
    sparse: [{ ...pack, blockOffset: 90_000, length: 2_000 }, op.inline(9_000, secret('far', 30))],
    small: [block('small', 3_000)],
    large: [large, op.inline(large.length, secret('tail', 30))],
    clone: [large],
    cut: [{ ...block('cut', 300_000), blockOffset: 7, length: 280_000 }],
  };
}

/** Reads what restores have put, as a client of the encrypted cluster does. */
function readerOf({ restored }: BackupSite): BlockReader {
  const cipher = new ContentCipher(KEY.secret);
  const packs = new Map([...restored].map(([id, { data }]) => [sealedPackName(id), data]));
  return {
    sealing: SEALING,
    read: async (name, { offset, length }) => {
      const content = packs.get(name as never) ?? cipher.decrypt(0, restored.get(name as BlockId)!.data);
      return content.subarray(offset, offset + length);
    },
  };
}

for (const [seals, trims] of [
  [true, false],
  [true, true],
  [false, false],
] as const) {
  it(`a plain backup is encrypted by its restore (sealed pieces: ${seals}, trimmed: ${trims})`, () =>
    HistorySite.run(async (site) => {
      const backups = new BackupSite(site);
      const files = Object.entries(filesOf(backups));
      await site.make('/src/', ...files.map(([name]) => `/src/${name}`));
      for (const [name, extents] of files) {
        await site.commit(op.write(await site.ino(`/src/${name}`), extents));
      }
      const { backup } = await backups.create({ trims });

      backups.encrypt = encryptingWith(KEY);
      backups.sealing = seals ? SEALING : undefined;
      await assert.rejects(backups.restore(backup, '/copy', 2), /killed/);
      await backups.restore(backup, '/copy');

      const isPlain = (bytes: Uint8Array): boolean => Buffer.from(bytes).includes('secret');
      assert.ok(![...backups.restored.values()].some(({ data }) => isPlain(data)));
      const blocks = readerOf(backups);
      for (const [name, original] of files) {
        const { extents } = (await site.user.getChunks(await site.ino(`/copy/${name}`), 0, 1)).chunks[0]!;
        const [read, written] = [Buffer.alloc(400_000), Buffer.alloc(400_000)];
        for (const { offset, data } of await fetchExtents({ blocks }, extents)) read.set(data, offset);
        for (const extent of original) written.set(backups.bytesOf(extent), extent.offset);
        assert.ok(read.equals(written), name);
        const isSealed = seals && !['sparse', 'large', 'clone', 'cut'].includes(name);
        for (const { sealed, packable, inline } of extents) {
          assert.equal(sealed !== undefined, isSealed, name);
          assert.ok(!isPlain(inline) && (isSealed || packable !== true), name);
        }
      }
    }));
}

it('an encrypted cluster reads a plain place, and never writes to it', () =>
  HistorySite.run(async (site) => {
    const backups = new BackupSite(site);
    await site.make('/src/');
    await backups.create();
    checkContentKey({ identity: 'one', contentKey: '' }, KEY.id);
    for (const adopts of [false, true]) {
      await assert.rejects(
        checkClaim(backups.store, { identity: 'two', contentKey: KEY.id }, adopts),
        /the cluster is encrypted, and these backups are not/,
      );
    }
    assert.throws(() => checkContentKey({ identity: 'two', contentKey: KEY.id }, ''), /the cluster is not/);
  }));
