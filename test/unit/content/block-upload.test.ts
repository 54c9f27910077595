import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../src/base/errno.ts';
import { wholeBlock } from '../../../src/content/block-cutter.ts';
import { BlockUpload, storeBlocks } from '../../../src/content/block-upload.ts';
import { fetchExtents } from '../../../src/content/extents.ts';
import { bytes, Cluster } from '../../support/mount/vfs-fixture.ts';

/** A ring whose every put lets the log move on. The puts with the numbers `failing` fail. */
function target(...failing: number[]) {
  const { blocks } = new Cluster().mount();
  const store = blocks.put.bind(blocks);
  let puts = 0;
  blocks.put = (data) => (failing.includes(++puts) ? Promise.reject(new FsError('EIO')) : store(data));
  return { blocks, meta: { seenIndex: () => 100 + puts } };
}

describe('an upload of blocks', () => {
  const planned = [wholeBlock(bytes('one')), wholeBlock(bytes('two'), 3)];

  it('has the index from before its first put, and extents that lead to its bytes', async () => {
    const ring = target();
    const { extents, uploadedAt } = await storeBlocks(ring, planned);
    assert.equal(uploadedAt, 100);
    const pieces = await fetchExtents(ring, extents);
    assert.deepEqual(
      pieces.map(({ offset, data }) => `${offset} ${Buffer.from(data)}`),
      ['0 one', '3 two'],
    );
  });

  it('names no block before all are stored, and keeps its index when a put is repeated', async () => {
    const upload = new BlockUpload(target(2), planned);
    await upload.put(0);
    await assert.rejects(upload.put(1), { code: 'EIO' });
    assert.deepEqual(upload.missing, [1]);
    assert.throws(() => upload.extents());
    await upload.put(1);
    assert.deepEqual([upload.extents().length, upload.uploadedAt], [2, 100]);
  });
});
