/** What a keeper outlasts, and what `--replace` and `doctor` find before a worker ends. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it, type TestContext } from 'node:test';
import { memoryFolder } from '../../mount/keeper/kept-mount.ts';
import { WORKER_PACKAGES } from '../../mount/keeper/kept-program.ts';
import { PROGRESS, WORKER_VARIABLE } from '../../mount/keeper/messages.ts';
import { readProc } from '../../src/io/os/if-readable.ts';
import { packageFiles } from '../../src/io/os/installed-packages.ts';
import { ownKeyFile } from '../../src/io/os/own-clusters.ts';
import { freePorts } from '../support/processes/free-ports.ts';
import { CLONE, exitOf, install, keptMounts } from '../support/processes/kept-mounts.ts';
import { killWorker } from '../support/processes/kill-worker.ts';
import { keptAt, servingWorker, withWorkers } from '../support/processes/mount-processes.ts';
import { fails, runRingfs, succeeds } from '../support/processes/run-ringfs.ts';
import {
  isAlive,
  RINGFS_SCRIPT,
  sh,
  shAsync,
  TestCluster,
  until,
} from '../support/processes/test-cluster.ts';

let cluster: TestCluster;
before(async () => {
  cluster = await TestCluster.startSingle();
});
after(() => cluster.remove());
const { mount, underWriter } = keptMounts(() => cluster);

const scratch = (): string => fs.mkdtempSync(path.join(tmpdir(), 's'));
const serves = (at: string): Promise<number> => until('a worker serves', () => servingWorker(at));
const survivesKill = (at: string): Promise<void> =>
  underWriter(at, () => killWorker(at).then(() => serves(at)));

/** The line of `doctor` about this mount. */
async function doctor(at: string): Promise<string> {
  const { stdout } = await runRingfs('doctor', '--data', cluster.data);
  return stdout.split('\n').find((line) => line.includes(`mount on ${at} `)) ?? stdout;
}

function copyOfKey(folder = scratch()): string {
  fs.copyFileSync(ownKeyFile(cluster.data), `${folder}/key`);
  return `${folder}/key`;
}

/** Mounts in the background, from a shell that runs `prefix` first. `$M` is the mount point. */
async function mountFromShell(t: TestContext, prefix: string, more = '', ringfs = RINGFS_SCRIPT) {
  const at = scratch();
  t.after(() => sh(`umount -icfl ${at} || true`));
  const command = `${ringfs} mount ${cluster.addresses.join()} $M -o nosharecache,log=$M.log ${more}`;
  return { at, ready: await shAsync(`export M=${at}; bash -ec '${prefix} ${command}'`) };
}

/** Waits until more workers have failed than a damaged intent log is allowed. */
async function untilManyHaveFailed(at: string): Promise<void> {
  const restarts = async (): Promise<number> => (await keptAt(at)).state.restarts;
  const before = await restarts();
  await until('four workers have failed', async () => (await restarts()) > before + 3);
}

describe('a keeper outlasts', () => {
  it('an empty key file, and `doctor` and the metric tell of it', async (t) => {
    const [key, address] = [copyOfKey(), `127.0.0.1:${await freePorts(1)}`];
    const [at] = await mount(t, `key=${key},metrics_listen=${address}`);
    await underWriter(at, async () => {
      fs.truncateSync(key);
      assert.match(await doctor(at), /survives no crash: its key file cannot be used: it is empty/);
      assert.match(await (await fetch(`http://${address}/metrics`)).text(), /^ringfs_mount_has_keeper 0$/m);
      await killWorker(at);
      await untilManyHaveFailed(at);
      assert.match(await doctor(at), /has no worker, so calls wait: .*no usable key/);
      copyOfKey(path.dirname(key));
      await serves(at);
    });
    assert.doesNotMatch(await doctor(at), /survives no crash/);
  });

  it('a key from a pipe, until --replace brings a file', async (t) => {
    const { at, ready } = await mountFromShell(t, '', `--key <(cat ${copyOfKey()})`);
    assert.match(ready, /survives no crash or upgrade: its key file \S+ can be read only once/);
    await underWriter(at, async () => {
      await killWorker(at);
      await succeeds('mount', '--replace', at, '--key', copyOfKey());
    });
    await survivesKill(at);
  });

  it('a limit of processes, also one that lets Node.js start without its threads', async (t) => {
    const root = fs.existsSync('/sys/fs/cgroup/cgroup.controllers')
      ? '/sys/fs/cgroup'
      : '/sys/fs/cgroup/pids';
    const group = `${root}/ringfs-test-${process.pid}`;
    fs.mkdirSync(group);
    const { at } = await mountFromShell(t, `echo $$ >${group}/cgroup.procs;`);
    t.after(async () => {
      await until('the group is empty', () => fs.readFileSync(`${group}/cgroup.procs`, 'utf8') === '');
      fs.rmdirSync(group);
    });
    const threads = fs.readdirSync(`/proc/${(await keptAt(at)).state.keeper.pid}/task`).length;
    // With 3 more, Node.js hangs. With 12 more, libuv aborts.
    for (const more of [0, 3, 12]) {
      const { restarts } = (await keptAt(at)).state;
      fs.writeFileSync(`${group}/pids.max`, String(threads + more));
      if (more === 0) assert.match(await doctor(at), /survives no crash: .*pids.max is used up/);
      await killWorker(at);
      if (more !== 3) await untilManyHaveFailed(at);
      await until(
        'a successor has failed',
        async () => (await keptAt(at)).state.restarts > restarts + 1,
        120_000,
      );
      fs.writeFileSync(`${group}/pids.max`, 'max');
      await until('a worker serves', () => servingWorker(at), 120_000);
    }
    await survivesKill(at);
  });

  it('cleaners of /tmp, which skip a directory with a flock, and files that are young', async (t) => {
    const [at] = await mount(t);
    const { folder } = await keptAt(at);
    sh(`find ${folder} -exec touch -h -d '30 days ago' {} +`);
    await survivesKill(at);
    assert.equal(sh(`flock -n ${folder}/../.. echo unlocked || true; find ${folder} -mtime +1`), '');
  });

  it('the deletion of its installation, and --replace --all names the mount as that of another one', async (t) => {
    const { ringfs } = install();
    const root = path.dirname(ringfs);
    fs.rmSync(`${root}/node_modules`);
    for (const file of packageFiles(`${CLONE}/ringfs`, WORKER_PACKAGES)) {
      fs.cpSync(file.path, `${root}/${file.name}`);
    }
    const [at] = await mount(t, 'rw', ringfs);
    const output = await shAsync(`${install().ringfs} mount --replace --all`);
    assert.match(output, new RegExp(`${at} is skipped: it runs another installation.*--replace ${at}$`, 'm'));
    fs.rmSync(root, { recursive: true });
    assert.match(await doctor(at), /\bok\b/);
    await survivesKill(at);
    await survivesKill(at);
  });
});

