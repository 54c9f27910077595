import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import {
  LOCK_CANCEL_WAIT_MS,
  LOCK_POLL_MS,
  LOCK_RELEASE_RETRY_MS,
} from '../../../../src/client/vfs/limits.ts';
import { FALLOC_ZERO_RANGE } from '../../../../src/client/vfs/ops/fallocate.ts';
import type { VfsOptions } from '../../../../src/client/vfs/options.ts';
import { lockRequestedBy } from '../../../../src/core/namespace/operations.ts';
import type { FileHandle, LockRequest } from '../../../../src/ports/file-system.ts';
import { turn } from '../../../support/meta/meta-server-fixture.ts';
import {
  bytes,
  Cluster,
  errnoOf,
  gate,
  type Mount,
  ROOT,
  SMALL,
  settle,
} from '../../../support/mount/vfs-fixture.ts';

const MAX = 2n ** 63n - 1n;
const request = (type: LockRequest['type'], more: Partial<LockRequest> = {}): LockRequest => ({
  owner: 0xffff_ffff_ffff_fff1n,
  flock: false,
  type,
  first: 0n,
  last: MAX,
  pid: 77,
  ...more,
});

interface Opened {
  readonly mount: Mount;
  readonly ino: Ino;
  readonly handle: FileHandle;
}

/** One file that is open on two mounts. */
async function twoMounts(
  options: Partial<VfsOptions> = {},
): Promise<{ cluster: Cluster; a: Opened; b: Opened }> {
  const cluster = new Cluster();
  const [one, two] = [cluster.mount(options), cluster.mount(options)];
  const made = await one.vfs.create(ROOT, 1 as Ino, bytes('f'), 0o644, O_RDWR);
  const ino = made.attr.ino as Ino;
  // The memory service opens a session with the first commit.
  await two.vfs.setattr(ROOT, ino, { mode: 0o600 });
  const opened = await two.vfs.open(ROOT, ino, O_RDWR);
  return {
    cluster,
    a: { mount: one, ino, handle: made.handle },
    b: { mount: two, ino, handle: opened.handle },
  };
}

const set = (on: Opened, lock: LockRequest, wait = false, signal?: AbortSignal): Promise<void> =>
  on.mount.vfs.setlk({ ...ROOT, signal }, on.ino, on.handle, lock, wait);
const write = (on: Opened, text: string): Promise<number> =>
  on.mount.vfs.write(ROOT, on.ino, on.handle, 0, bytes(text));
const read = async (on: Opened): Promise<string> =>
  Buffer.concat(await on.mount.vfs.read(ROOT, on.ino, on.handle, 0, 100)).toString();
const commits = (on: Opened): number => on.mount.meta.commits.length;

/** All ways to give up an exclusive lock. */
const RELEASES = {
  'an unlock': (on: Opened) => set(on, request('unlock')),
  'a change to a shared lock': (on: Opened) => set(on, request('read')),
  'a close': (on: Opened) => on.mount.vfs.flush(ROOT, on.ino, on.handle, request('write').owner),
  'the last close': (on: Opened) => on.mount.vfs.release(on.ino, on.handle),
};

