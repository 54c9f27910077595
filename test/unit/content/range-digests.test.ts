import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { toHex } from '../../../src/base/bytes.ts';
import type { BlockId } from '../../../src/base/ids.ts';
import { seededRandom } from '../../../src/base/random.ts';
import { endOfCell, isInIdRange, partsOf } from '../../../src/content/id-ranges.ts';
import { digestOf, RangeDigests } from '../../../src/content/range-digests.ts';
import type { BlockStore, IdRange } from '../../../src/ports/block-store.ts';

/** An index whose identifiers crowd a few cells, also the first and the last one. */
function scene(seed: number) {
  const random = seededRandom(seed);
  const cells = ['0000', '0001', '0002', '7fff', '8000', 'fffe', 'ffff'];
  const ids = new Set<BlockId>();
  const seen = { listed: 0, duringList: (): void => undefined };
  const someId = () => {
    const tail = random.below(8) === 0 ? 'f'.repeat(60) : toHex(random.bytes(30));
    return (cells[random.below(cells.length)] + tail) as BlockId;
  };
  const entriesIn = (range: IdRange) =>
    [...ids]
      .filter((id) => isInIdRange(range, id))
      .map((id) => ({ id, length: id.charCodeAt(9), uploadedAt: 0 }));
  const index: Pick<BlockStore, 'list'> = {
    async list(after, until, limit) {
      const page = entriesIn({ after, until }).sort((a, b) => (a.id < b.id ? -1 : 1));
      seen.listed += page.length;
      seen.duringList();
      return page.slice(0, limit);
    },
  };
  const digests = new RangeDigests(index);
  const change = () => {
    const id = random.below(3) === 0 ? ([...ids][random.below(ids.size || 1)] ?? someId()) : someId();
    if (!ids.delete(id)) ids.add(id);
    digests.changed(id);
  };
  const someRange = (): IdRange => {
    const [after, until] = [someId(), someId()].sort();
    return {
      after: random.below(5) === 0 ? undefined : after,
      until: random.below(5) === 0 ? undefined : until,
    };
  };
  return { ids, seen, index, digests, change, someRange, entriesIn };
}

describe('the digests of ranges', () => {
  for (const seed of [1, 2, 3]) {
    it(`equal those of a listing, also after changes during a digest (seed ${seed})`, async () => {
      const { seen, digests, change, someRange, entriesIn } = scene(seed);
      const ranges = Array.from({ length: 12 }, someRange);
      for (let step = 0; step < 60; step++) {
        const range = ranges[step % ranges.length]!;
        change();
        let changes = 3;
        seen.duringList = () => void (changes-- > 0 && change());
        await digests.of(range);
        seen.duringList = () => undefined;
        assert.deepEqual(await digests.of(range), digestOf(entriesIn(range)), `step ${step}`);
      }
    });
  }

  it('list nothing at rest, and only the cell of a change', async () => {
    const { ids, seen, digests, change, someRange, entriesIn } = scene(4);
    while (ids.size < 300) change();
    const ranges = [{}, someRange(), someRange()];
    const listedFor = async (asked: readonly IdRange[]) => {
      seen.listed = 0;
      for (const range of asked) await digests.of(range);
      return seen.listed;
    };
    await listedFor(ranges);
    assert.equal(await listedFor(ranges), 0);
    digests.changed(endOfCell(1)!);
    assert.equal(await listedFor([{}]), entriesIn({ after: endOfCell(0), until: endOfCell(1) }).length);
  });

  it('are right after a restore, which lists only the cells that were invalid', async () => {
    const { ids, seen, index, digests, change, entriesIn } = scene(6);
    while (ids.size < 100) change();
    await digests.of({});
    const id = `0001${'0'.repeat(60)}` as BlockId;
    ids.add(id);
    digests.changed(id);
    const restored = new RangeDigests(index);
    restored.restore(digests.save());
    seen.listed = 0;
    assert.deepEqual(await restored.of({}), digestOf(entriesIn({})));
    assert.equal(seen.listed, entriesIn({ after: endOfCell(0), until: endOfCell(1) }).length);
  });

  it('have parts that hold each identifier of the range once', () => {
    const { ids, change, someRange } = scene(5);
    while (ids.size < 100) change();
    for (const range of Array.from({ length: 100 }, someRange)) {
      const parts = partsOf(range, 16);
      assert.ok(parts.length <= 16);
      for (const id of ids) {
        assert.equal(parts.filter((part) => isInIdRange(part, id)).length, Number(isInIdRange(range, id)));
      }
    }
  });
});
