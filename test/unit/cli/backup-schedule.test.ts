import assert from 'node:assert/strict';
import { it } from 'node:test';
import { instantOfMs } from '../../../src/base/instant.ts';
import { onSchedule } from '../../../src/cli/commands/backup/schedule.ts';
import { Stopped } from '../../../src/cli/until-signal.ts';
import { CliError } from '../../../src/text/cli-error.ts';

const MINUTE_MS = 60_000;

for (const [failing, minutes] of [
  ['backup', [60, 65, 70]],
  ['prune', [60, 120, 180]],
] as const) {
  it(`an hourly schedule whose ${failing} fails runs at the minutes ${minutes.join(', ')}`, async (t) => {
    t.mock.method(process.stderr, 'write', () => true);
    let nowMs = 0;
    const timers = {
      wallTime: () => instantOfMs(nowMs),
      sleep: async (ms: number) => {
        nowMs += ms;
      },
    };
    const runs: number[] = [];
    const schedule = onSchedule(timers, 60 * MINUTE_MS, 0, async (_, onMade) => {
      if (runs.push(nowMs / MINUTE_MS) === minutes.length) throw new Stopped();
      if (failing === 'prune') onMade();
      throw new CliError('another process has the lock');
    });
    await assert.rejects(schedule, Stopped);
    assert.deepEqual(runs, minutes);
  });
}
