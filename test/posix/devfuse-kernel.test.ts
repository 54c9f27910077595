/**
 * The interaction of the kernel with the devfuse front end beyond POSIX: caches, interrupts,
 * references, unmounting.
 */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { mkdir, mkdtemp, open, readdir, readFile, rmdir, stat, unlink, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, describe, it } from 'node:test';
import { checkMountable } from '../../mount/guard/mount-on.ts';
import { checkMountPoint, findMount, MountError, umountPath, unmountDead } from '../../mount/mount-point.ts';
import { hasDied, processState } from '../../src/io/os/process-state.ts';
import { type MountedProcess, mountMemoryFs, reasonNotToMount } from '../support/mount/mounted-memory-fs.ts';
import { execute, NOBODY } from './posix-case.ts';

const skip = reasonNotToMount() ?? false;

function hasCode(code: string): (error: unknown) => boolean {
  return (error) => {
    assert.ok(error instanceof MountError, String(error));
    assert.equal(error.code, code, error.message);
    return true;
  };
}

/**
 * Polls until `what` returns true. The awaited change happens in another process or in the kernel,
 * without an event here.
 */
async function until(what: () => Promise<boolean>): Promise<void> {
  while (!(await what())) await new Promise((resolve) => setImmediate(resolve));
}

describe('devfuse and the kernel', { skip }, () => {
  let mounted: MountedProcess;
  before(async () => {
    mounted = await mountMemoryFs('devfuse');
  });
  after(() => mounted.close());

  it('lets an ordinary user in at once, although the root changes while it is mounted', async () => {
    const { stderr } = await execute('cat', [join(mounted.directory, 'missing')], NOBODY);
    assert.match(stderr, /No such file/);
  });

  it('keeps what is mounted on a name whose lookup times out', async () => {
    const path = join(mounted.directory, 'covered');
    await writeFile(path, 'below');
    await execute('mount', ['--bind', '/dev/null', path]);
    try {
      await mounted.ask({ command: 'outage', lasts: true });
      assert.match((await execute('stat', [path])).stderr, /Interrupted|Cannot allocate/);
      await assert.rejects(stat(`${path}-not`), { code: 'ETIMEDOUT' });
      await mounted.ask({ command: 'outage', lasts: false });
      assert.equal(await readFile(path, 'utf8'), '');
    } finally {
      await execute('umount', [path]);
    }
    await unlink(path);
  });

  it('drops cached pages and attributes of a file that another client changed', async () => {
    const path = join(mounted.directory, 'shared');
    await writeFile(path, 'what was there before');
    const reader = await open(path, 'r');
    const buffer = Buffer.alloc(100);
    assert.equal((await reader.read(buffer, 0, 100, 0)).bytesRead, 21);
    await mounted.ask({ command: 'overwrite', name: 'shared', content: 'new, and of another length!' });
    await until(async () => (await reader.read(buffer, 0, 100, 0)).bytesRead === 27);
    assert.equal(buffer.subarray(0, 27).toString(), 'new, and of another length!');
    assert.equal((await reader.stat()).size, 27);
    await reader.close();
  });

  it('drops cached attributes that another client changed, also after a lost lease', async () => {
    const path = join(mounted.directory, 'modes');
    await writeFile(path, '');
    const file = await open(path, 'r');
    assert.equal((await file.stat()).mode & 0o777, 0o644);
    await mounted.ask({ command: 'chmod', name: 'modes', mode: 0o600, resets: false });
    await until(async () => ((await file.stat()).mode & 0o777) === 0o600);
    await mounted.ask({ command: 'chmod', name: 'modes', mode: 0o640, resets: true });
    await until(async () => ((await file.stat()).mode & 0o777) === 0o640);
    await file.close();
  });

  it('interrupts a request whose caller is killed', async () => {
    const child = spawn('stat', [join(mounted.directory, 'stalled')], { stdio: 'ignore' });
    const gone = new Promise<NodeJS.Signals | null>((resolve) => {
      child.once('close', (_code, signal) => resolve(signal));
    });
    assert.equal(await mounted.nextLine(), 'stalled');
    child.kill('SIGKILL');
    assert.equal(await gone, 'SIGKILL');
    assert.ok((await stat(mounted.directory)).isDirectory());
  });

  it('forgets inodes that the kernel no longer references', async () => {
    const dir = join(mounted.directory, 'many');
    await mkdir(dir);
    for (let i = 0; i < 300; i++) await writeFile(join(dir, `f${i}`), '');
    await execute('ls', ['-l', dir]);
    for (const name of await readdir(dir)) await unlink(join(dir, name));
    await rmdir(dir);
    await unlink(join(mounted.directory, 'modes'));
    await unlink(join(mounted.directory, 'shared'));
    await until(async () => {
      const counts = JSON.parse(await mounted.ask({ command: 'counts' })) as Record<string, number>;
      return counts['inodes'] === 1 && counts['handles'] === 0;
    });
  });

  it('sets the read-ahead to 512 KiB', async () => {
    const { device } = (await findMount(mounted.directory))!;
    assert.equal((await readFile(`/sys/class/bdi/${device}/read_ahead_kb`, 'utf8')).trim(), '512');
  });

  it('logs no warning', () => {
    assert.equal(mounted.errors(), '');
  });
});

