import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { CLUSTER_FLAGS } from '../../../src/base/leading-options.ts';
import { candidates } from '../../../src/cli/commands/completion.ts';
import { withCommandFirst } from '../../../src/cli/definitions/cluster-options.ts';
import { program } from '../../../src/cli/program.ts';
import { ringfsArguments } from '../../../src/io/os/ringfs-processes.ts';
import { allCommands, hasFlag, requiredWords } from '../../support/cli/all-commands.ts';
import { REPOSITORY } from '../../support/releases/fixtures.ts';

/** These work on a data directory, and ask no running cluster. */
const ONLY_DATA = ['init', 'join', 'up', 'down', 'migrate', 'meta load', 'meta check', 'meta recover'];
/** These work on local files or on a mount point. All others must take all three options. */
const NO_CLUSTER = [
  ...['umount', 'warmup', 'profile', 'conflicts', 'key new', 'key for-servers', 'disk add'],
  // The key of the last one is in a Secret of Kubernetes.
  ...['volume plugin', 'csi node', 'csi keys', 'csi linger'],
  ...['leave', 'readdress', 'install', 'version', 'completion', 'complete'],
];

const VALUES: Readonly<Record<string, string>> = { '--servers': 'a:1,b:2', '--data': 'ls', '--key': 'k' };

/** The command that a line runs, with its options and arguments. */
function parsed(line: readonly string[]): unknown[] {
  const root = program();
  let seen: unknown[] = [];
  for (const [name, command] of allCommands(root)) {
    command.configureOutput({ writeErr: () => {} }).action(() => {
      seen = [name, command.opts(), command.processedArgs];
    });
    Reflect.set(command, '_lifeCycleHooks', {});
  }
  // Hooks would look for the cluster.
  Reflect.set(root, '_lifeCycleHooks', {});
  root.parse(withCommandFirst(root, line), { from: 'user' });
  return seen;
}

describe('the options that name a cluster', () => {
  const commands = allCommands(program());

  it('are the same in every command that asks one', () => {
    for (const [name, command] of commands) {
      const expected = ONLY_DATA.includes(name) ? ['--data'] : NO_CLUSTER.includes(name) ? [] : CLUSTER_FLAGS;
      const found = CLUSTER_FLAGS.filter((flag) => hasFlag(command, flag));
      assert.deepEqual(found, expected, name);
    }
  });

  it('mean the same before, within and after the name of each command', () => {
    for (const [name, command] of commands) {
      const flags = CLUSTER_FLAGS.filter((flag) => NO_CLUSTER.includes(name) || hasFlag(command, flag));
      const options = flags.flatMap((flag) => [flag, VALUES[flag]!]);
      const [first = '', ...more] = [...name.split(' '), ...requiredWords(command)];
      const after = parsed([first, ...more, ...(NO_CLUSTER.includes(name) ? [] : options)]);
      assert.equal(after[0], name);
      assert.deepEqual(parsed([...options, first, ...more]), after, name);
      assert.deepEqual(
        parsed([...flags.map((flag) => `${flag}=${VALUES[flag]}`), first, ...more]),
        after,
        name,
      );
      if (name.includes(' ')) assert.deepEqual(parsed([first, ...options, ...more]), after, name);
    }
  });

  it('are refused by a command that would act on another cluster', () => {
    assert.throws(() => parsed(['--servers', 'a:1', 'down']), /unknown option '--servers'/);
  });

  it('yield to the same option after the name, and leave paths alone', () => {
    const [, flags, [paths]] = parsed(['--data', 'a', 'rm', '--data', 'b', '--', '--key']) as [
      string,
      object,
      unknown[],
    ];
    assert.deepEqual([flags, paths], [{ data: 'b', timeout: 60 }, ['--key']]);
  });

  it('hide the command neither from completion nor from other processes', async () => {
    const complete = (line: string): Promise<string[]> =>
      candidates(program(), line.split(' '), async function* () {});
    assert.deepEqual(await complete('--data d stat --de'), ['--dereference']);
    assert.deepEqual(await complete('--data s'), []);
    assert.deepEqual(ringfsArguments('node\0/r/dist/cli/main.js\0--data\0d\0up\0'), ['up', '--data', 'd']);
  });
});

describe('every command', () => {
  const visible = allCommands(program()).filter(([name]) => name !== 'complete');
  const page = readFileSync(path.join(REPOSITORY, 'docs/reference/commands.md'), 'utf8');

  it('is in a group of the help', () => {
    const help = program().helpInformation();
    assert.doesNotMatch(help, /^Commands:/m);
    for (const [name] of visible) assert.match(help, new RegExp(`^ {2}${name.split(' ')[0]} `, 'm'));
  });

  it('has a row in docs/reference/commands.md, whose example runs that command', () => {
    const rows = Array.from(page.matchAll(/^\| `([a-z -]+)` +\|[^|]+\| `ringfs ([^`]+)` +\|$/gm));
    assert.deepEqual(rows.map(([, name]) => name).sort(), visible.map(([name]) => name).sort());
    for (const [, name, example = ''] of rows) {
      const words = example.replace(/ > .*/, '').replaceAll("'", '').split(' ');
      assert.equal(parsed(words)[0], name);
    }
  });
});
