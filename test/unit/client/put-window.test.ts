import assert from 'node:assert/strict';
import { it } from 'node:test';
import { PutWindow } from '../../../src/client/blocks/put-window.ts';
import { Deadline } from '../../../src/client/deadline.ts';
import { VirtualTimers } from '../../support/clock/virtual-timers.ts';

it('the window of puts reports moving bytes and a stored block, but no failure', async () => {
  const timers = new VirtualTimers();
  let reports = 0;
  const window = new PutWindow(timers, () => reports++);
  const deadline = new Deadline(timers, 1_000, 'put');
  await window.run(1, deadline, async () => deadline.progress());
  assert.equal(reports, 2);
  await assert.rejects(window.run(1, deadline, () => Promise.reject(new Error('refused'))));
  assert.equal(reports, 2);
});