for (const kind of ['devfuse', 'fuse-native'] as const) {
  describe(`mounting and unmounting: ${kind}`, { skip }, () => {
    it('refuses a directory that is already a mount point', async () => {
      const mounted = await mountMemoryFs(kind);
      await assert.rejects(checkMountPoint(mounted.directory), hasCode('mounted'));
      await mounted.close();
    });

    it('refuses to unmount while a file is open, and unmounts afterwards', async () => {
      const mounted = await mountMemoryFs(kind);
      const file = await open(join(mounted.directory, 'f'), 'w');
      assert.equal(await mounted.ask({ command: 'stop', options: {} }), 'busy');
      await file.write('still works');
      await file.close();
      // The kernel sends the release after close(2) has returned. The mount is busy until then.
      await until(async () => (await mounted.ask({ command: 'stop', options: {} })) !== 'busy');
      assert.equal(await mounted.exited, 0);
      assert.equal(await findMount(mounted.directory), undefined);
      await rmdir(mounted.directory);
    });

    it('notices an unmount by another process', async () => {
      const mounted = await mountMemoryFs(kind);
      await umountPath(mounted.directory);
      assert.equal(await mounted.nextLine(), 'unmounted');
      assert.equal(await mounted.exited, 0);
      await rmdir(mounted.directory);
    });

    it('distinguishes a dead mount from a living one, and can unmount it', async () => {
      const mounted = await mountMemoryFs(kind);
      mounted.child.kill('SIGKILL');
      await mounted.exited;
      await assert.rejects(checkMountPoint(mounted.directory), hasCode('dead-mount'));
      await umountPath(mounted.directory);
      assert.equal(await checkMountPoint(mounted.directory), mounted.directory);
      await assert.rejects(umountPath(mounted.directory), hasCode('not-mounted'));
      await rmdir(mounted.directory);
    });

    it('recognises a dead mount while the kernel still has the attributes of its root', async () => {
      const mounted = await mountMemoryFs(kind);
      // The mount drops the first attributes of its root, with a notice from another thread.
      for (let i = 0; i < 20; i++) await stat(mounted.directory);
      mounted.child.kill('SIGKILL');
      await mounted.exited;
      const wasDead = await unmountDead(mounted.directory);
      if (!wasDead) await umountPath(mounted.directory);
      await rmdir(mounted.directory);
      assert.ok(wasDead);
    });

    it('unmounts by force while a file is open', async () => {
      const mounted = await mountMemoryFs(kind);
      const file = await open(join(mounted.directory, 'f'), 'w');
      mounted.child.stdin?.end();
      assert.equal(await mounted.exited, 0);
      await assert.rejects(file.write('x'));
      await file.close().catch(() => {}); // close(2) must report the lost data
      await rmdir(mounted.directory);
    });
  });
}

describe('a mount whose search paths lead into its own directory', { skip }, () => {
  for (const variable of ['PATH', 'LD_LIBRARY_PATH']) {
    it(`starts and ends: ${variable}`, { timeout: 15_000 }, async (t) => {
      const directory = await mkdtemp(join(tmpdir(), 'ringfs-search-'));
      // Only force ends a mount that waits for itself.
      t.after(() => umountPath(directory, { force: true }).catch(() => {}));
      const env = { [variable]: `${directory}/tools:${process.env[variable] ?? '/usr/lib'}` };
      const mounted = await mountMemoryFs('devfuse', { directory, env, fuseblk: 'auto' });
      await mounted.close();
    });
  }
});

