import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import path from 'node:path';
import { describe, it } from 'node:test';
import { environment, RINGFS_MAIN, ringfs, until } from '../support/processes/test-cluster.ts';
import { ReleaseData } from '../support/releases/fixtures.ts';

describe('ringfs meta load', () => {
  it('refuses a directory that another load is filling', async (t) => {
    const release = new ReleaseData('d28b2845');
    t.after(() => release.remove());
    const data = release.path('loaded');
    const flags = ['--data', data, '--id', 's1', '--peers', 's1=127.0.0.1:7600'];
    const first = spawn(process.execPath, [RINGFS_MAIN, 'meta', 'load', '-', ...flags], {
      env: environment(),
      stdio: ['pipe', 'ignore', 'inherit'],
    });
    t.after(() => first.kill('SIGKILL'));
    const ended = once(first, 'exit');
    await until('the first load has begun', () => existsSync(path.join(data, 'meta.loading')));

    const second = ringfs('meta', 'load', release.dump, ...flags);
    first.stdin.end(readFileSync(release.dump));
    assert.deepEqual(await ended, [0, null]);
    assert.match(second.stderr, /another ringfs meta load is filling/);
    assert.deepEqual(readdirSync(data).sort(), ['meta', 'ringfs.json']);
    assert.equal(ringfs('meta', 'check', '--data', data).status, 0);
  });
});
