import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { TreeWalker } from '../../../../src/client/tree/walker.ts';

interface Entry {
  readonly path: string;
}

/** Each directory has two pages of three entries. Entries of the third level are files. */
function walkerOf(limits: { siblingsAheadMax: number; directoriesAheadMax?: number }, broken?: string) {
  const listed: string[] = [];
  const enters = ({ path }: Entry): boolean => path.length < 3;
  async function* list({ path }: Entry): AsyncGenerator<Entry[], void> {
    listed.push(path);
    if (path === broken) throw new Error(`${path} is broken`);
    for (const page of ['abc', 'def']) yield [...page].map((name) => ({ path: path + name }));
  }
  const walker = new TreeWalker({ list, enters, ...limits });
  const entered: string[] = [];
  let aheadMax = 0;
  const walk = async (directory: Entry, skipped?: string): Promise<void> => {
    entered.push(directory.path);
    for await (const entry of walker.entries(directory)) {
      aheadMax = Math.max(aheadMax, listed.filter((path) => !entered.includes(path)).length);
      if (enters(entry) && entry.path !== skipped) await walk(entry, skipped);
    }
  };
  return {
    listed,
    entered,
    aheadMax: () => aheadMax,
    walk: (skipped?: string) => walk({ path: '' }, skipped),
  };
}

describe('a walker of a tree', () => {
  for (const [limits, aheadMax] of [
    [{ siblingsAheadMax: 0 }, 0],
    [{ siblingsAheadMax: 3 }, 5],
    [{ siblingsAheadMax: 3, directoriesAheadMax: 4 }, 4],
  ] as const) {
    it(`lists each directory once, and ${aheadMax} ahead with ${JSON.stringify(limits)}`, async () => {
      const walker = walkerOf(limits);
      await walker.walk();
      assert.equal(walker.entered.length, 1 + 6 + 36);
      assert.deepEqual(walker.listed.toSorted(), walker.entered);
      assert.equal(walker.aheadMax(), aheadMax);
    });
  }

  it('throws the error of a listing only when the caller gets there', async () => {
    const walker = walkerOf({ siblingsAheadMax: 3 }, 'c');
    await assert.rejects(walker.walk(), /c is broken/);
    assert.deepEqual(walker.entered.slice(-2), ['bf', 'c']);
  });

  it('goes on reading ahead after the caller has left a directory out', async () => {
    const walker = walkerOf({ siblingsAheadMax: 1, directoriesAheadMax: 1 });
    await walker.walk('a');
    assert.equal(walker.aheadMax(), 2, 'the directory that was left out, and the next one');
  });
});
