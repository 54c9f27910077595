import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { after, before, describe, it } from 'node:test';
import { isatty } from 'node:tty';
import { killWorker } from '../support/processes/kill-worker.ts';
import { succeeds } from '../support/processes/run-ringfs.ts';
import { isAlive, RINGFS_SCRIPT, sh, TestCluster, until } from '../support/processes/test-cluster.ts';

const O_PATH = 0o10000000;
/** Several buffers of readdir(3). */
const NAMES = Array.from({ length: 300 }, (_, at) => String(at).padStart(200, '0'));

/** Gets one directory on two mounts. It yields for a snapshot, and for kills of the first. */
type Case = (here: string, there: string) => AsyncGenerator<'snapshot' | 'kill', void>;

function readAt(fd: number): string {
  const buffer = Buffer.alloc(3);
  return buffer.toString('utf8', 0, fs.readSync(fd, buffer, 0, buffer.length, 0));
}

const waitsForMount = ({ pid }: ChildProcess): boolean =>
  /request_wait_answer|fuse_/.test(fs.readFileSync(`/proc/${pid}/wchan`, 'utf8'));

const CASES: Readonly<Record<string, Case>> = {
  async *'a listing has each name once, while its program removes them'(here) {
    for (const name of NAMES) fs.symlinkSync('x', `${here}/${name}`);
    yield 'snapshot';
    const listings = [here, `${here}/.snapshots/s`].map((each) => fs.opendirSync(each));
    for (const [at, name] of NAMES.entries()) {
      for (const listing of listings) assert.equal(listing.readSync()?.name, name);
      fs.unlinkSync(`${here}/${name}`);
      if (at === 10 || at === 160) yield 'kill';
    }
    for (const listing of listings) {
      assert.equal(listing.readSync(), null);
      listing.closeSync();
    }
  },

  async *'open and closed files show the changes of another mount'(here, there) {
    for (const name of ['open', 'closed']) fs.writeFileSync(`${there}/${name}`, 'old');
    yield 'snapshot';
    const fd = fs.openSync(`${here}/open`, 'r');
    assert.deepEqual([readAt(fd), fs.readFileSync(`${here}/closed`, 'utf8')], ['old', 'old']);
    yield 'kill';
    for (const text of ['new', 'end']) {
      for (const name of ['open', 'closed']) fs.writeFileSync(`${there}/${name}`, text, { flag: 'r+' });
      assert.equal(fs.readFileSync(`${here}/closed`, 'utf8'), text);
      await until('the old page is dropped', () => readAt(fd) === text);
    }
    fs.closeSync(fd);
  },

  async *'a directory that is never looked up again shows its new mode'(here, there) {
    const fd = fs.openSync(here, O_PATH);
    yield 'snapshot';
    yield 'kill';
    await until('the old attributes have expired', () => {
      fs.utimesSync(there, 1, 1);
      return fs.fstatSync(fd).mtimeMs === 1000;
    });
    for (const mode of [0o700, 0o750, 0o711]) {
      for (let i = 0; i < 5; i++) fs.fstatSync(fd);
      fs.chmodSync(there, mode);
      assert.equal(fs.fstatSync(fd).mode & 0o777, mode);
    }
    fs.closeSync(fd);
  },

  async *'a file of a snapshot keeps its number and its descriptor'(here) {
    fs.writeFileSync(`${here}/f`, 'old');
    yield 'snapshot';
    fs.writeFileSync(`${here}/f`, 'new');
    const fd = fs.openSync(`${here}/.snapshots/s/f`, 'r');
    const { ino } = fs.fstatSync(fd);
    yield 'kill';
    yield 'kill';
    assert.deepEqual([readAt(fd), fs.statSync(`${here}/.snapshots/s/f`).ino], ['old', ino]);
    fs.closeSync(fd);
  },

  async *'a deleted file stays while an O_PATH descriptor holds it'(here, there) {
    yield 'snapshot';
    fs.writeFileSync(`${there}/f`, 'held');
    const fd = fs.openSync(`${here}/f`, O_PATH);
    yield 'kill';
    fs.closeSync(fs.openSync(`/proc/self/fd/${fd}`, 'r'));
    fs.unlinkSync(`${there}/f`);
    yield 'kill';
    assert.equal(fs.readFileSync(`/proc/self/fd/${fd}`, 'utf8'), 'held');
    fs.closeSync(fd);
  },

  async *'a reader sees the bytes of an inherited appender'(here) {
    yield 'snapshot';
    const [writer, reader] = [fs.openSync(`${here}/f`, 'a'), fs.openSync(`${here}/f`, 'r')];
    for (const text of ['a', 'ab', 'abc']) {
      if (text !== 'a') yield 'kill';
      fs.writeSync(writer, text.at(-1)!);
      assert.equal(readAt(reader), text);
    }
    for (const fd of [writer, reader]) fs.closeSync(fd);
  },

  async *'waiters for a lock get it, or end when they are killed'(here, there) {
    yield 'snapshot';
    const flock = (fd: number): ChildProcess => spawn('flock', ['0'], { stdio: [fd, 'ignore', 'inherit'] });
    const holder = fs.openSync(`${there}/lock`, 'w');
    await once(flock(holder), 'exit');
    const waiters = Array.from({ length: 6 }, () => spawn('flock', [`${here}/lock`, 'true']));
    const exits = waiters.map(async (waiter) => (await once(waiter, 'exit'))[0] as unknown);
    await until('all wait', () => waiters.every(waitsForMount));
    yield 'kill';
    waiters[0]!.kill('SIGKILL');
    await exits[0];
    yield 'kill';
    fs.closeSync(holder);
    assert.deepEqual(await Promise.all(exits), [null, 0, 0, 0, 0, 0]);
  },
};

