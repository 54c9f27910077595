/** Upgrades and stops of a node's pods. The tests begin with a plugin and one keeper. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { it } from 'node:test';
import { findMount } from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import { readRun } from '../../../src/admin/discovery/run-state.ts';
import { listUnsent, unsentFolder } from '../../../src/io/os/unsent-folder.ts';
import { shAsync, type TestCluster, until } from '../../support/processes/test-cluster.ts';
import type { CsiDriver } from '../../support/volumes/csi-driver.ts';

/** The default of `--hold`. After it, the plugin lets go of any mount without a process. */
const HOLD_MS = 120_000;

export function csiStops(driver: () => CsiDriver, cluster: () => TestCluster): void {
  async function optionsInForce(): Promise<string> {
    const entry = await findMount(driver().mountPoint);
    const state = entry && (await keptMount(entry))?.state;
    return state?.isServing === true ? (state.settings as unknown as { options: string }).options : '';
  }

  it('take a fixed option when the last volume is gone, and the others at once', async (t) => {
    const d = driver();
    const id = await d.create('options');
    const target = await d.publish(id, 'options');
    const old = d.keepers.at(-1)!;
    const upgraded = await d.startKeeper(/^ready$/m, '-o', 'locks=local,timeout=77');
    assert.match(await optionsInForce(), /fuseblk=off,hold,timeout=77$/);
    assert.doesNotMatch(await optionsInForce(), /locks/);
    await until('the log names the option', () => /"locks".*take effect when no pod/.test(upgraded.output));
    await shAsync(`echo kept >${target}/file`);
    // A container with the node's root directory has copies of all mounts.
    const copy = spawn('unshare', ['--mount', 'sh', '-c', 'echo; read _']);
    t.after(() => copy.stdin.end());
    await once(copy.stdout, 'data');
    await d.node.nodeUnpublishVolume({ id, target });
    await until('it mounts anew', () => upgraded.output.includes('mounting anew'));
    await until('the volume is back', () => d.publish(id, 'options').catch(() => undefined));
    assert.equal(await shAsync(`cat ${target}/file`), 'kept\n');
    await until('the option is in force', async () => (await optionsInForce()).includes('locks=local'));
    const { device } = (await findMount(d.mountPoint))!;
    const holds = (): boolean => d.nodeProcess.output.includes(`"${device}"`);
    await until('the plugin holds the new mount, although the old one has a copy', holds, HOLD_MS / 2);
    assert.equal(await old.stop(), 0);
  });

  it('serve a pod after the signal, until its volume is gone', async () => {
    const d = driver();
    const old = d.keepers.at(-1)!;
    const lingering = await d.startKeeper(/^ready$/m, '-o', 'locks=local', '--linger', '120');
    await old.stop();
    const stopped = lingering.stop();
    const target = d.path('options');
    await shAsync(`echo last >${target}/file; sync ${target}/file`);
    await d.node.nodeUnpublishVolume({ id: await d.create('options'), target });
    assert.equal(await stopped, 0);
    // The next tests need write-behind.
    await d.startKeeper(/^ready$/m, '-o', 'async');
    await until('the option is gone', async () => /^(?!.*locks)./.test(await optionsInForce()));
  });

  for (const last of ['mount', 'plugin']) {
    it(`keep closed files through a restart without servers, if the ${last} stops last`, async () => {
      const d = driver();
      const id = await d.create(last);
      const target = await d.publish(id, last);
      const entry = (await findMount(d.mountPoint))!;
      await until('the plugin holds the mount', () => d.nodeProcess.output.includes(`"${entry.device}"`));
      const { folder } = (await keptMount(entry))!;
      const server = readRun(cluster().data)!.servers[0]!.pid;
      // The mount answers ahead of the stopped server until its lease ends.
      const writer = spawn('sh', [
        '-c',
        `n=0; while n=$((n + 1)); [ $n != 50 ] || kill -STOP ${server}; echo $n | cat >"$0/$n"; do echo $n; done`,
        target,
      ]);
      let hasEnded = false;
      writer.once('close', () => {
        hasEnded = true;
      });
      let closed = '';
      writer.stdout.on('data', (text: Buffer) => {
        closed += text.toString();
      });
      try {
        await until('the server is stopped', () => closed.includes('\n49\n'));
        if (last === 'mount') await d.nodeProcess.stop();
        assert.equal(await d.keepers.at(-1)!.stop(), 1);
        // The plugin holds the mount for a successor.
        if (last === 'plugin') assert.deepEqual([writer.exitCode, listUnsent(unsentFolder())], [null, []]);
        await d.nodeProcess.stop();
        await until('the last pod has ended the mount, and so the writer', () => hasEnded);
      } finally {
        writer.kill('SIGKILL');
        process.kill(server, 'SIGCONT');
      }
      assert.equal(listUnsent(unsentFolder()).length, 1);
      rmSync(folder, { recursive: true, force: true });
      await Promise.all([d.nodeProcess.start(), d.startKeeper(/^ready$/m, '-o', 'async')]);
      await d.publish(id, last);
      for (const n of closed.trim().split('\n')) {
        assert.equal(readFileSync(`${target}/${n}`, 'utf8'), `${n}\n`);
      }
      await d.node.nodeUnpublishVolume({ id, target });
      assert.deepEqual([existsSync(target), listUnsent(unsentFolder())], [false, []]);
    });
  }
}
