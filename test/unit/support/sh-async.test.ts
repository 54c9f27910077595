import assert from 'node:assert/strict';
import { test } from 'node:test';
import { shAsync } from '../../support/processes/test-cluster.ts';

const AFTER_EXIT = '(while kill -0 $$ 2>/dev/null; do :; done; echo late) &';

test('shAsync has the output that arrives after the exit of the shell', async () => {
  assert.equal(await shAsync(`${AFTER_EXIT} exit 0`), 'late\n');
  await assert.rejects(shAsync(`${AFTER_EXIT} exit 1`), /\nlate\n$/);
});
