import assert from 'node:assert/strict';
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import path from 'node:path';
import { describe, it } from 'node:test';
import { RINGFS_SCRIPT } from '../../support/processes/test-cluster.ts';

const FILES = path.resolve(import.meta.dirname, '../../../cli');
/** Parses each file of a folder, without running it. */
const PARSE = `
  const { readdirSync, readFileSync } = require('node:fs');
  const { SourceTextModule } = require('node:vm');
  process.chdir(process.argv[1]);
  const files = readdirSync('.').filter((file) => /[.]c?js$/.test(file));
  for (const identifier of files) new SourceTextModule(readFileSync(identifier, 'utf8'), { identifier });
  console.log(files.sort().join(' '));`;

function help(command: string): string {
  const { status, stdout, stderr } = spawnSync(RINGFS_SCRIPT, [command, '--help'], { encoding: 'utf8' });
  assert.equal(status, 0, stderr);
  assert.equal(stderr, '');
  return stdout;
}

describe('the ringfs script', () => {
  it('starts long-running commands with V8 options that this version of node knows', () => {
    for (const command of ['up', 'server', 'mount']) assert.match(help(command), /^Usage: ringfs/);
  });

  it('lets no SIGUSR1 open the debugger before the program has a handler', async () => {
    // This module runs before the launcher, and holds it up until its input ends.
    const early = `process.kill(process.pid, 'SIGUSR1'); for await (const _ of process.stdin);`;
    const NODE_OPTIONS = `--inspect-port=0 --import=data:text/javascript,${encodeURIComponent(early)}`;
    const child = spawn(RINGFS_SCRIPT, ['--version'], { env: { ...process.env, NODE_OPTIONS } });
    const [said] = await once(child.stderr, 'data');
    child.stdin.end();
    assert.deepEqual(await once(child, 'exit'), [0, null]);
    assert.match(String(said), /^Starting inspector on \S+ failed/);
  });

  it('consists of files that this version of node can read', () => {
    const { status, stdout, stderr } = spawnSync(
      process.execPath,
      ['--experimental-vm-modules', '-e', PARSE, FILES],
      { encoding: 'utf8' },
    );
    assert.equal(status, 0, stderr);
    assert.match(stdout, / main\.js .*\bprogram\.cjs\b/, 'all commands are there');
  });

  it('prints examples that work in a shell', () => {
    const lines = help('server').split('\n');
    const continued = lines.filter((line) => line.startsWith('    --'));
    assert.equal(continued.length, 2);
    for (const line of continued) assert.match(lines[lines.indexOf(line) - 1] ?? '', /^ {2}ringfs .* \\$/);
  });
});
