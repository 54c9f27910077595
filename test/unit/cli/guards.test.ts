import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Command, type CommandUnknownOpts } from 'commander';
import { parseKeep } from '../../../src/cli/definitions/history.ts';
import { program } from '../../../src/cli/program.ts';
import { parseSize } from '../../../src/text/values.ts';

/** Runs the guards of a command line, without its cluster and its work. `X` stands for `value`. */
async function parse(line: string, value: string): Promise<void> {
  const words = line.split(' ').map((word) => (word === 'X' ? value : word));
  let command: CommandUnknownOpts = program();
  while (command.commands.length > 0) {
    const name = words.shift();
    command = command.commands.find((each) => each.name() === name)!;
  }
  await new Command()
    .addCommand(command.action(() => {}))
    .parseAsync([command.name(), ...words], { from: 'user' });
}

describe('a command that restores or destroys', () => {
  for (const line of [
    'retention set X off --force',
    'retention unset X',
    'quota set X --bytes 1M',
    'quota remove X',
    'undelete X',
    'restore X --at s',
    'restore /a --at s --to X',
    'clone X /a',
    'snapshot restore s --to X',
    'snapshot schedule X s --every 1h --keep 1',
    'purge X',
    'backup restore place --to X',
    'backup restore place --path X',
    'sync folder X',
  ]) {
    it(`takes the root only if that is written: ${line}`, async () => {
      for (const path of ['', '.', './', 'a/..']) {
        await assert.rejects(parse(line, path), /is empty|whole tree/);
      }
      for (const path of ['/', 'a']) await parse(line, path);
      await parse(`${line} --lenient`, '.');
    });
  }

  for (const line of [
    'retention set / X',
    'gc --history X',
    'gc --older-than X',
    'backup prune place --keep-within X',
    'snapshot schedule / s --every X --keep 1',
  ]) {
    it(`demands a unit: ${line}`, async () => {
      await assert.rejects(parse(line, '90'), /has no unit/);
      await parse(line, '90s');
      await parse(`${line} --lenient`, '90');
    });
  }

  it('takes 0, years, months and petabytes', async () => {
    await parse('gc --history X', '0');
    assert.deepEqual(['1y', '6mo'].map(parseKeep), ['365d', '180d'].map(parseKeep));
    assert.equal(parseSize('1P'), parseSize('1024T'));
  });
});
