import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import type { CommandUnknownOpts as Command } from 'commander';
import { namesServers } from '../../../src/admin/discovery/find-servers.ts';
import { noServersError } from '../../../src/admin/no-servers.ts';
import { program } from '../../../src/cli/program.ts';

describe('a command that reaches no server', () => {
  it('advises ringfs up only for servers on loopback', () => {
    const { message, hint } = noServersError(['a:1', 'b:2'], ['a:1: ECONNREFUSED', 'b:2: ECONNREFUSED']);
    assert.equal(message, 'no server answers at a:1, b:2 (a:1: ECONNREFUSED)');
    assert.match(hint ?? '', /^check the network(?!.*ringfs up)/);
    assert.match(noServersError(['127.0.0.1:1'], []).hint ?? '', /^start the cluster with: ringfs up/);
  });
});

describe('the options of commands', () => {
  const commands = (command: Command): Command[] => [command, ...command.commands.flatMap(commands)];

  it('have a key wherever a running cluster can be named', () => {
    const longs = (command: Command): (string | undefined)[] => command.options.map(({ long }) => long);
    const naming = commands(program()).filter((command) => longs(command).includes('--servers'));
    assert.ok(naming.length > 10);
    for (const command of naming) assert.ok(longs(command).includes('--key'), command.name());
  });
});

describe('the key of a command', () => {
  it('is not that of a data directory if the user names other servers', () => {
    const env = { RINGFS_SERVERS: 'a:1' };
    assert.equal(namesServers({ servers: ['a:1'] }, {}), true);
    assert.equal(namesServers({}, env), true);
    assert.equal(namesServers({ data: 'there' }, env), false);
    assert.equal(namesServers({}, {}), false);
  });
});
