import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { program } from '../../../src/cli/program.ts';
import { allCommands } from '../../support/cli/all-commands.ts';
import { commandWords } from '../../support/processes/command-words.ts';

describe('the words of a command', () => {
  it('are its name, without arguments and options of the cluster', () => {
    for (const [name] of allCommands(program())) {
      const words = name.split(' ');
      assert.equal(commandWords([...words, 'file', '--json']), name);
      assert.equal(commandWords(words.flatMap((word) => ['--data', 'dir', word])), name);
    }
  });

  it('end at anything else', () => {
    assert.deepEqual([[], ['--version'], ['./file'], ['meta', '--help']].map(commandWords), [
      '',
      '',
      '',
      'meta',
    ]);
  });
});
