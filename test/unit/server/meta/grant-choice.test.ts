import assert from 'node:assert/strict';
import { test } from 'node:test';
import { S_IFREG } from '../../../../src/base/posix.ts';
import type { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { defaultPolicy } from '../../../../src/server/meta/leader/coherence/policy/default-policy.ts';
import { DELEGATION_PAUSE_MS_MIN } from '../../../../src/server/meta/limits.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { idleLeader } from '../../../support/meta/policies.ts';

test('a session that changes a tree gets directories in spite of a first pause', () => {
  const [once, twice, held, fresh] = [10, 11, 12, 13];
  const policy = defaultPolicy(idleLeader({ isFree: (ino) => ino !== held }));
  for (const ino of [once, twice, twice]) policy.observe({ kind: 'recalled', ino, isFile: false });
  const directories = [once, twice, held, fresh];
  assert.deepEqual(policy.grants(7, { kind: 'traversal', directories }), [once, fresh]);
});

test('two consecutive locks bring the directory, and three bring the file', () => {
  const policy = defaultPolicy(idleLeader());
  const file = { ino: 31, parent: 30, mode: S_IFREG, nlink: 1 } as Attr;
  const grants = [7, 8, 7, 7, 7].map((session) => policy.grants(session, { kind: 'lock', file }));
  assert.deepEqual(grants, [[], [], [], [30], [31, 30]]);
});

test('a recalled directory is not delegated again before a pause is over', async () => {
  const timers = new VirtualTimers();
  const policy = defaultPolicy(idleLeader({ timers }));
  policy.observe({ kind: 'recalled', ino: 1, isFile: false });
  assert.deepEqual(policy.grants(7, { kind: 'request', directories: [1] }), []);
  await timers.advance(DELEGATION_PAUSE_MS_MIN);
  assert.deepEqual(policy.grants(7, { kind: 'request', directories: [1] }), [1]);
});
