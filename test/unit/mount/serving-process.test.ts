import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, describe, it } from 'node:test';
import { forgetServing, isServerStuck, recordServing, servedMounts } from '../../../mount/serving-process.ts';
import { hasDied, processState } from '../../../src/io/os/process-state.ts';

const skip = process.platform !== 'linux';

describe('the process that serves a mount', { skip }, () => {
  const folder = mkdtempSync(join(tmpdir(), 'ringfs-serving-'));
  after(() => rmSync(folder, { recursive: true }));

  it('has a start time that tells it from others with its id', () => {
    const own = processState(process.pid) ?? assert.fail();
    assert.ok(Number.isInteger(own.startTicks) && own.startTicks > (processState(1)?.startTicks ?? 0));
    assert.ok(!hasDied(own));
    assert.equal(processState(2 ** 22 + 1), undefined);
  });

  it('is not stuck before and after it is recorded', async () => {
    assert.equal(await isServerStuck('0:50', folder), false);
    await recordServing('0:50', undefined, folder);
    assert.equal(await isServerStuck('0:50', folder), false);
    await forgetServing('0:50', folder);
    assert.deepEqual(readdirSync(folder), []);
  });

  it('hides a file system from earlier releases if they would share it wrongly', async () => {
    const client = { name: 'eve', keyId: 'k', keyFile: '/k' };
    for (const shared of [
      { clusterId: 'c', isNative: true },
      { clusterId: 'c', client: { ...client, root: { path: '/e', ino: 5 } } },
    ]) {
      await recordServing('0:55', { shared }, folder);
      const [, second, , fourth] = readFileSync(join(folder, '0-55'), 'utf8').split('\n');
      assert.deepEqual([second, fourth, (await servedMounts(folder))[0]?.shared], ['', '', shared]);
    }
    await forgetServing('0:55', folder);
  });

  it('records whether further mounts may share its file system', async () => {
    const shared = { clusterId: 'c', allowOther: true, locks: 'cluster', durable: 'fsync' } as const;
    await recordServing('0:60', { shared }, folder);
    await recordServing('0:61', undefined, folder);
    // An older process with the same id.
    writeFileSync(join(folder, '0-62'), `${process.pid} 1\n${JSON.stringify(shared)}\n`);
    const found = (await servedMounts(folder)).sort((a, b) => a.device.localeCompare(b.device));
    assert.deepEqual(found, [
      { device: '0:60', pid: process.pid, shared },
      { device: '0:61', pid: process.pid, shared: undefined },
    ]);
    for (const name of readdirSync(folder)) rmSync(join(folder, name));
  });

  it('is stuck if it was killed and has not ended', async () => {
    // The child becomes a zombie, because its parent turns into a program that never waits for it.
    const parent = spawn('sh', ['-c', 'sleep 1000 & echo $!; exec sleep 1001'], {
      stdio: ['ignore', 'pipe', 'ignore'],
    });
    const until = async (holds: () => boolean): Promise<void> => {
      while (!holds()) await new Promise((resolve) => setImmediate(resolve));
    };
    try {
      const pid = Number(await new Promise((resolve) => parent.stdout.once('data', resolve)));
      await until(() => readFileSync(`/proc/${parent.pid}/cmdline`, 'latin1') === 'sleep\x001001\x00');
      const { startTicks } = processState(pid) ?? assert.fail('it lives');
      writeFileSync(join(folder, '0-51'), `${pid} ${startTicks}\n`);
      assert.equal(await isServerStuck('0:51', folder), false);
      process.kill(pid, 'SIGKILL');
      await until(() => hasDied(processState(pid) ?? assert.fail('it was reaped')));
      assert.equal(await isServerStuck('0:51', folder), true);
      writeFileSync(join(folder, '0-51'), `${pid} ${startTicks + 1}\n`);
      assert.equal(await isServerStuck('0:51', folder), false, 'another process with the same number');
    } finally {
      parent.kill('SIGKILL');
    }
  });

  it('does not delete the record of another process', async () => {
    writeFileSync(join(folder, '0-52'), '1 1\n');
    await forgetServing('0:52', folder);
    assert.ok(readdirSync(folder).includes('0-52'));
    for (const broken of ['', 'x', '1', '-1 5\n']) {
      writeFileSync(join(folder, '0-53'), broken);
      assert.equal(await isServerStuck('0:53', folder), false, broken);
    }
  });
});
