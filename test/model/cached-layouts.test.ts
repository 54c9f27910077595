import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { type Ino, ROOT_INO } from '../../src/base/ids.ts';
import { CHUNK_SIZE_BYTES } from '../../src/base/limits.ts';
import { ChunkCache } from '../../src/client/meta/cache/chunk-cache.ts';
import { chunkOf } from '../../src/core/namespace/extents.ts';
import { getChunks } from '../../src/core/namespace/read.ts';
import type { Chunk, Op } from '../../src/gen/ringfs/v1/namespace.ts';
import { MetaCluster } from '../support/meta/meta-cluster.ts';
import {
  append,
  copyRange,
  fallocate,
  inline,
  mkfile,
  punch,
  setAttr,
  truncate,
  write,
} from '../support/namespace/namespace-ops.ts';

/**
 * A client follows its own commits in its cache of layouts. After each commit, a cached chunk must
 * have the content and the version of the row in the cluster.
 */

/** Offsets at the start of the file, and around the border between its two chunks. */
const offset = fc.oneof(
  fc.nat(12),
  fc.nat(24).map((n) => CHUNK_SIZE_BYTES - 12 + n),
);
const length = fc.integer({ min: 1, max: 12 });
const KINDS = ['write', 'rewrite', 'append', 'truncate', 'punch', 'allocate', 'chmod', 'copy'] as const;
const operation = fc.record({
  kind: fc.constantFrom(...KINDS),
  offset: fc.oneof(fc.constant(0), offset),
  length,
});
const step = fc.record({
  by: fc.constantFrom('self', 'self', 'self', 'self', 'other'),
  operations: fc.array(operation, { minLength: 1, maxLength: 3 }),
  /** The chunks that the client reads before the commit. */
  reads: fc.subarray([0, 1]),
});
type Generated<A> = A extends fc.Arbitrary<infer T> ? T : never;

function opOf(ino: Ino, { kind, offset, length }: Generated<typeof operation>, mark: number): Op {
  const data = Uint8Array.from({ length }, (_, i) => mark * 16 + i);
  switch (kind) {
    case 'write':
    case 'rewrite':
      return write(ino, [inline(offset, data)], { keepSize: kind === 'rewrite' });
    case 'append':
      return append(ino, [inline(0, data)]);
    case 'truncate':
      return truncate(ino, offset);
    case 'punch':
      return punch(ino, offset, length);
    case 'allocate':
      return fallocate(ino, offset, length);
    case 'chmod':
      return setAttr(ino, { mode: 0o600 + length });
    case 'copy':
      return copyRange(ino, 0, ino, offset + length, length);
  }
}

/** Inline extents may be joined in other places, so this lists single bytes. */
const shown = (chunks: readonly Chunk[]) =>
  chunks.map(({ index, version, extents }) => ({
    index,
    version,
    bytes: extents.flatMap((extent) =>
      Array.from(extent.inline, (byte, i) => `${extent.offset + i}:${byte}`),
    ),
  }));

/** Returns the number of chunks that the cache knew after a commit. */
async function play(steps: readonly Generated<typeof step>[], worksAhead: boolean): Promise<number> {
  const cluster = new MetaCluster();
  const wait = <T>(work: Promise<T>): Promise<T> => cluster.timers.resolve(work);
  const clients = { self: cluster.client('self', { worksAhead }), other: cluster.client('other') };
  const { self } = clients;
  const ino = (await wait(self.commit([mkfile(ROOT_INO, 'f')]))).results[0]!.ino as Ino;
  let [mark, known] = [0, 0];
  for (const { by, operations, reads } of steps) {
    for (const index of reads) await wait(self.getChunks(ino, index, 1));
    const ops = operations.map((each) => opOf(ino, each, ++mark));
    await wait(clients[by].commit(ops));
    await wait(self.durable());
    const attr = await wait(self.getattr(ino));
    await cluster.timers.advance(1);
    for (let index = 0; index <= chunkOf(attr.size) + 1; index++) {
      const cached = self.cachedChunks(attr, index, 1);
      if (cached === undefined) continue;
      const { chunks } = await getChunks(cluster.machine.store, ino, index, 1);
      assert.deepEqual(shown(cached), shown(chunks));
      if (by === 'self') known += cached.length;
    }
  }
  return known;
}

async function search(worksAhead: boolean): Promise<void> {
  let known = 0;
  await fc.assert(
    fc.asyncProperty(fc.array(step, { minLength: 5, maxLength: 30 }), async (steps) => {
      known += await play(steps, worksAhead);
    }),
    {
      numRuns: Number(process.env['MODEL_RUNS'] ?? 60),
      seed: Number(process.env['MODEL_SEED'] ?? 20_261_225),
    },
  );
  assert.ok(known > 300, `the cache knew only ${known} chunks`);
}

describe('the cached layout of a file', () => {
  it('equals the rows of the cluster after each commit', () => search(false));

  it('equals them too if the client works ahead', () => search(true));

  it('is checked so that a forgotten truncation is noticed', async (t) => {
    const { apply } = ChunkCache.prototype;
    const forgetful: typeof apply = function (this: ChunkCache, inode, edits, mayAdd) {
      apply.call(
        this,
        inode,
        edits?.map((edit) => ({ ...edit, holeTo: 0 })),
        mayAdd,
      );
    };
    t.mock.method(ChunkCache.prototype, 'apply', forgetful);
    await assert.rejects(search(false), /Property failed/);
  });
});
