import assert from 'node:assert/strict';
import { it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { CHUNK_SIZE_BYTES, INLINE_BYTES_MAX } from '../../../src/base/limits.ts';
import type { MetaClient } from '../../../src/client/meta/meta-client.ts';
import { layoutDifferences } from '../../../src/client/tree/differences.ts';
import { loadLayout } from '../../../src/client/vfs/fetch.ts';
import type { InodeState } from '../../../src/client/vfs/inode-state.ts';
import { INLINE_BYTES_PER_CHUNK_MAX } from '../../../src/core/namespace/limits.ts';
import { MetaReply } from '../../../src/gen/ringfs/v1/meta.ts';
import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import { MESSAGE_BYTES_MAX } from '../../../src/io/limits.ts';
import { HistorySite } from '../../support/meta/history-site.ts';
import * as op from '../../support/namespace/namespace-ops.ts';

const CHUNKS = 9;
const EXTENTS_PER_CHUNK = INLINE_BYTES_PER_CHUNK_MAX / INLINE_BYTES_MAX;

/** Each returns the number of extents that it has read. */
const READERS: Record<string, (meta: MetaClient, attr: Attr) => Promise<number>> = {
  'a mirror': async (tree, attr) => {
    const empty = { tree, attr: { ...attr, allocatedBytes: 0 } };
    let count = 0;
    for await (const { wanted } of layoutDifferences({ tree, attr }, empty)) count += wanted.length;
    return count;
  },
  'a mount': async (meta, attr) => {
    const core = { meta, adoptFetched: async () => undefined } as unknown as Parameters<typeof loadLayout>[0];
    const layout = await loadLayout(core, { ino: attr.ino, attr } as InodeState, { from: 0, to: attr.size });
    return layout.find(0, attr.size).length;
  },
};

for (const [name, read] of Object.entries(READERS)) {
  it(`${name} reads chunks full of inline content in replies that fit into a message`, (t) =>
    HistorySite.run(async (site) => {
      const ino: Ino = await site.commit(op.mkfile(ROOT_INO, 'f'));
      const data = new Uint8Array(INLINE_BYTES_MAX);
      for (let at = 0; at < EXTENTS_PER_CHUNK; at++) {
        await site.commit(op.write(ino, [op.inline(2 * at * data.length, data)]));
      }
      const { size } = await site.user.getattr(ino);
      for (let chunk = 1; chunk < CHUNKS; chunk++) {
        await site.commit(op.copyRange(ino, 0, ino, chunk * CHUNK_SIZE_BYTES, size));
      }
      const replies = t.mock.method(MetaReply, 'encode');
      assert.equal(await read(site.admin, await site.admin.getattr(ino)), CHUNKS * EXTENTS_PER_CHUNK);
      const sent = replies.mock.calls.map(({ arguments: [reply] }) => reply);
      const largest = Math.max(...sent.map((reply) => MetaReply.encode(reply).finish().length));
      assert.ok(largest > 0 && largest <= MESSAGE_BYTES_MAX, `${largest}`);
    }, false));
}
