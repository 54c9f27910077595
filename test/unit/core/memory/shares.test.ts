import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { it } from 'node:test';
import { GIB, MIB } from '../../../../src/base/limits.ts';
import {
  divideMemory,
  MEMORY_TABLE,
  type MemoryRole,
  ROOMY_SHARES,
  type ShareName,
} from '../../../../src/core/memory/shares.ts';

const MOUNT: MemoryRole[] = ['client', 'mount'];
const PROCESSES: MemoryRole[][] = [
  MOUNT,
  ['client', 'gateway'],
  ['client'],
  ['meta', 'block'],
  ['meta'],
  ['block'],
];
const NAMES = Object.keys(MEMORY_TABLE) as ShareName[];

for (const roles of PROCESSES) {
  it(`the shares of ${roles.join(' and ')} fit each budget from 256 MiB on, and waste little of it`, () => {
    for (const cores of [1, 2, 96]) {
      for (let budget = 256 * MIB; budget <= 8 * GIB; budget += 7 * MIB) {
        const { shares, plannedBytes, leastBytes } = divideMemory(budget, cores, { roles });
        assert.ok(leastBytes <= plannedBytes && plannedBytes <= budget, `${budget / MIB} MiB`);
        const isRoomy = NAMES.every((name) => shares[name] === ROOMY_SHARES[name]);
        assert.ok(isRoomy || plannedBytes > budget - 20 * MIB, `${budget / MIB} MiB`);
        assert.ok(isRoomy || budget < 3 * GIB);
      }
    }
  });
}

it('a budget that is too small gets the least shares', () => {
  const { shares, leastBytes, plannedBytes } = divideMemory(MIB, 8, { roles: MOUNT });
  assert.equal(plannedBytes, leastBytes);
  for (const name of NAMES) assert.equal(shares[name], MEMORY_TABLE[name].leastMib * MIB);
});

it('a given share holds, and the others make room for it', () => {
  const withCache = (cacheBytes: number) => divideMemory(GIB, 1, { roles: MOUNT, given: { cacheBytes } });
  const [none, large, tooLarge] = [withCache(0), withCache(700 * MIB), withCache(2 * GIB)];
  assert.deepEqual(
    [none, large, tooLarge].map(({ shares }) => shares.cacheBytes / MIB),
    [0, 700, 2048],
  );
  assert.ok(large.plannedBytes <= GIB && large.shares.unflushedBytes < none.shares.unflushedBytes);
  assert.ok(tooLarge.leastBytes > GIB);
});

it('threads follow the cores and the budget, unless they are given', () => {
  const threads = (cores: number, gib: number, given = {}) =>
    divideMemory(gib * GIB, cores, { roles: MOUNT, given }).shares.threads;
  assert.deepEqual(
    [threads(1, 64), threads(2, 64), threads(96, 512), threads(96, 1), threads(4, 0.49)],
    [0, 2, 8, 2, 0],
  );
  assert.equal(threads(1, 0.25, { threads: 3 }), 3);
  assert.equal(threads(8, 2, { cacheBytes: 2 * GIB }), 0);
});

it('the manual has the figures of the table', () => {
  const manual = readFileSync(
    new URL('../../../../../docs/operate/sizing.md', import.meta.url),
    'utf8',
  ).split('## Memory\n')[1]!;
  const pairsOf = (row: RegExp): number[][] =>
    [...manual.matchAll(row)].map(([, a, b]) => [Number(a), Number(b)]);
  assert.deepEqual(
    pairsOf(/\| (\d+) +\| (\d+) +\|$/gm),
    Object.values(MEMORY_TABLE).map(({ leastMib, mostMib }) => [leastMib, mostMib]),
  );
  const roomy = PROCESSES.map((roles) => divideMemory(64 * GIB, 1, { roles }));
  assert.deepEqual(
    pairsOf(/\| (\d+) MiB +\| (\d+) MiB +\|$/gm),
    roomy.map(({ leastBytes, plannedBytes }) => [leastBytes / MIB, plannedBytes / MIB]),
  );
});
