import assert from 'node:assert/strict';
import { type ChildProcessWithoutNullStreams, spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { statfs } from 'node:fs/promises';
import { it } from 'node:test';
import { findMount } from '../../../mount/mount-point.ts';
import { keptMount } from '../../../mount/serving-process.ts';
import { readRun } from '../../../src/admin/discovery/run-state.ts';
import { newKeyFile } from '../../../src/admin/new-keys.ts';
import { settlesWithin } from '../../../src/base/async.ts';
import { createLogger } from '../../../src/io/log/pino-logger.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { digest } from '../../../src/volumes/layout.ts';
import { SpareHolder } from '../../../src/volumes/node/spare-holder.ts';
import { VolumeClient } from '../../../src/volumes/volume-client.ts';
import { asVolumeError } from '../../../src/volumes/volume-error.ts';
import { freePorts } from '../../support/processes/free-ports.ts';
import { sh, type TestCluster, until } from '../../support/processes/test-cluster.ts';
import type { CsiDriver } from '../../support/volumes/csi-driver.ts';

export function csiFailures(driver: () => CsiDriver, cluster: () => TestCluster): void {
  function wrongKey(): string {
    writeFileSync(driver().path('wrong.key'), newKeyFile(false), { mode: 0o600 });
    return driver().path('wrong.key');
  }

  it('name a wrong key and missing servers, and work once both are right', async () => {
    const right = { servers: cluster().addresses, keyFile: undefined, root: '/volumes' };
    const reason = (client: VolumeClient): Promise<string> =>
      client.use(async () => 'works').catch((error: unknown) => asVolumeError(error).message);
    const places = [{ ...right, keyFile: wrongKey() }, right];
    await using client = new VolumeClient(async () => places.shift()!);
    assert.match(await reason(client), /put the key of this RingFS cluster into/);
    assert.equal(await reason(client), 'works');
    const lost = new VolumeClient(
      async () => ({ ...right, servers: [`127.0.0.1:${await freePorts(1)}`] }),
      100,
    );
    assert.match(await reason(lost), /no metadata server answers.*check that the RingFS servers run/);
  });

  it('finish a publication that was killed before its flags were set', async () => {
    const d = driver();
    const id = await d.create('half');
    const draft = `${d.mountPoint}.${digest(d.path('half'), 16)}`;
    sh(`mkdir ${draft} ${d.path('half')}; mount --bind ${d.mountPoint}/volumes/half/data ${draft}`);
    assert.equal((await findMount(await d.publish(id, 'half', { readOnly: true })))?.flags[0], 'ro');
    assert.deepEqual(
      readdirSync(d.folder).filter((name) => name.startsWith('mnt.')),
      [],
    );
  });

  it("keep an open file when the mount's pod is upgraded, and when it is deleted", async () => {
    const d = driver();
    const target = await d.publish(await d.create('kept'), 'kept');
    // If this process had the file open, each spawn would flush it, and so wait for the mount.
    await using writer = new Appender(`${target}/file`);
    await writer.append('1');
    const upgraded = await d.startKeeper();
    assert.equal(await d.keepers[0]!.stop(), 0);
    await writer.append('2');
    await until('the plugin holds the mount', () => d.nodeProcess.output.includes('holding the connection'));
    assert.equal(await upgraded.stop(), 0);
    await Promise.all([writer.append('3'), d.startKeeper()]);
    assert.equal(readFileSync(`${target}/file`, 'utf8'), '1\n2\n3\n');
  });

  it('fail, and start no pod, if the mount stays away; a new mount serves new pods', async () => {
    const d = driver();
    const id = await d.create('dead');
    const [target, other] = [await d.publish(id, 'dead'), await d.publish(id, 'other')];
    writeFileSync(`${target}/file`, 'content');
    const impatient = new SpareHolder(createLogger({ level: 'silent', format: 'json' }), d.mountPoint, 0);
    await impatient.poll();
    await d.keepers.at(-1)!.stop();
    await impatient.poll();
    await assert.rejects(statfs(target), { code: 'ENOTCONN' });
    const refused = await d.startKeeper(/key/, '--key', wrongKey());
    await assert.rejects(d.publish(id, 'new'), /no RingFS mount answers.*key/);
    await d.node.nodeUnpublishVolume({ id, target: other });
    assert.deepEqual([existsSync(other), existsSync(d.path('new'))], [false, false]);
    await refused.stop();
    await d.startKeeper();
    assert.match(
      (await d.node.nodeGetVolumeStats({ id, target })).condition!.text,
      /aborted; delete the pod/,
    );
    assert.equal(readFileSync(`${await d.publish(id, 'dead')}/file`, 'utf8'), 'content');
  });

  it('let the plugin die as the last holder, while one of its calls waits for the mount', async () => {
    const d = driver();
    await d.nodeProcess.killAndRestart();
    const server = readRun(cluster().data)!.servers[0]!.pid;
    process.kill(server, 'SIGSTOP');
    try {
      // The mount answers from its cache until its lease ends.
      let publishing: Promise<unknown> | undefined;
      await until('a call waits for the mount', async () => {
        publishing = assert.rejects(d.publish('/missing', 'waiting'));
        return !(await settlesWithin(publishing, 1000, new SystemTimers()));
      });
      const { keeper } = (await keptMount((await findMount(d.mountPoint))!))!.state;
      await d.keepers.at(-1)!.stop('SIGKILL');
      process.kill(-keeper.pid, 'SIGKILL');
      await d.nodeProcess.stop('SIGKILL');
      await publishing;
    } finally {
      process.kill(server, 'SIGCONT');
    }
  });
}

/** A process that keeps one file open. */
class Appender {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #ended: Promise<unknown[]>;

  constructor(file: string) {
    this.#child = spawn('sh', [
      '-ec',
      'exec 3>>"$0"; while read line; do echo $line >&3; echo done; done',
      file,
    ]);
    this.#ended = once(this.#child, 'exit');
  }

  async append(line: string): Promise<void> {
    this.#child.stdin.write(`${line}\n`);
    assert.equal(String(await Promise.race([once(this.#child.stdout, 'data'), this.#ended])), 'done\n');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.stdin.end();
    await this.#ended;
  }
}
