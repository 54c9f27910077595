import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { wantedStart } from '../../../../src/cli/commands/schedule-start.ts';
import type { ScheduleStart } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { dueName } from '../../../../src/server/meta/leader/snapshots/periods.ts';

const DAY = 86_400;
const BERLIN = { minute: 150, zone: 'Europe/Berlin', weekday: 0 };

/** The times in the names of the snapshots that a leader takes, if it looks each half hour. */
function taken(days: number, start: ScheduleStart | undefined, from: string, count: number): string[] {
  const schedule = { name: 's', root: 1, path: '/', everySeconds: days * DAY, keep: 9, start };
  const all = [];
  for (let sec = Date.parse(from) / 1000; all.length < count; sec += 1_800) {
    const name = dueName(schedule, all, sec);
    if (name !== undefined) all.push({ name, time: { sec, nsec: 0 } });
  }
  return all.map(({ name }) => name.slice('s-2027-'.length));
}

describe('the periods of a schedule', () => {
  it('are counted from 1970 without a start', () => {
    assert.deepEqual(taken(7, undefined, '2027-01-05T12:00Z', 2), ['12-31T00.00Z', '01-07T00.00Z']);
  });

  it('begin on their day of the week, and the first snapshot has its own date', () => {
    const sunday = { ...BERLIN, weekday: 6 };
    assert.deepEqual(taken(7, BERLIN, '2027-01-05T12:00Z', 2), ['01-05T12.00Z', '01-11T01.30Z']);
    assert.deepEqual(taken(7, sunday, '2027-01-05T12:00Z', 2), ['01-05T12.00Z', '01-10T01.30Z']);
  });

  it('have one snapshot also on a day that skips or repeats their time', () => {
    assert.deepEqual(taken(1, BERLIN, '2027-03-27T01:30Z', 3), [
      '03-27T01.30Z',
      '03-28T01.30Z',
      '03-29T00.30Z',
    ]);
    const days = taken(1, BERLIN, '2027-10-30T00:30Z', 3).map((time) => time.slice(0, 5));
    assert.deepEqual(days, ['10-30', '10-31', '11-01']);
  });
});

describe('the start that a command gives a schedule', () => {
  const every = 7 * DAY;

  it('is Monday for a new weekly one, and stays absent for one that has none', () => {
    assert.equal(wantedStart(undefined, { every })?.weekday, 0);
    assert.equal(wantedStart({ everySeconds: every }, { every }), undefined);
    assert.equal(wantedStart(undefined, { every: DAY }), undefined);
  });

  it('keeps each part that no flag names', () => {
    const before = { everySeconds: every, start: { ...BERLIN, weekday: 6 } };
    assert.deepEqual(wantedStart(before, { every, at: 0 }), { ...before.start, minute: 0 });
    assert.equal(wantedStart(before, { every: 3_600 }), undefined);
  });

  it('must fit the period', () => {
    assert.throws(() => wantedStart(undefined, { every: 3_600, at: 0 }), /whole days/);
    assert.throws(() => wantedStart(undefined, { every: DAY, on: 0 }), /whole weeks/);
  });
});
