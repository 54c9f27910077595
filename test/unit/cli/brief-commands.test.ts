import assert from 'node:assert/strict';
import { it } from 'node:test';
import { isBrief } from '../../../src/cli/brief-commands.ts';

it('a command line is brief by its command, and not by a value or an argument', () => {
  const lines = {
    'ls /': true,
    '--servers a:1 --key=k cat f': true,
    '--data ls up': false,
    'snapshot rm x': false,
    'help ls': false,
    '--key': false,
  };
  for (const [line, expected] of Object.entries(lines)) {
    assert.equal(isBrief(line.split(' ')), expected, line);
  }
});
