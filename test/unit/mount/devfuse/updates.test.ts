import assert from 'node:assert/strict';
import { test } from 'node:test';
import { ReplyUpdates } from '../../../../mount/devfuse/attributes/updates.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';

const THREAD = 7;

function sentReply(progress: () => number | undefined) {
  const reply = new ReplyUpdates({ timers: new VirtualTimers(), progress }).begin(THREAD, true);
  reply.sent();
  return reply;
}

test('a thread that is preempted at once has not applied its reply, however often that happens', () => {
  let usedNs = 5_000_000;
  const reply = sentReply(() => usedNs);
  for (let turn = 0; turn < 10; turn++) {
    assert.equal(reply.probe(), false);
    usedNs += 5_000;
  }
  usedNs += 1_000_000;
  assert.equal(reply.probe(), true);
});

test('a thread that sleeps again has applied its reply', () => {
  assert.equal(sentReply(() => undefined).probe(), true);
});
