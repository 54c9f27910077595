import assert from 'node:assert/strict';
import { rmSync } from 'node:fs';
import { mkdtemp } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { it } from 'node:test';
import type { CommandUnknownOpts as Command } from 'commander';
import { makeOwnKey } from '../../../src/admin/new-keys.ts';
import { defined } from '../../../src/base/assert.ts';
import { getsChosenCluster } from '../../../src/cli/definitions/cluster-options.ts';
import { program } from '../../../src/cli/program.ts';
import { ClusterKey } from '../../../src/io/tls/cluster-key.ts';
import { readKeyFile } from '../../../src/io/tls/key-ring.ts';
import { processKeys } from '../../../src/io/tls/process-keys.ts';
import { KEY_VARIABLE } from '../../../src/text/settings.ts';

/** Every command below `parent`, with the words that call it. */
const commandsOf = (parent: Command, words: readonly string[] = []): [string[], Command][] =>
  parent.commands.flatMap((command) => {
    const own = [...words, command.name()];
    return [[own, command] as [string[], Command], ...commandsOf(command, own)];
  });

it('no command with --key has the key of the environment, nor leaves it for the library or a child', async (test) => {
  const dir = await mkdtemp(path.join(tmpdir(), 'ringfs-keys-'));
  test.after(() => rmSync(dir, { recursive: true }));
  const [named, ofShell] = [makeOwnKey(path.join(dir, 'a'), false), makeOwnKey(path.join(dir, 'b'), false)];
  const { fingerprint } = ClusterKey.parse(readKeyFile(named));
  const root = program();
  const found = commandsOf(root).filter(([, command]) => getsChosenCluster(command));
  for (const name of ['mcp', 'sync', 'ls', 'status', 'client add']) {
    assert.ok(
      found.some(([words]) => words.join(' ') === name),
      name,
    );
  }
  for (const [words, command] of found) {
    process.env[KEY_VARIABLE] = ofShell;
    let seen: unknown;
    command.action(() => {
      seen = [processKeys()?.fingerprint, process.env[KEY_VARIABLE]];
    });
    const required = command.registeredArguments.filter((argument) => argument.required);
    for (const argument of required) argument.argParser((text) => text);
    for (const option of command.options) option.makeOptionMandatory(false);
    await root.parseAsync([...words, ...required.map(() => 'x'), '--key', named], { from: 'user' });
    assert.deepEqual(seen, [fingerprint, named], words.join(' '));
  }
  const [, mcp] = defined(
    found.find(([[name]]) => name === 'mcp'),
    'ringfs mcp',
  );
  mcp.action(() => undefined);
  process.env[KEY_VARIABLE] = named;
  await root.parseAsync(['mcp', '--data', path.join(dir, 'b')], { from: 'user' });
  assert.equal(
    process.env[KEY_VARIABLE],
    named,
    'for MCP, the variable wins over the key of a data directory',
  );
});
