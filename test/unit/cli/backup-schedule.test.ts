import assert from 'node:assert/strict';
import { it } from 'node:test';
import { instantOfMs } from '../../../src/base/instant.ts';
import { checkBarePeriod, onSchedule } from '../../../src/cli/commands/backup/schedule.ts';
import { CliError } from '../../../src/text/cli-error.ts';
import { Stopped } from '../../../src/text/until-signal.ts';

const MINUTE_MS = 60_000;

const steppedTimers = () => ({
  ms: 0,
  wallTime() {
    return instantOfMs(this.ms);
  },
  async sleep(ms: number) {
    this.ms += ms;
  },
});

it('a period without a unit is refused only where it would push out the backups', () => {
  const daily = [0, 1, 2].map((day) => day * 1_440 * MINUTE_MS);
  assert.throws(() => checkBarePeriod(24, daily), /has no unit/);
  checkBarePeriod(86_400, daily);
  checkBarePeriod(24, []);
});

it('a schedule waits only one period after a backup from the future, and says so', async (t) => {
  const written = t.mock.method(process.stderr, 'write', () => true);
  const timers = steppedTimers();
  await assert.rejects(
    onSchedule(timers, 60 * MINUTE_MS, 1_200 * MINUTE_MS, () => Promise.reject(new Stopped())),
    Stopped,
  );
  assert.equal(timers.ms, 60 * MINUTE_MS);
  assert.match(`${written.mock.calls[0]?.arguments[0]}`, /dated in the future/);
});

for (const [failing, minutes] of [
  ['backup', [60, 65, 70]],
  ['prune', [60, 120, 180]],
] as const) {
  it(`an hourly schedule whose ${failing} fails runs at the minutes ${minutes.join(', ')}`, async (t) => {
    t.mock.method(process.stderr, 'write', () => true);
    const timers = steppedTimers();
    const runs: number[] = [];
    const schedule = onSchedule(timers, 60 * MINUTE_MS, 0, async (_, onMade) => {
      if (runs.push(timers.ms / MINUTE_MS) === minutes.length) throw new Stopped();
      if (failing === 'prune') onMade();
      throw new CliError('another process has the lock');
    });
    await assert.rejects(schedule, Stopped);
    assert.deepEqual(runs, minutes);
  });
}