describe('a mount does not wait for itself', () => {
  it('if its home, TMPDIR, libraries and working directory lie in it', async (t) => {
    const { ringfs, overwrite } = install();
    const variables = 'HOME=$M.link TMPDIR=$M/tmp LD_LIBRARY_PATH=$M.link/lib NODE_PATH=$M PATH=$M/bin:$PATH';
    fs.mkdirSync(cluster.path('tmp'));
    const { at } = await mountFromShell(t, `ln -s $M $M.link; cd $M; export ${variables};`, '', ringfs);
    overwrite('process.exit(6)');
    await survivesKill(at);
    await succeeds('umount', at);
  });

  it('if a new keeper is started in it', async (t) => {
    const [at, keeper] = await mount(t);
    keeper.kill('SIGKILL');
    await until('the keeper is dead', () => !isAlive(keeper.pid!));
    await assert.rejects(shAsync(`${RINGFS_SCRIPT} mount --replace -f ${at} 2>${at}/errors`));
    assert.match(fs.readFileSync(`${at}/errors`, 'utf8'), /lies in the mount/);
    await shAsync(`cd ${at}; HOME=${at} LD_LIBRARY_PATH=${at} ${RINGFS_SCRIPT} mount --replace ${at}`);
    await survivesKill(at);
    await succeeds('umount', at);
  });

  it('for a key, a log or a cache behind a link', async (t) => {
    const [link, logs] = [`${scratch()}/link`, scratch()];
    fs.symlinkSync(logs, `${logs}.link`);
    const [at] = await mount(t, `log=${logs}.link/log`);
    fs.symlinkSync(at, link);
    copyOfKey(at);
    for (const name of ['key', 'log', 'cache-dir']) {
      await fails(/link\S+ lies in the mount/, 'mount', '--replace', at, '-o', `${name}=${link}/${name}`);
    }
    sh(`ln -sfn ${at} ${logs}.link`);
    await survivesKill(at);
  });
});