describe('locks of a mount', () => {
  it('exclude another mount, and are reported to it without a pid', async () => {
    const { a, b } = await twoMounts();
    await set(a, request('write', { first: 5n, last: 9n }));
    await assert.rejects(set(b, request('read')), { code: 'EAGAIN' });
    assert.deepEqual(await b.mount.vfs.getlk(ROOT, b.ino, b.handle, request('read')), {
      type: 'write',
      first: 5n,
      last: 9n,
      pid: 0,
    });
    assert.equal((await a.mount.vfs.getlk(ROOT, a.ino, a.handle, request('read', { owner: 3n })))?.pid, 77);
    await set(a, request('unlock'));
    await set(b, request('write'));
  });

  for (const [how, release] of Object.entries(RELEASES)) {
    for (const remover of [undefined, 'a', 'b'] as const) {
      const file = remover === undefined ? 'a file with a name' : `a file that ${remover} has deleted`;
      it(`pass on together with the data written under them: ${how}, ${file}`, async () => {
        const mounts = await twoMounts();
        const { a, b } = mounts;
        const flock = how === 'the last close';
        if (remover !== undefined) await mounts[remover].mount.vfs.unlink(ROOT, 1 as Ino, bytes('f'));
        await a.mount.vfs.getattr(ROOT, a.ino);
        await set(a, request('write', { flock }));
        const wanted = how === 'a change to a shared lock' ? 'read' : 'write';
        const waiting = set(b, request(wanted, { flock }), true);
        await turn();
        await write(a, 'under the lock');
        await release(a);
        await waiting;
        assert.equal(await read(b), 'under the lock');
      });
    }
  }

  it('are released by close, and cost nothing without locks', async () => {
    const { a, b } = await twoMounts();
    const owner = request('write').owner;
    const before = commits(a);
    await a.mount.vfs.flush(ROOT, a.ino, a.handle, owner);
    assert.equal(commits(a), before, 'the close of an unlocked file needs no commit');
    await set(a, request('write'));
    await set(a, request('unlock'));
    assert.equal(commits(a), before + 2, 'each release needs one commit');
    await a.mount.vfs.flush(ROOT, a.ino, a.handle, owner);
    assert.equal(commits(a), before + 2, 'no lock is left to release');
    await set(a, request('write'));
    await a.mount.vfs.flush(ROOT, a.ino, a.handle, 1234n);
    await assert.rejects(set(b, request('write')), { code: 'EAGAIN' }, "another process's close");
    await a.mount.vfs.flush(ROOT, a.ino, a.handle, owner);
    await set(b, request('write'));
    await set(b, request('unlock'));
    await set(a, request('write', { flock: true }));
    await a.mount.vfs.release(a.ino, a.handle);
    await set(b, request('write', { flock: true }));
  });

  it('are free for the same mount after a close, even before the servers know', async () => {
    const { cluster, a } = await twoMounts();
    const { vfs } = a.mount;
    const second = { ...a, handle: (await vfs.open(ROOT, a.ino, O_RDWR)).handle };
    const asked = request('write', { owner: 5n });
    for (const flock of [false, true]) {
      const third = { ...a, handle: (await vfs.open(ROOT, a.ino, O_RDWR)).handle };
      await set(third, request('write', { flock }));
      const sent = gate();
      cluster.meta.hooks.beforeCommit = () => sent.wait();
      const closed = vfs.release(a.ino, third.handle);
      const told = vfs.getlk(ROOT, a.ino, second.handle, { ...asked, flock });
      const taken = set(second, { ...asked, flock });
      await turn();
      sent.open();
      assert.equal(await told, undefined);
      await taken;
      await closed;
    }
  });

  it('pass on with their data if the owner has opened the file again during a release', async () => {
    const { cluster, a, b } = await twoMounts();
    const { vfs } = a.mount;
    await set(a, request('write', { flock: true }));
    const slow = gate();
    cluster.meta.hooks.beforeCommit = slow.wait;
    const released = vfs.release(a.ino, a.handle);
    const again = { ...a, handle: (await vfs.open(ROOT, a.ino, O_RDWR)).handle };
    const locked = set(again, request('write', { flock: true }));
    slow.open();
    await Promise.all([released, locked]);
    await write(again, 'data');
    await set(again, request('unlock', { flock: true }));
    assert.equal(await read(b), 'data');
  });

  it('that are waited for are withdrawn after a signal', async () => {
    const { a, b } = await twoMounts();
    await set(a, request('write'));
    const signal = new AbortController();
    const waiting = set(b, request('write'), true, signal.signal);
    await turn();
    signal.abort();
    await assert.rejects(waiting, { code: 'EINTR' });
    await set(a, request('unlock'));
    await set(a, request('write'));
  });

  for (const [isTaken, code] of [
    [true, 'EINTR'],
    [false, undefined],
  ] as const) {
    it(`whose request is delayed at a signal end with ${code ?? 'the lock'}, as the servers decide`, async () => {
      const { cluster, a, b } = await twoMounts();
      if (isTaken) await set(a, request('write'));
      const recalled = gate();
      cluster.meta.hooks.beforeCommit = (_, [op]) =>
        op?.body?.$case === 'setLock' && op.body.value.ticket !== 0 ? recalled.wait() : undefined;
      const signal = new AbortController();
      const waiting = set(b, request('write'), true, signal.signal);
      await turn();
      signal.abort();
      await turn();
      recalled.open();
      assert.equal(await waiting.catch((error: { code: string }) => error.code), code);
      if (isTaken) await set(a, request('unlock'));
      const held = await a.mount.vfs.getlk(ROOT, a.ino, a.handle, request('write'));
      assert.equal(held?.type, isTaken ? undefined : 'write');
    });
  }

  it('that were granted before the signal are kept and reported', async () => {
    const { a, b } = await twoMounts();
    await set(a, request('write'));
    b.mount.meta.dropGrants = true;
    const signal = new AbortController();
    const waiting = set(b, request('write'), true, signal.signal);
    await turn();
    await set(a, request('unlock'));
    signal.abort();
    await waiting;
    await assert.rejects(set(a, request('write')), { code: 'EAGAIN' });
  });

  it('are found by polling if the push is lost', async () => {
    const { a, b } = await twoMounts();
    await set(a, request('write'));
    b.mount.meta.dropGrants = true;
    const waiting = set(b, request('write'), true);
    await turn();
    await set(a, request('unlock'));
    b.mount.timers.advance(LOCK_POLL_MS);
    await waiting;
  });

  it('that are lost with the session cause EIO, and data written under them is not stored', async () => {
    const { cluster, a, b } = await twoMounts();
    await set(a, request('write'));
    await write(a, 'lost');
    const untouched = await a.mount.vfs.open(ROOT, a.ino, O_RDWR);
    cluster.meta.expire(a.mount.meta);
    await set(b, request('write'));
    a.mount.meta.noticeSessionLost();
    await assert.rejects(write(a, 'more'), { code: 'EIO' });
    await assert.rejects(set(a, request('read')), { code: 'EIO' });
    await assert.rejects(a.mount.vfs.fsync(ROOT, a.ino, a.handle, false), { code: 'EIO' });
    assert.equal(await read(b), '');
    const other: Opened = { ...a, handle: untouched.handle };
    await assert.rejects(set(other, request('read', { owner: 2n })), { code: 'EAGAIN' });
    const lost = a.mount.logs.filter(({ message }) => message.startsWith('locks were lost'));
    assert.equal(lost.length, 1);
  });

  it('that are lost while the mount looks for an unanswered append drop that append', async () => {
    const { cluster, a, b } = await twoMounts();
    const fsync = (): Promise<void> => a.mount.vfs.fsync(ROOT, a.ino, a.handle, false);
    await set(a, request('write'));
    await a.mount.vfs.write(ROOT, a.ino, a.handle, 0, bytes('lost'), { append: true });
    a.mount.meta.failNextCommit(new FsError('ETIMEDOUT'));
    await assert.rejects(fsync(), { code: 'ETIMEDOUT' });
    cluster.meta.hooks.beforeRead = () => {
      delete cluster.meta.hooks.beforeRead;
      cluster.meta.expire(a.mount.meta);
      a.mount.meta.noticeSessionLost();
    };
    await assert.rejects(fsync(), { code: 'EIO' });
    assert.equal(await read(b), '');
  });

  it('that are lost fail a descriptor that was waiting while its process closed another', async () => {
    const { cluster, a, b } = await twoMounts();
    const { vfs, meta } = a.mount;
    await set(b, request('write'));
    const waiting = set(a, request('write'), true);
    await settle();
    const other = await vfs.open(ROOT, a.ino, O_RDWR);
    await vfs.flush(ROOT, a.ino, other.handle, request('write').owner);
    await set(b, request('unlock'));
    await waiting;
    cluster.meta.expire(meta);
    meta.noticeSessionLost();
    await assert.rejects(write(a, 'without the lock'), { code: 'EIO' });
  });

  it('that are lost fail a write that waits for memory', async () => {
    const { cluster, a, b } = await twoMounts(SMALL);
    const upload = gate();
    a.mount.blocks.hooks.beforePut = upload.wait;
    await set(a, request('write'));
    await write(a, 'x'.repeat(SMALL.dirtyBytesMax!));
    const waiting = write(a, 'late');
    await turn();
    cluster.meta.expire(a.mount.meta);
    a.mount.meta.noticeSessionLost();
    upload.open();
    await assert.rejects(waiting, { code: 'EIO' });
    await a.mount.vfs.quiesce();
    assert.equal(a.mount.vfs.stats().dirtyBytes, 0);
    assert.equal(await read(b), '');
  });

  it('that are lost fail a truncation, a hole and a copy through their descriptor', async () => {
    const { cluster, a, b } = await twoMounts();
    const { vfs, meta } = a.mount;
    await set(a, request('write'));
    cluster.meta.expire(meta);
    await set(b, request('write'));
    await write(b, 'of the next holder');
    await set(b, request('unlock'));
    meta.noticeSessionLost();
    const errors = [
      await errnoOf(vfs.copyFileRange(ROOT, { ...a, offset: 0 }, { ...a, offset: 7 }, 4)),
      await errnoOf(vfs.fallocate(ROOT, a.ino, a.handle, FALLOC_ZERO_RANGE, 0, 2)),
      await errnoOf(vfs.setattr(ROOT, a.ino, { size: 0 }, a.handle)),
    ];
    assert.deepEqual(errors, ['EIO', 'EIO', 'EIO']);
    assert.equal(await read(b), 'of the next holder');
  });

  for (const code of ['ENOSPC', 'EIO'] as const) {
    for (const [how, release] of Object.entries(RELEASES)) {
      it(`do not pass on ahead of data that was refused with ${code}: ${how}`, async () => {
        const { a, b } = await twoMounts({ inlineBytesMax: 0 });
        await set(a, request('write'));
        await write(a, 'data');
        a.mount.blocks.hooks.beforePut = () => Promise.reject(new FsError(code));
        const released = errnoOf(release(a));
        await settle();
        delete a.mount.blocks.hooks.beforePut;
        const isDropped = code === 'ENOSPC' && how.includes('close');
        if (!isDropped) await assert.rejects(set(b, request('read')), { code: 'EAGAIN' });
        a.mount.timers.advance(LOCK_RELEASE_RETRY_MS);
        assert.equal(await released, how === 'the last close' ? undefined : code);
        if (!how.includes('close')) await release(a);
        await set(b, request('read'), true);
        const seen = await read(b);
        await a.mount.vfs.quiesce();
        assert.deepEqual([seen, await read(b)], isDropped ? ['', ''] : ['data', 'data']);
        assert.equal(a.mount.vfs.lossCounts.files, Number(isDropped));
      });
    }
  }

  for (const [how, release] of Object.entries(RELEASES)) {
    it(`are kept while an outage keeps their data here: ${how}`, async () => {
      const { a, b } = await twoMounts({ inlineBytesMax: 0 });
      await set(a, request('write'));
      await write(a, 'data');
      a.mount.blocks.hooks.beforePut = () => Promise.reject(new FsError('ETIMEDOUT'));
      const released = errnoOf(release(a));
      await settle();
      await assert.rejects(set(b, request('read')), { code: 'EAGAIN' });
      delete a.mount.blocks.hooks.beforePut;
      a.mount.timers.advance(LOCK_RELEASE_RETRY_MS);
      if ((await released) === 'ETIMEDOUT') await release(a);
      await set(b, request('read'));
      assert.equal(await read(b), 'data');
    });
  }

  for (const how of ['a timeout', 'a signal'] as const) {
    it(`that are given up after ${how} of a further request pass on behind their data`, async () => {
      const { cluster, a, b } = await twoMounts({ writeBackDelayMs: 10 * LOCK_CANCEL_WAIT_MS });
      await set(a, request('write', { last: 9n }));
      await write(a, 'old');
      const [answer, signal] = [gate(), new AbortController()];
      if (how === 'a timeout') a.mount.meta.failNextCommit(new FsError('ETIMEDOUT'));
      else cluster.meta.hooks.afterCommit = answer.wait;
      const failed = errnoOf(set(a, request('write'), true, signal.signal));
      await settle();
      signal.abort();
      await settle();
      a.mount.timers.advance(LOCK_CANCEL_WAIT_MS);
      assert.equal(await failed, how === 'a timeout' ? 'ETIMEDOUT' : 'EINTR');
      answer.open();
      await set(b, request('write'), true);
      await write(b, 'new');
      await set(b, request('unlock'));
      await a.mount.vfs.quiesce();
      assert.equal(await read(b), 'new');
    });
  }

  it('that are given up after a further request fail each descriptor of their owner', async () => {
    const { a } = await twoMounts();
    const second = { ...a, handle: (await a.mount.vfs.open(ROOT, a.ino, O_RDWR)).handle };
    await set(a, request('write', { last: 9n }));
    a.mount.meta.failNextCommit(new FsError('ETIMEDOUT'));
    await assert.rejects(set(second, request('write')), { code: 'ETIMEDOUT' });
    assert.deepEqual([await errnoOf(write(a, 'x')), await errnoOf(write(second, 'x'))], ['EIO', 'EIO']);
  });

  it('that are lost after a close has timed out do not let its data overwrite later data', async () => {
    const { cluster, a, b } = await twoMounts();
    await set(a, request('write'));
    await write(a, 'old');
    cluster.meta.hooks.beforeCommit = (client) => {
      if (client === a.mount.meta) throw new FsError('ETIMEDOUT');
    };
    await assert.rejects(RELEASES['a close'](a), { code: 'ETIMEDOUT' });
    await settle();
    cluster.meta.expire(a.mount.meta);
    await set(b, request('write'));
    await write(b, 'new');
    await set(b, request('unlock'));
    delete cluster.meta.hooks.beforeCommit;
    a.mount.meta.noticeSessionLost();
    await a.mount.vfs.quiesce();
    assert.equal(await read(b), 'new');
  });

  it('that are waited for are requested again after the loss of the session', async () => {
    const { cluster, a, b } = await twoMounts();
    await set(a, request('write'));
    const waiting = set(b, request('write'), true);
    await turn();
    cluster.meta.expire(b.mount.meta);
    b.mount.meta.noticeSessionLost();
    await turn();
    await set(a, request('unlock'));
    await waiting;
    await assert.rejects(set(a, request('write')), { code: 'EAGAIN' });
  });

  it('pass the number of an owner on, unless a request of that owner got no answer', async () => {
    const { a } = await twoMounts();
    const numberOf = async (owner: bigint): Promise<number | undefined> => {
      await set(a, request('write', { owner }));
      await a.mount.vfs.flush(ROOT, a.ino, a.handle, owner);
      return lockRequestedBy(a.mount.meta.commits.at(-1)![0]!)?.owner;
    };
    const first = await numberOf(1n);
    assert.equal(await numberOf(2n), first);
    await set(a, request('write', { owner: 3n }));
    a.mount.meta.failNextCommit(new FsError('ETIMEDOUT'));
    await assert.rejects(set(a, request('unlock', { owner: 3n })));
    await a.mount.vfs.flush(ROOT, a.ino, a.handle, 3n);
    assert.notEqual(await numberOf(4n), first);
  });
});