describe('unmounting devfuse lazily', { skip }, () => {
  it('lets open files finish', async () => {
    const mounted = await mountMemoryFs('devfuse');
    const file = await open(join(mounted.directory, 'f'), 'w+');
    assert.equal(await mounted.ask({ command: 'stop', options: { lazy: true } }), 'done');
    assert.deepEqual(await readdir(mounted.directory), []);
    await file.write('written after');
    assert.equal((await file.stat()).size, 13);
    await file.close();
    assert.equal(await mounted.nextLine(), 'unmounted');
    assert.equal(await mounted.exited, 0);
    await rmdir(mounted.directory);
  });

  it('reports a mount as busy that another program has detached', { timeout: 15_000 }, async (t) => {
    const mounted = await mountMemoryFs('devfuse');
    const file = await open(join(mounted.directory, 'f'), 'w+');
    t.after(() => file.close());
    await umountPath(mounted.directory, { lazy: true });
    assert.equal(await mounted.ask({ command: 'stop', options: {} }), 'busy');
    await file.close();
    assert.equal(await mounted.nextLine(), 'unmounted');
    assert.equal(await mounted.exited, 0);
    await rmdir(mounted.directory);
  });

  it('unmounts by force even during an unanswered request', async () => {
    const mounted = await mountMemoryFs('devfuse');
    const waiting = execute('stat', [join(mounted.directory, 'stalled')]);
    assert.equal(await mounted.nextLine(), 'stalled');
    mounted.child.stdin?.end();
    assert.equal(await mounted.exited, 0);
    assert.notEqual((await waiting).code, 0);
    await rmdir(mounted.directory);
  });
});

describe('a devfuse mount whose process is killed during a notice to the kernel', { skip }, () => {
  const ends: Record<string, (directory: string) => Promise<void>> = {
    'is unmounted': umountPath,
    async 'stays as a dead one for the next mount'(directory) {
      assert.equal(await checkMountable(directory), true);
      await assert.rejects(writeFile(join(directory, 'new'), ''), { code: 'ENOTCONN' });
      await umountPath(directory, { lazy: true });
    },
  };
  for (const [name, end] of Object.entries(ends)) it(`${name}, and the process can end`, () => killAnd(end));

  async function killAnd(end: (directory: string) => Promise<void>): Promise<void> {
    const mounted = await mountMemoryFs('devfuse');
    const path = join(mounted.directory, 'f');
    await writeFile(path, Buffer.alloc(12_345));
    const waiting = execute('cat', [path]);
    assert.equal(await mounted.nextLine(), 'reading');
    // The notice waits for pages that are being read. Only an answer to that read would wake it.
    assert.equal(await mounted.ask({ command: 'invalidate', name: 'f' }), 'done');
    const pid = mounted.child.pid ?? assert.fail();
    const inKernel = async (): Promise<boolean> => {
      const tasks = await readdir(`/proc/${pid}/task`);
      const wchans = tasks.map((task) => readFile(`/proc/${pid}/task/${task}/stat`, 'latin1'));
      return (await Promise.all(wchans)).some((line) => / D /.test(line));
    };
    await until(inKernel);
    mounted.child.kill('SIGKILL');
    // Where the kernel's wait is killable, as in Linux 7.3, the process ends at once.
    await until(async () => {
      const state = processState(pid);
      return state === undefined || hasDied(state);
    });
    await end(mounted.directory);
    assert.equal(await mounted.exited, null);
    assert.notEqual((await waiting).code, 0);
    assert.equal(await checkMountPoint(mounted.directory), mounted.directory);
    await rmdir(mounted.directory);
  }
});

describe('a devfuse mount whose notice waits for a page that is being read', { skip }, () => {
  it('shows the new attributes of another file to an open that needs no lookup', async (t) => {
    const mounted = await mountMemoryFs('devfuse');
    const [slow, other] = [join(mounted.directory, 'slow'), join(mounted.directory, 'other')];
    await writeFile(slow, Buffer.alloc(12_345));
    await writeFile(other, 'old');
    const file = await open(other, 'r');
    await file.stat();
    const waiting = execute('cat', [slow]);
    t.after(async () => {
      await file.close();
      mounted.child.kill('SIGKILL');
      await umountPath(mounted.directory, { force: true });
      await Promise.allSettled([mounted.exited, waiting]);
      await rmdir(mounted.directory);
    });
    assert.equal(await mounted.nextLine(), 'reading');
    await mounted.ask({ command: 'invalidate', name: 'slow' });
    await mounted.ask({ command: 'overwrite', name: 'other', content: 'new and longer' });
    // An NFS server opens by a file handle, which needs no lookup either.
    const link = `/proc/self/fd/${file.fd}`;
    assert.equal(await readFile(link, 'utf8'), 'new and longer');
    await file.stat();
    await mounted.ask({ command: 'chmod', name: 'other', mode: 0o600, resets: false });
    assert.equal((await stat(link)).mode & 0o777, 0o600);
  });
});