describe('--replace and doctor', () => {
  it('find each missing file of the folder, and the old worker goes on', async (t) => {
    const [at, keeper] = await mount(t);
    const { folder, state } = await keptAt(at);
    const refused = async (damage: string, repair: string, message: RegExp): Promise<void> => {
      sh(damage, folder);
      assert.match((await doctor(at)).split('survives no crash')[1] ?? '', message, damage);
      await fails(message, 'mount', '--replace', at);
      sh(repair, folder);
    };
    const moved = (name: string, message: RegExp): Promise<void> =>
      refused(`mv ${name} aside`, `mv aside ${name}`, message);
    await underWriter(at, async () => {
      await moved('cluster.json', /files in \S+ were deleted/);
      for (const name of fs.readdirSync(folder).filter((each) => each.startsWith('fd-'))) {
        await moved(name, /sockets in \S+ were deleted/);
      }
      for (const name of ['intents', 'intents-1', 'inbox-0']) {
        await moved(`memory/${name}.mem`, /the intent log has lost/);
      }
      assert.match(await doctor(at), /\bok\b/);
      const file = `${memoryFolder(folder)}/inodes.mem`;
      await refused(
        `cp ${file} aside; mv aside ${file}`,
        'true',
        /the intent log has lost its file \S+inodes.mem/,
      );
    });
    assert.equal(await servingWorker(at), state.worker.pid);
    await succeeds('umount', at);
    assert.equal(await exitOf(keeper), 0);
  });

  it("find another cluster's key", async (t) => {
    const key = copyOfKey();
    const [at] = await mount(t, `key=${key},timeout=2`);
    fs.writeFileSync(key, await succeeds('key', 'new'));
    assert.match(await doctor(at), /survives no crash: its key file has changed, and is not accepted/);
    await fails(/was not replaced/, 'mount', '--replace', at);
    copyOfKey(path.dirname(key));
    await until('the key is accepted', async () => /\bok\b/.test(await doctor(at)));
  });

  it('name a worker that hangs, and replace it', async (t) => {
    const [at] = await mount(t);
    const writer = spawn('sh', [
      '-ec',
      `exec 3>${at}/hung; echo before >&3; echo; read line; echo after >&3`,
    ]);
    await once(writer.stdout, 'data');
    const worker = await serves(at);
    process.kill(worker, 'SIGSTOP');
    assert.match(await doctor(at), new RegExp(`does not answer.*kill -KILL ${worker}`));
    await succeeds('mount', '--replace', at);
    writer.stdin.end('\n');
    assert.equal(await exitOf(writer), 0);
    assert.equal(fs.readFileSync(cluster.path('hung'), 'utf8'), 'before\nafter\n');
  });

  it('refuse a cache and a log that cannot be used', async (t) => {
    const [at, keeper] = await mount(t);
    await fails(/cache-dir cannot be used: ENOENT/, 'mount', '--replace', at, '-o', 'cache-dir=/proc/x');
    await fails(/cache-dir cannot be used: ENOTDIR/, 'mount', '--replace', at, '-o', `cache-dir=${at}.log/c`);
    keeper.kill('SIGKILL');
    await until('the keeper is dead', () => !isAlive(keeper.pid!));
    await fails(
      /^ringfs: cannot open the log .*\n {2}check its owner/,
      'mount',
      '--replace',
      at,
      '-o',
      `log=${at}.log/l`,
    );
  });
});

describe('--replace', () => {
  it('leaves no candidate behind if it is ended, or if that falls silent', async (t) => {
    const [at, keeper] = await mount(t);
    const { ringfs, overwrite } = install();
    overwrite('if (process.send) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)');
    const command = spawn(ringfs, ['mount', '--replace', at], { stdio: 'ignore' });
    await until('a candidate runs', () => withWorkers(keeper.pid!).length === 3);
    command.kill('SIGKILL');
    await until('the candidate is gone', () => withWorkers(keeper.pid!).length === 2, 20_000);
    await assert.rejects(shAsync(`${ringfs} mount --replace ${at}`), /no progress for 30 s/);
    await succeeds('mount', '--replace', at);
  });

  it('tells the keeper of progress, but not of a wait', async (t) => {
    const script = `import { KeeperLink } from '${new URL('../../src/daemon/mount/keeper-link.js', import.meta.url).href}';
      const steps = [undefined, 0, 0, 1];
      await new Promise((done) => KeeperLink.open().reportProgress(new Promise(() => {}), () => steps.length > 0 ? steps.shift() : done()));
      process.send({ type: 'ending' }, () => process.exit());`;
    const env = { ...process.env, [WORKER_VARIABLE]: '{}' };
    const worker = spawn(process.execPath, ['--input-type=module', '-e', script], {
      env,
      stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
    });
    t.after(() => worker.kill('SIGKILL'));
    const messages: unknown[] = [];
    worker.on('message', (message) => messages.push(message));
    await once(worker, 'close');
    assert.deepEqual(messages, [PROGRESS, PROGRESS, { type: 'ending' }]);
  });

  it('applies RINGFS_DISABLE, until a later one changes it', async (t) => {
    const [at] = await mount(t);
    const warnings = (): number =>
      fs.readFileSync(`${at}.log`, 'utf8').split('turned optimizations off').length;
    const disablesAll = async (work: () => Promise<unknown>): Promise<boolean[]> => {
      const before = warnings();
      await work();
      return [warnings() > before, !readProc(`${await serves(at)}/cmdline`).includes('--no-flush-bytecode')];
    };
    const replace = (prefix: string) => () => shAsync(`${prefix} ${RINGFS_SCRIPT} mount --replace ${at}`);
    for (const work of [replace('RINGFS_DISABLE=all'), () => survivesKill(at), replace('')]) {
      assert.deepEqual(await disablesAll(work), [true, true]);
    }
    assert.deepEqual(await disablesAll(replace('RINGFS_DISABLE=')), [false, false]);
  });
});