describe('the state of the kernel, when the worker of a mount is killed', () => {
  let cluster: TestCluster;
  let mount: string;
  before(async () => {
    cluster = await TestCluster.startSingle();
    mount = fs.mkdtempSync(path.join(tmpdir(), 'm'));
    // The other tests of takeovers let the event loop read.
    const options = `nosharecache,timeout=300,log=${mount}.log`;
    sh(
      `RINGFS_DISABLE=fuse-polling ${RINGFS_SCRIPT} mount ${cluster.addresses.join()} ${mount} -o ${options}`,
    );
  });
  after(async () => {
    sh(`${RINGFS_SCRIPT} umount ${mount} || umount -icfl ${mount}`);
    await cluster.remove();
  });

  it('passes to the successors', async (t) => {
    // The cases share their kills, because each one takes about a second.
    const runs = Object.entries(CASES).map(([name, run], at) => {
      fs.mkdirSync(`${mount}/${at}`);
      return { name, steps: run(`${mount}/${at}`, cluster.path(String(at))) };
    });
    for (const step of ['snapshot', 'kill', 'kill'] as const) {
      for (const { steps } of runs) assert.equal((await steps.next()).value ?? step, step);
      if (step === 'kill') await killWorker(mount);
      else await succeeds('snapshot', 'create', '/', 's', '--data', cluster.data);
    }
    for (const { name, steps } of runs) await t.test(name, async () => assert.ok((await steps.next()).done));
  });

  it('includes an interrupt that the dead worker has read', async (t) => {
    const server = (await cluster.leader()).pid!;
    fs.mkdirSync(cluster.path('unseen'));
    const fd = fs.openSync(mount, 'r');
    const script = `import os, signal
signal.signal(signal.SIGUSR1, lambda *_: 0)
print(flush=True)
input()
os.stat('${mount}/unseen/name')`;
    const program = spawn('python3', ['-c', script], { stdio: ['pipe', 'pipe', 'inherit'] });
    await once(program.stdout, 'data');
    process.kill(server, 'SIGSTOP');
    t.after(() => {
      process.kill(server, 'SIGCONT');
      fs.closeSync(fd);
    });
    program.stdin.end('\n');
    await until('the program waits', () => waitsForMount(program));
    // The kernel reports only this first signal, which does not end the request.
    program.kill('SIGUSR1');
    await until('it is interrupted', () =>
      /^State:\s+D/m.test(fs.readFileSync(`/proc/${program.pid}/status`, 'utf8')),
    );
    // This request needs no server, and is read after the interrupt.
    isatty(fd);
    await killWorker(mount);
    program.kill('SIGKILL');
    await until('the program has ended', () => !isAlive(program.pid!));
  });
});
