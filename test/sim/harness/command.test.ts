import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { describe, it } from 'node:test';
import { fileURLToPath } from 'node:url';
import { findProfile } from './profiles.ts';

describe('npm run sim', () => {
  const main = fileURLToPath(new URL('./main.js', import.meta.url));
  const node = (...args: string[]): Promise<{ status: number; output: string }> =>
    new Promise((resolve) => {
      execFile(process.execPath, args, (error, stdout, stderr) => {
        resolve({ status: error === null ? 0 : Number(error.code), output: stdout === '' ? stderr : stdout });
      });
    });
  const sim = (...args: string[]) => node(main, ...args);

  it('runs new seeds and prints totals', async () => {
    const { status, output } = await sim(
      '--seeds',
      '3',
      '--jobs',
      '2',
      '--profile',
      'crash',
      '--set',
      'seconds=2',
    );
    assert.equal(status, 0, output);
    assert.match(output, /^seeds 3, failures 0, elections \d+, crashes \d+, .*seeds per hour \d+\n$/);
  });

  it('prints its results when it is interrupted', async () => {
    const child = spawn(
      process.execPath,
      [main, '--profile', 'bootstrap', '--seeds', '1000000', '--jobs', '1'],
      {
        stdio: ['ignore', 'pipe', 'pipe'],
      },
    );
    let output = '';
    child.stdout.setEncoding('utf8').on('data', (text: string) => (output += text));
    const closed = once(child, 'close');
    const [line] = (await once(child.stderr.setEncoding('utf8'), 'data')) as [string];
    assert.match(line, /^1000000 seeds of profile bootstrap/);
    child.kill('SIGINT');
    assert.deepEqual(await closed, [0, null]);
    const seeds = Number(/^seeds (\d+), failures 0, /.exec(output)?.[1]);
    assert.ok(seeds >= 1 && seeds < 1_000_000, output);
  });

  it('explains invalid flags', async () => {
    for (const [args, what] of [
      [['--profile', 'stormy'], /there are: mixed, crash/],
      [['--set', 'rain=1'], /there is no option rain; there are: seconds/],
      [['--seeds', 'many'], /a whole number/],
      [['--umbrella'], /unknown option/],
    ] as const) {
      const { status, output } = await sim(...args);
      assert.equal(status, 2, output);
      assert.match(output, what);
    }
  });

  it('draws the options of a swarm from its seed, and changes those that are set', async () => {
    const run = ['--profile', 'swarm', '--seed', '3', '--set', 'seconds=0.5'];
    const [plain, traced] = await Promise.all([sim(...run), sim(...run, '--trace')]);
    const digest = /^digest \w+$/m;
    assert.equal(digest.exec(traced.output)?.[0], digest.exec(plain.output)![0]);
    assert.match(traced.output, /^options\n {2}seconds=0.5 /);
    const { options } = findProfile('swarm');
    assert.notDeepEqual(options(3), options(4));
  });

  it('has tight limits in its workers too, and passes with them', async () => {
    const run = ['--profile', 'swarm', '--seed', '2', '--set', 'seconds=1'];
    const tight = [`--import=${new URL('./tight.js', import.meta.url)}`, main, ...run];
    const results = await Promise.all([sim(...run), node(...tight), node(...tight, '--trace')]);
    for (const { status, output } of results) assert.equal(status, 0, output);
    const [plain, inWorker, traced] = results.map(({ output }) => /^digest \w+$/m.exec(output)![0]);
    assert.equal(inWorker, traced);
    assert.notEqual(inWorker, plain);
  });
});
