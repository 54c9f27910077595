import assert from 'node:assert/strict';
import { it } from 'node:test';
import { concatBytes } from '../../../src/base/bytes.ts';
import { storePack } from '../../../src/content/block-upload.ts';
import { ContentCipher } from '../../../src/content/content-cipher.ts';
import { smallExtents } from '../../../src/content/small-files.ts';
import { MemoryBlockService } from '../../support/blocks/memory-block-service.ts';
import { BackupSite } from '../../support/meta/backup-site.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const KEY = { id: 'key', secret: new Uint8Array(32).fill(7) };

for (const trims of [false, true]) {
  it(`a backup of ${trims ? 'a part' : 'all'} of the tree has encrypted blocks in place of sealed pieces`, () =>
    HistorySite.run(async (site) => {
      const backups = new BackupSite(site, 1, KEY);
      const blocks = new MemoryBlockService(new Map(), {}, new ContentCipher(KEY.secret));
      const [inline] = smallExtents(blocks, op.bytes('a secret, and its cut end'));
      const [waiting] = smallExtents(blocks, op.bytes('a packed secret'), true);
      const data = concatBytes([inline!.inline, waiting!.inline]);
      const { blockId, blockLength } = await storePack(
        { meta: site.user, blocks },
        data,
        new AbortController().signal,
      );
      const place = { blockId, blockLength, blockOffset: inline!.inline.length, inline: new Uint8Array(0) };
      await site.make('/src/', '/src/f');
      const ino = await site.ino('/src/f');
      await site.commit(op.write(ino, [inline!]), op.truncate(ino, 8));
      await site.commit(op.write(ino, [{ ...waiting!, ...place, offset: 8 }]));

      const { backup } = await backups.create({ blocks, trims });
      assert.ok(![...backups.store.objects.values()].some((each) => Buffer.from(each).includes('secret')));
      await backups.restore(backup, '/copy');
      const { extents } = (await site.user.getChunks(await site.ino('/copy/f'), 0, 1)).chunks[0]!;
      assert.ok(extents.every(({ sealed, packable }) => sealed === undefined && packable === undefined));
      assert.equal(
        op.text(concatBytes(extents.map((each) => backups.bytesOf(each)))),
        'a secreta packed secret',
      );
    }));
}
