import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { KIB } from '../../../src/base/limits.ts';
import { blockOf, fetchExtents } from '../../../src/content/extents.ts';
import { sealingWith, smallExtents } from '../../../src/content/small-files.ts';
import { LEVEL } from '../../../src/core/namespace/level.ts';
import type { Extent } from '../../../src/gen/ringfs/v1/namespace.ts';
import { type BlockReader, idOfName, isSealedPack } from '../../../src/ports/block-service.ts';
import { BackupSite } from '../../support/meta/backup-site.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const KEY = { id: 'key', secret: new Uint8Array(32).fill(7) };
/** The first one is too small for a pack. */
const SIZES = [100, ...Array.from({ length: 20 }, () => 4 * KIB), 40 * KIB];

/** Restores files of `SIZES` and a twin, checks their content, and returns their extents. */
async function restored(
  backups: BackupSite,
  extentsOf: (content: Uint8Array) => Extent[],
): Promise<Extent[]> {
  const { site, sealing, random } = backups;
  const contents = SIZES.map((size) => random.bytes(size));
  contents.push(contents.at(-1)!);
  await site.make('/src/');
  for (const [at, content] of contents.entries()) {
    const ino = await site.commit(op.mkfile(await site.ino('/src'), `f${at}`));
    await site.commit(op.write(ino, extentsOf(content)));
  }
  await backups.restore((await backups.create()).backup, '/copy');
  const read: BlockReader['read'] = async (name, { offset, length }) => {
    const block = backups.restored.get(idOfName(name))!;
    return (isSealedPack(name) ? block.data : backups.contentOf(block)).subarray(offset, offset + length);
  };
  const all: Extent[] = [];
  for (const [at, content] of contents.entries()) {
    const { extents } = (await site.user.getChunks(await site.ino(`/copy/f${at}`), 0, 1)).chunks[0]!;
    const parts = await fetchExtents({ blocks: { read, sealing } }, extents);
    assert.ok(Buffer.concat(parts.map(({ data }) => data)).equals(content));
    all.push(...extents);
  }
  return all;
}

function restoredEncrypted(site: HistorySite): { backups: BackupSite; extents: Promise<Extent[]> } {
  const backups = new BackupSite(site, 1, KEY);
  backups.sealing = sealingWith(KEY.secret, () => assert.fail('a restore puts its packs itself'));
  return { backups, extents: restored(backups, (content) => [backups.extentWith(0, content)]) };
}

describe('the small files of a restored backup', () => {
  it('share a pack if they were inline', () =>
    HistorySite.run(async (site) => {
      const backups = new BackupSite(site);
      const [tiny, ...others] = await restored(backups, (content) => smallExtents({}, content));
      assert.equal(blockOf(tiny!), undefined);
      assert.ok(others.every(({ packable, inline }) => packable === true && inline.length === 0));
      assert.equal(backups.restored.size, 1);
    }));

  it('become sealed pieces in an encrypted cluster, inline or in a pack', () =>
    HistorySite.run(async (site) => {
      const { backups, extents } = restoredEncrypted(site);
      const [tiny, ...others] = await extents;
      assert.ok(tiny!.sealed !== undefined && blockOf(tiny!) === undefined);
      assert.ok(others.every(({ sealed, inline }) => sealed !== undefined && inline.length === 0));
      assert.equal(backups.restored.size, 1);
    }));

  it('keep their encrypted blocks at level 6', () =>
    HistorySite.run(
      async (site) => {
        const { backups, extents } = restoredEncrypted(site);
        assert.ok((await extents).every(({ sealed }) => sealed === undefined));
        assert.equal(backups.restored.size, SIZES.length);
      },
      true,
      LEVEL.sealedPieces - 1,
    ));
});
