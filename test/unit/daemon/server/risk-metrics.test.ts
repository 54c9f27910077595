import assert from 'node:assert/strict';
import { it } from 'node:test';
import { about, warning } from '../../../../src/admin/health/finding.ts';
import { RiskMetrics } from '../../../../src/daemon/server/risk-metrics.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

it('the leader has a series for each risk, and a scrape waits for no server', async () => {
  const timers = new VirtualTimers();
  let reports = 0;
  const metrics = new RiskMetrics(timers, async () => {
    reports++;
    await timers.sleep(3_000);
    return {
      risks: [
        about('s1 space', warning('81 %', '')),
        about('s1 space', warning('82 %', '')),
        warning('two vote', ''),
      ],
    };
  });
  const scrape = (isLeader: boolean) =>
    JSON.stringify(metrics.families(isLeader)).match(/(?<="topic":")[^"]+/g);
  assert.deepEqual([scrape(true), scrape(true)], [null, null]);
  await timers.advance(5_000);
  assert.deepEqual([scrape(true), reports], [['s1 space', 'two vote'], 1]);
  assert.deepEqual([scrape(false), scrape(true)], [null, null]);
});
