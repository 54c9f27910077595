import assert from 'node:assert/strict';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { it } from 'node:test';
import { SegmentFixture } from '../../../support/blocks/segment-fixture.ts';
import { contentIn, testBlocks } from '../../../support/blocks/test-blocks.ts';

it('a segment store erases deleted blocks, however small their part of a segment is', async (t) => {
  const fixture = await SegmentFixture.make();
  t.after(() => fixture.cleanup());
  const options = { segmentSizeBytesMax: 32 * 1024 };
  let store = await fixture.open(options);
  const blocks = testBlocks(80);
  for (const block of blocks) await store.put(block);
  // The first is in a full segment, and the second in the one that is being written.
  const deleted = [blocks[3]!, blocks[79]!];
  for (const { id } of deleted) await store.delete(id);
  const inFiles = async (): Promise<boolean[]> => {
    const names = (await readdir(fixture.directory)).filter((name) => name.endsWith('.dat'));
    const all = Buffer.concat(
      await Promise.all(names.map((name) => readFile(join(fixture.directory, name)))),
    );
    return deleted.map(({ data }) => all.includes(Buffer.from(data)));
  };
  await store.reclaim();
  assert.deepEqual(await inFiles(), [true, true]);
  assert.equal(await store.erase!(), 0);
  assert.deepEqual(await inFiles(), [false, false]);
  await store.close();
  store = await fixture.open(options);
  for (const block of blocks) {
    const found = await contentIn(store, block.id);
    assert.deepEqual(
      found && Buffer.from(found),
      deleted.includes(block) ? undefined : Buffer.from(block.data),
    );
  }
  await store.close();
});

it('a segment store erases a dead segment before its first write, if it could not continue the last', async (t) => {
  const fixture = await SegmentFixture.make();
  t.after(() => fixture.cleanup());
  const [block] = testBlocks(1);
  let store = await fixture.open();
  await store.put(block!);
  await store.delete(block!.id);
  await store.close();
  // The process has died between the creation of a segment and its header.
  await writeFile(fixture.path(2), '');
  store = await fixture.open();
  assert.equal(await store.erase!(), 0);
  await assert.rejects(readFile(fixture.path(1)), { code: 'ENOENT' });
  await store.close();
});
