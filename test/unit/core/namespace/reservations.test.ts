import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { CHUNK_SIZE_BYTES } from '../../../../src/base/limits.ts';
import { seededRandom } from '../../../../src/base/random.ts';
import { LEVEL, rowsVersionOf } from '../../../../src/core/namespace/level.ts';
import { RESERVED_PAGE_BYTES as PAGE, RESERVED_RANGES_MAX } from '../../../../src/core/namespace/limits.ts';
import { readCounters } from '../../../../src/core/namespace/read.ts';
import { chargedBytes } from '../../../../src/core/namespace/reservations.ts';
import type { Op } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { NamespaceFixture } from '../../../support/namespace/namespace-fixture.ts';
import * as op from '../../../support/namespace/namespace-ops.ts';

/** These four take and give numbers of pages. */
const reserve = (ino: number, first: number, pages: number, more = {}): Op =>
  op.fallocate(ino, first * PAGE, pages * PAGE, { reserve: true, ...more });
const write = (ino: number, first: number, pages: number): Op =>
  op.write(ino, [op.block(first * PAGE, pages * PAGE, `block of ${pages}`)]);
const punch = (ino: number, first: number, pages: number): Op => op.punch(ino, first * PAGE, pages * PAGE);
const counted = async (f: NamespaceFixture): Promise<number> =>
  ((await readCounters(f.machine.store)).reservedBytes ?? 0) / PAGE;

const CHUNK_PAGES = CHUNK_SIZE_BYTES / PAGE;

describe('reserved ranges', () => {
  it('charge each byte that is written or reserved once', async () => {
    const random = seededRandom(1);
    const f = new NamespaceFixture();
    const ino = f.ino(op.mkfile(1, 'f'));
    // The 80 pages of the model lie in two chunks.
    const base = CHUNK_PAGES - 40;
    const isCharged = new Array<boolean>(80).fill(false);
    for (let step = 0; step < 2000; step++) {
      const [from, length] = [random.below(60), 1 + random.below(20)];
      const kind = random.below(9);
      if (kind < 2) f.ok(write(ino, base + from, length));
      else if (kind < 5) f.ok(reserve(ino, base + from, length, { punch: kind === 2, keepSize: kind === 3 }));
      else if (kind < 8) f.ok(punch(ino, base + from, length));
      else {
        if (base + from <= f.attr(ino).size / PAGE) isCharged.fill(false, from);
        f.ok(op.truncate(ino, (base + from) * PAGE));
      }
      if (kind < 8) isCharged.fill(kind < 5, from, from + length);
      const attr = f.attr(ino);
      assert.equal(chargedBytes(attr) / PAGE, isCharged.filter(Boolean).length, `step ${step}`);
      assert.equal(await counted(f), (attr.reserved?.bytes ?? 0) / PAGE);
    }
  });

  it('outlive a copy of a hole, and end with the last write', () => {
    const f = new NamespaceFixture();
    const [ino, hole] = [f.ino(op.mkfile(1, 'f')), f.ino(op.mkfile(1, 'hole'))];
    f.ok(op.truncate(hole, 100 * PAGE), reserve(ino, 0, 100), write(ino, 0, 60));
    f.ok(op.copyRange(hole, 0, ino, 0, 50 * PAGE));
    assert.equal(f.attr(ino).reserved?.bytes, 90 * PAGE);
    f.ok(write(ino, 0, 100));
    assert.deepEqual([f.attr(ino).reserved, f.attr(ino).allocatedBytes], [undefined, 100 * PAGE]);
  });

  it('have whole pages, up to the size', () => {
    const f = new NamespaceFixture();
    const ino = f.ino(op.mkfile(1, 'f'));
    f.ok(...[9 * PAGE, PAGE].map((at) => op.fallocate(ino, at + 5, 5, { reserve: true })));
    assert.deepEqual(f.attr(ino).reserved?.ranges, [
      { from: PAGE, to: 2 * PAGE },
      { from: 9 * PAGE, to: 9 * PAGE + 10 },
    ]);
  });

  it('stay reserved at the limit of their number', () => {
    const f = new NamespaceFixture();
    const ino = f.ino(op.mkfile(1, 'f'));
    for (let i = 0; i < RESERVED_RANGES_MAX; i++) f.ok(reserve(ino, 100 * i, 10));
    f.ok(punch(ino, 4, 2));
    assert.equal(
      chargedBytes(f.attr(ino)) / PAGE,
      10 * RESERVED_RANGES_MAX,
      'a hole splits no further range',
    );
    f.ok(reserve(ino, 213, 10));
    const { ranges, bytes } = f.attr(ino).reserved!;
    assert.deepEqual([ranges.length, ranges[2]], [RESERVED_RANGES_MAX, { from: 200 * PAGE, to: 223 * PAGE }]);
    assert.equal(bytes / PAGE, 10 * RESERVED_RANGES_MAX + 13);
  });

  it('are given back when an orphan is deleted, also in steps', async () => {
    const f = new NamespaceFixture();
    const [empty, large] = [f.ino(op.mkfile(1, 'empty')), f.ino(op.mkfile(1, 'large'))];
    f.ok(reserve(empty, 0, 50), reserve(large, 0, 100), write(large, 0, 1), write(large, CHUNK_PAGES, 1));
    f.ok(op.unlink(1, 'empty'), op.unlink(1, 'large'));
    assert.equal(await counted(f), 149);
    f.reap(empty);
    assert.equal(await counted(f), 99);
    f.reap(large, 1);
    assert.deepEqual([await counted(f), chargedBytes(f.attr(large))], [0, PAGE]);
    f.reap(large, 1);
    assert.deepEqual([await counted(f), f.exists(large)], [0, false]);
  });

  it('are not recorded below their level', () => {
    const f = new NamespaceFixture({}, undefined, rowsVersionOf(LEVEL.reservations - 1));
    const ino = f.ino(op.mkfile(1, 'f'));
    f.ok(reserve(ino, 0, 100));
    assert.deepEqual([f.attr(ino).size, f.attr(ino).reserved], [100 * PAGE, undefined]);
  });
});
