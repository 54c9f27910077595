import assert from 'node:assert/strict';
import { it } from 'node:test';
import { ReceivedRows } from '../../../src/client/meta/cache/received-rows.ts';
import { inlineExtent } from '../../../src/content/extents.ts';
import { GetChunksReply } from '../../../src/gen/ringfs/v1/meta.ts';

it('a row that is made of many replies keeps the memory of none', () => {
  const inline = inlineExtent(0, Uint8Array.of(1));
  const inBlock = {
    ...inline,
    offset: 1,
    inline: new Uint8Array(0),
    blockId: new Uint8Array(32),
    blockLength: 1,
  };
  const chunks = [{ ino: 1, index: 0, version: 1, extents: [inline, inBlock] }];
  const sent = {
    chunks,
    attr: undefined,
    leased: true,
    nextFiles: [],
    rowId: 2,
    rowChanges: { dropped: [] },
  };
  const frame = Buffer.from(GetChunksReply.encode(sent).finish());
  const rows = new ReceivedRows();
  rows.complete(1, GetChunksReply.decode(frame), { id: 1, extents: [] });
  const { extents } = rows.get(1, 0)!;
  assert.ok(extents.every((extent) => ![extent.inline.buffer, extent.blockId.buffer].includes(frame.buffer)));
  assert.deepEqual(extents, [inline, inBlock]);
});
