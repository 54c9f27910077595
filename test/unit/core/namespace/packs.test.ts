import assert from 'node:assert/strict';
import { test } from 'node:test';
import { EMPTY_BYTES } from '../../../../src/base/bytes.ts';
import { CHUNK_SIZE_BYTES, FILES_PER_PACK_MAX, INLINE_BYTES_MAX } from '../../../../src/base/limits.ts';
import { sparsePackKey } from '../../../../src/core/namespace/keys.ts';
import { getChunks } from '../../../../src/core/namespace/read.ts';
import { listSparsePacks } from '../../../../src/core/namespace/read-reclaim.ts';
import type { Repack } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { collectGarbage } from '../../../support/namespace/collect-garbage.ts';
import { namespaceFindings } from '../../../support/namespace/namespace-findings.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import {
  blockId,
  copyRange,
  inline,
  mkfile,
  packed,
  truncate,
  write,
} from '../../../support/namespace/namespace-ops.ts';

const PACK_BYTES = 20_000;

/** A file with 100 bytes from the middle of a pack, whose rest is unused. */
function setUp() {
  const fs = new NamespaceFixture();
  const { store } = fs.machine;
  const ino = fs.ino(mkfile(1, 'f'));
  fs.ok(write(ino, [packed(0, 100, 'old', 500, PACK_BYTES)]));
  const ranges = [{ blockId: blockId('old'), blockOffset: 500, length: 100, newOffset: 20 }];
  const command = {
    blockId: blockId('new'),
    blockLength: 120,
    uploadedAt: fs.machine.index,
    files: [{ ino, ranges }],
  };
  return {
    fs,
    ino,
    repack: (more: Partial<Repack> = {}) =>
      fs.machine.apply({ body: { $case: 'repack', value: { ...command, ...more } } }),
    sparse: async () => (await listSparsePacks(store, EMPTY_BYTES, 10)).length,
    findings: async () => (await namespaceFindings(store)).findings.map(({ check }) => check),
  };
}

test('a pack is sparse while some of it is used, but less than half', async () => {
  const { fs, ino, sparse, findings } = setUp();
  const other = fs.ino(mkfile(1, 'other'));
  const steps = [
    [write(other, [packed(0, PACK_BYTES / 2 - 100, 'old', 600, PACK_BYTES)]), 0],
    [truncate(ino, 99), 1],
    [truncate(other, 0), 1],
    [truncate(ino, 0), 0],
  ] as const;
  for (const [op, expected] of steps) {
    fs.ok(op);
    assert.deepEqual([await sparse(), await findings()], [expected, []]);
  }
});

test('a move keeps versions, and what was written since the leader read the file', async () => {
  const { fs, ino, repack, sparse, findings } = setUp();
  fs.ok(write(ino, [inline(10, 'x')]));
  const { attr, chunks } = await getChunks(fs.machine.store, ino, 0, 1);
  assert.deepEqual(repack().repacked, [ino]);
  const extents = [packed(0, 10, 'new', 20, 120), inline(10, 'x'), packed(11, 89, 'new', 31, 120)];
  assert.deepEqual(await getChunks(fs.machine.store, ino, 0, 1), {
    attr,
    chunks: [{ ...chunks[0], extents }],
  });
  assert.deepEqual([await sparse(), await findings(), repack().repacked], [0, [], []]);
});

test('nothing moves to a pack that is too short, has another length, or may have been deleted', () => {
  const { fs, repack } = setUp();
  collectGarbage(fs.machine);
  const before = fs.rowsOfTree();
  const uploadedAt = fs.machine.index;
  for (const wrong of [{ uploadedAt, blockLength: 119 }, { uploadedAt, blockId: blockId('old') }, {}]) {
    assert.equal(repack(wrong).result.body?.$case, 'rejected');
  }
  assert.deepEqual(fs.rowsOfTree(), before);
});

test('a pack stays as it is if its row cannot lead to all its extents', async () => {
  const far = setUp();
  far.fs.ok(copyRange(far.ino, 0, far.ino, CHUNK_SIZE_BYTES, 1));
  const many = setUp();
  for (let i = 0; i < FILES_PER_PACK_MAX; i++) {
    many.fs.ok(copyRange(many.ino, 0, many.fs.ino(mkfile(1, `c${i}`)), 0, 1));
  }
  for (const { sparse, findings } of [far, many]) {
    assert.deepEqual([await sparse(), await findings()], [0, []]);
  }
});

test('extents in packs have the limits of inline ones, because the leader may have to send their bytes', () => {
  const { fs, ino } = setUp();
  assert.equal(fs.errno(write(ino, [packed(0, INLINE_BYTES_MAX + 1, 'p')])), 'EINVAL');
  const extents = Array.from({ length: 33 }, (_, i) => packed(i * INLINE_BYTES_MAX, INLINE_BYTES_MAX, 'p'));
  assert.equal(fs.errno(write(ino, extents)), 'E2BIG');
});

test('the check of the rows finds a sparse pack that is not listed', async () => {
  const { fs, findings } = setUp();
  fs.machine.store.writeSync([{ type: 'del', key: sparsePackKey(blockId('old')) }]);
  assert.deepEqual(await findings(), ['pack-use']);
});
