import assert from 'node:assert/strict';
import fs from 'node:fs';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { holdConnection } from '../../mount/keeper/holder.ts';
import { memoryFolder } from '../../mount/keeper/kept-mount.ts';
import { findMount } from '../../mount/mount-point.ts';
import { readRun } from '../../src/admin/discovery/run-state.ts';
import { readProc } from '../../src/io/os/if-readable.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { exitOf, install, keptMounts } from '../support/processes/kept-mounts.ts';
import { killWorker } from '../support/processes/kill-worker.ts';
import { keptAt, killMount, servingWorker } from '../support/processes/mount-processes.ts';
import { fails, succeeds } from '../support/processes/run-ringfs.ts';
import { RINGFS_SCRIPT, sh, shAsync, TestCluster, until } from '../support/processes/test-cluster.ts';

/** Lets a program pass its checks, and end when it is told to take over. */
const FAILS_LATE = `{ const emit = process.emit;
  process.emit = (...all) => (all[1]?.type === 'go' ? process.exit(7) : emit.apply(process, all)); }`;

describe('the keeper of a mount', () => {
  let cluster: TestCluster;
  before(async () => {
    cluster = await TestCluster.startSingle();
  });
  after(() => cluster.remove());

  const { foreground, mount, underWriter } = keptMounts(() => cluster);

  it('counts restarts and upgrades, changes options, and refuses fixed ones by name', async (t) => {
    const address = `127.0.0.1:${await freePorts(1)}`;
    const [at, keeper] = await mount(t, `metrics_listen=${address}`);
    await underWriter(at, async () => {
      await killWorker(at);
      await fails(
        /locks, allow_other cannot change/,
        'mount',
        '--replace',
        at,
        '-o',
        'locks=local,noallow_other',
      );
      await fails(
        /was not replaced: its key file .* is missing/,
        'mount',
        '--replace',
        at,
        '-o',
        'key=missing',
      );
      assert.match(await succeeds('mount', '--replace', at, '-o', `log=${at}.new`), /^replaced: /);
    });
    assert.match(fs.readFileSync(`${at}.new`, 'utf8'), /the program is replaced/);
    const metrics = await (await fetch(`http://${address}/metrics`)).text();
    for (const name of ['restarts_total', 'upgrades_total', 'has_keeper']) {
      assert.match(metrics, new RegExp(`^ringfs_mount_${name} 1$`, 'm'));
    }
    assert.match(
      await succeeds('doctor', '--data', cluster.data),
      new RegExp(`${at} runs RingFS \\S+, with 1 restart`),
    );
    assert.match(await succeeds('sessions', '--data', cluster.data), /has had 1 restart/);
    const { folder } = await keptAt(at);
    assert.equal(fs.statSync(folder).mode & 0o77, 0);
    await killWorker(at);
    keeper.kill('SIGTERM');
    assert.deepEqual(
      [await exitOf(keeper), await findMount(at), fs.existsSync(folder)],
      [0, undefined, false],
    );
  });

  it('stays with the old program if the new one has overwritten it, and fails', async (t) => {
    const { ringfs, overwrite } = install();
    const [at] = await mount(t, 'rw', ringfs);
    await underWriter(at, async () => {
      overwrite('if (process.send) process.exit(6)');
      await assert.rejects(shAsync(`${ringfs} mount --replace --all`), /ended with status 6/);
      overwrite(FAILS_LATE);
      await assert.rejects(shAsync(`${ringfs} mount --replace ${at}`), /ended with status 7/);
      await assert.rejects(shAsync(`${ringfs} mount --replace -f ${at}`), /ended with status 7/);
      overwrite('');
      assert.match(await shAsync(`${ringfs} mount --replace --all`), new RegExp(`^replaced: ${at} `, 'm'));
    });
  });

  it('hands the mount to a new keeper, also through a passive holder', async (t) => {
    const [at, first] = await mount(t);
    await underWriter(at, async () => {
      const second = await foreground(RINGFS_SCRIPT, at, '--replace');
      assert.equal(await exitOf(first), 0);
      const holder = await holdConnection((await keptAt(at)).folder);
      await Promise.all([exitOf(second), killMount(at)]);
      // A new mount must spare the session and the intent log.
      await mount(t);
      await succeeds('mount', '--replace', at);
      holder?.release();
    });
  });

  it('is replaced by ringfs up after its own death', () =>
    underWriter(cluster.mount, async () => {
      process.kill((await keptAt(cluster.mount)).state.keeper.pid, 'SIGKILL');
      await until(
        'a new keeper has the mount',
        async () => (await keptAt(cluster.mount)).state.upgrades === 1,
      );
    }));

  for (const command of [`${RINGFS_SCRIPT} umount`, 'umount -ic']) {
    it(`has the data stored after ${path.basename(command)} during a takeover`, async (t) => {
      const [at, keeper] = await mount(t, 'fuseblk=off,async');
      const [name, worker] = [path.basename(at), await servingWorker(at)];
      await shAsync(`mkdir ${at}/${name}; for i in $(seq 50); do echo $i >${at}/${name}/$i; done
        kill -9 ${worker}; ${command} ${at}`);
      assert.equal(await exitOf(keeper), 0);
      assert.equal(sh(`cat ${cluster.path(name)}/* | wc -l`), '50\n');
    });
  }

  it('ends by force while a successor has no servers, and the next mount stores the closed files', async (t) => {
    const [at, keeper] = await mount(t, 'async');
    const server = readRun(cluster.data)!.servers[0]!.pid;
    t.after(() => process.kill(server, 'SIGCONT'));
    sh(
      `mkdir forced; cd forced; for i in $(seq 50); do echo >$i; done; kill -STOP ${server}; echo last >f`,
      at,
    );
    await killWorker(at);
    await fails(/closed files are kept in/, 'umount', '--force', at);
    assert.deepEqual([await exitOf(keeper), await findMount(at)], [1, undefined]);
    process.kill(server, 'SIGCONT');
    await foreground(RINGFS_SCRIPT, at);
    assert.equal(fs.readFileSync(cluster.path('forced/f'), 'utf8'), 'last\n');
  });

  it('ends by force while a successor hangs', async (t) => {
    const [at, keeper] = await mount(t);
    const { folder, state } = await keptAt(at);
    // The successor waits for a reader of its log.
    sh(`rm ${at}.log; mkfifo ${at}.log; kill -9 ${state.worker.pid}`);
    await until('the successor hangs', async () =>
      /partner|fifo|pipe/.test(readProc(`${(await keptAt(at)).state.worker.pid}/wchan`)),
    );
    fs.rmSync(`${at}.log`);
    await fails(/already a mount point/, 'mount', cluster.addresses.join(), at);
    await fails(/no worker had taken over/, 'umount', '--force', at);
    assert.deepEqual(
      [await exitOf(keeper), await findMount(at), fs.existsSync(folder)],
      [1, undefined, false],
    );
  });

  it('leaves the intent log to the next mount if it dies with its worker', async (t) => {
    const [at, keeper] = await mount(t);
    const { folder, state } = await keptAt(at);
    sh(
      `mkdir both; for i in $(seq 50); do echo >both/$i; done; kill -9 ${keeper.pid} ${state.worker.pid}`,
      at,
    );
    await foreground(RINGFS_SCRIPT, at);
    assert.deepEqual([sh('cat both/* | wc -l', cluster.mount), fs.existsSync(folder)], ['50\n', false]);
  });

  it('aborts the mount if the intent log is damaged, and says why', async (t) => {
    const [at, keeper] = await mount(t);
    const { folder, state } = await keptAt(at);
    // With another holder, the end of the keeper alone would leave programs waiting.
    const holder = await holdConnection(folder);
    t.after(() => holder?.release());
    sh(`kill -STOP ${state.worker.pid}; shred -n 1 *; kill -9 ${state.worker.pid}`, memoryFolder(folder));
    assert.equal(await exitOf(keeper), 1);
    assert.ok(holder?.hasEnded());
    assert.throws(() => fs.writeFileSync(`${at}/local`, ''), { code: 'ENOTCONN' });
    assert.match(
      fs.readFileSync(`${at}.log`, 'utf8'),
      /3 workers have failed.*intent log.*the mount is given up/,
    );
  });

  it('warns of a deleted intent log, and so does the next mount', async (t) => {
    const [at] = await mount(t);
    sh('rm *', memoryFolder((await keptAt(at)).folder));
    assert.match(await succeeds('doctor', '--data', cluster.data), /survives no crash: .*intent log/);
    await killMount(at);
    const again = `${RINGFS_SCRIPT} mount ${cluster.addresses.join()} ${at} -o log=${at}.log`;
    assert.match(await shAsync(again), new RegExp(`${at} has lost its intent log`));
  });

  it('is left out with nointentlog, and with a full /run', async (t) => {
    const [at, only] = await mount(t, 'nointentlog');
    await fails(/has no keeper, .* nointentlog/, 'mount', '--replace', at);
    only.kill('SIGKILL');
    const script = `mount -t tmpfs -o size=16k run $RINGFS_RUN_DIR; trap 'umount -l $RINGFS_RUN_DIR' EXIT
      ${RINGFS_SCRIPT} mount ${cluster.addresses.join()} ${at} -o log=${at}.log; echo >${at}/full; ${RINGFS_SCRIPT} umount ${at}`;
    const output = await shAsync(`export RINGFS_RUN_DIR=$(mktemp -d); ${script}`);
    assert.match(output, /survives no crash or upgrade: the intent log cannot be made/);
  });
});
