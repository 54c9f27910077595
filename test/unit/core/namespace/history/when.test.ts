import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { parseWhen } from '../../../../../src/core/namespace/history/when.ts';

const at = (text: string, nsec = 0) => ({ time: { sec: Date.parse(text) / 1000, nsec } });

describe('a name for a moment', () => {
  it('is a time, in UTC unless it has an offset', () => {
    for (const name of [
      '2026-01-31T17:00',
      '2026-01-31T17.00Z',
      '2026-01-31 17:00:00',
      '2026-01-31_17.00.00',
      '2026-01-31 17:00:00 UTC',
      '2026-01-31T18:00:00+01:00',
      '2026-01-31 22:30:00 +0530',
      '2026-01-31T09:00-08',
      '@GMT-2026.01.31-17.00.00',
    ]) {
      assert.deepEqual(parseWhen(name), at('2026-01-31T17:00:00Z'), name);
    }
    assert.deepEqual(parseWhen('2026-01-31'), at('2026-01-31T00:00:00Z'));
    assert.deepEqual(parseWhen('2026-01-31T17:00:00,25Z'), at('2026-01-31T17:00:00Z', 250_000_000));
  });

  it('is an age, or an index', () => {
    assert.deepEqual(['-2h', '-1h30m', '-0s', '@12'].map(parseWhen), [
      { agoSeconds: 7200 },
      { agoSeconds: 5400 },
      { agoSeconds: 0 },
      { index: 12 },
    ]);
  });

  it('is never a guess', () => {
    const wrong = ['', '2h', '-2', '-2M', '-h', '--2h', '@', '@0', '@1e3', `@${'9'.repeat(20)}`, '17:00'];
    for (const name of [...wrong, '2026-02-30', '2026-01-31T24:00', '2026-01-31T17', '2026-1-31']) {
      assert.equal(parseWhen(name), undefined, name);
    }
  });
});
