import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { dayOf, instantOn, lastDayAt, monthOfDay, weekOfDay } from '../../../src/base/time-of-day.ts';
import { parseMinute, parseZone, timeOfDayText } from '../../../src/text/time-of-day.ts';

const day = (date: string) => Date.parse(date) / 86_400_000;
const BERLIN = { minute: 150, zone: 'Europe/Berlin' };

describe('a time of day', () => {
  it('follows summer time', () => {
    assert.equal(instantOn(day('2027-01-10'), BERLIN), Date.parse('2027-01-10T01:30Z'));
    assert.equal(instantOn(day('2027-07-10'), BERLIN), Date.parse('2027-07-10T00:30Z'));
  });

  it('comes once on each day, also where the clocks skip or repeat it', () => {
    for (const at of [
      BERLIN,
      { minute: 0, zone: 'America/Havana' },
      { minute: 1439, zone: 'Pacific/Apia' },
    ]) {
      for (const first of ['2027-03-12', '2027-03-26', '2027-10-29', '2027-11-05'].map(day)) {
        for (let each = first; each < first + 4; each++) {
          const ms = instantOn(each, at);
          assert.deepEqual(
            [dayOf(ms, at.zone), lastDayAt(ms, at), lastDayAt(ms - 1, at)],
            [each, each, each - 1],
          );
        }
      }
    }
  });

  it('has weeks from Monday, and months', () => {
    const [saturday, sunday, monday] = ['2027-01-30', '2027-01-31', '2027-02-01'].map(day) as [
      number,
      number,
      number,
    ];
    assert.deepEqual(
      [sunday, monday].map((each) => weekOfDay(each) - weekOfDay(saturday)),
      [0, 1],
    );
    assert.deepEqual(
      [sunday, monday].map((each) => monthOfDay(each) - monthOfDay(saturday)),
      [0, 1],
    );
  });

  it('is read and written', () => {
    assert.equal(timeOfDayText({ minute: parseMinute('2:05'), zone: parseZone(' UTC') }), '02:05 UTC');
    for (const text of ['24:00', '2', '2:5', '02:30pm', '']) assert.throws(() => parseMinute(text), /02:30/);
    for (const text of ['Berlin', '+01:00', '']) assert.throws(() => parseZone(text), /Europe\/Berlin/);
  });
});
