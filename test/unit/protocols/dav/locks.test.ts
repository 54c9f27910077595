import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { unless } from '../../../../src/base/errno.ts';
import type { Ino } from '../../../../src/base/ids.ts';
import { O_RDWR } from '../../../../src/base/posix.ts';
import {
  DAV_LOCKS_PER_INODE_MAX,
  DAV_LOCKS_PER_LOGIN_MAX,
} from '../../../../src/protocols/http/dav/limits.ts';
import { basic, lockBody, submit } from '../../../support/mount/dav-client.ts';
import { DavFixture } from '../../../support/mount/dav-fixture.ts';
import { answerOf } from '../../../support/mount/gateway-fixture.ts';
import { ROOT } from '../../../support/mount/vfs-fixture.ts';
import { until } from '../../../support/processes/test-cluster.ts';

describe('locks of WebDAV', () => {
  const site = new DavFixture();

  /** Locks a file as a program on a mount. Returns how to unlock it; undefined if refused. */
  async function mountLocks(path: string, flock: boolean, type: 'read' | 'write' = 'write') {
    const { vfs } = site.gateway.other;
    const ino = (await site.files.stat(path)).ino as Ino;
    const { handle } = await vfs.open(ROOT, ino, O_RDWR);
    const request = { owner: 7n, flock, type, first: 0n, last: flock ? 2n ** 63n - 1n : 0n, pid: 1 };
    const release = (): Promise<void> => vfs.release(ino, handle);
    const locking = vfs.setlk(ROOT, ino, handle, request, false).then(() => release);
    return (await locking.catch(unless('EAGAIN'))) ?? (await release().then(() => undefined));
  }

  /** Whether flock and fcntl are refused. */
  async function refused(path: string, type?: 'read'): Promise<boolean[]> {
    const results: boolean[] = [];
    for (const flock of [true, false]) {
      const release = await mountLocks(path, flock, type);
      await release?.();
      results.push(release === undefined);
    }
    return results;
  }

  it('keep flock and fcntl of a mount out, through every kind of save, until UNLOCK', async () => {
    const { alice } = site;
    const token = await alice.lock('a');
    const tagged = { if: `</dav/a> (<${token}>)` };
    const saves = [
      () => alice.put('a', 'x', submit(token)),
      () => alice.put('tmp', 'y').then(() => alice.copy('tmp', 'a', tagged)),
      () => alice.move('tmp', 'a', tagged),
    ];
    for (const save of saves) {
      assert.deepEqual([await save(), await refused('/a', 'read')], [204, [true, true]]);
    }
    assert.deepEqual([await alice.put('a', 'z'), await alice.unlock('a', token)], [423, 204]);
    assert.deepEqual(await refused('/a'), [false, false]);
  });

  it('are on the new file before it has its name', async (t) => {
    const token = await site.alice.lock('a');
    const { vfs } = site.gateway.own;
    const transact = vfs.transact.bind(vfs);
    let seen: boolean[] = [];
    t.mock.method(vfs, 'transact', async (...args: Parameters<typeof transact>) => {
      const attrs = await transact(...args);
      seen = await refused('/a');
      return attrs;
    });
    assert.deepEqual([await site.alice.put('a', 'x', submit(token)), seen], [204, [true, true]]);
  });

  it('are shared with readers of a mount, and stay until the last one ends', async () => {
    const tokens = [await site.alice.lock('a', {}, 'shared'), await site.alice.lock('a', {}, 'shared')];
    assert.deepEqual(await refused('/a', 'read'), [false, false]);
    assert.equal(await site.alice.put('a', 'x', submit(tokens[0]!)), 204);
    for (const token of tokens) {
      assert.deepEqual(await refused('/a'), [true, true]);
      await site.alice.unlock('a', token);
    }
    assert.deepEqual(await refused('/a'), [false, false]);
  });

  for (const flock of [true, false]) {
    it(`respect a mount's ${flock ? 'flock' : 'fcntl'}, and so do changes without a lock`, async () => {
      const { alice } = site;
      await Promise.all([alice.put('a', 'old'), alice.put('b', 'other')]);
      const release = await mountLocks('/a', flock);
      const changes = [
        alice.put('a', 'x'),
        alice.status('DELETE', 'a'),
        alice.move('a', 'c'),
        alice.move('b', 'a'),
        alice.copy('b', 'a'),
      ];
      assert.deepEqual([...(await Promise.all(changes)), await alice.tryLock('a')], Array(6).fill(423));
      assert.equal(await alice.text('a'), 'old');
      await release?.();
      assert.deepEqual(await refused('/a'), [false, false]);
      assert.equal(await alice.tryLock('a'), 200);
    });
  }

  it('keep the clients of a second gateway out, which does not know the token', async () => {
    const second = await site.secondGateway();
    const [bob, aliceThere] = [site.as('bob', {}, second), site.as('alice', {}, second)];
    const token = await site.alice.lock('a');
    assert.equal(await site.alice.put('a', 'saved', submit(token)), 204);
    assert.deepEqual(
      [await bob.tryLock('a'), await bob.put('a', 'x'), await bob.status('DELETE', 'a')],
      [423, 423, 423],
    );
    assert.equal(await aliceThere.put('a', 'x', submit(token)), 412);
    await site.alice.unlock('a', token);
    assert.deepEqual([await bob.text('a'), await bob.tryLock('a')], ['saved', 200]);
  });

  it('go to one of several rivals', async () => {
    const second = await site.secondGateway();
    const rivals = [site.alice, site.as('bob'), site.as('bob', {}, second), site.as('admin', {}, second)];
    const statuses = await Promise.all(rivals.map((rival) => rival.tryLock('new')));
    assert.deepEqual(statuses.filter((status) => status !== 423).length, 1, String(statuses));
  });

  it('expire without a refresh, also in the cluster', async () => {
    const { alice, gateway } = site;
    const answer = await alice.ask('LOCK', 'a', { timeout: 'Infinite, Second-4100000000' }, lockBody());
    assert.match(String(answer.body), /<D:timeout>Second-3600</);
    const token = String(answer.headers['lock-token']).slice(1, -1);
    gateway.timers.advance(3_599_000);
    assert.equal(await alice.status('LOCK', 'a', { ...submit(token), timeout: 'Second-600' }), 200);
    gateway.timers.advance(599_000);
    assert.deepEqual(await refused('/a'), [true, true]);
    gateway.timers.advance(1_000);
    await until('the locks are free', async () => !(await refused('/a')).includes(true));
    assert.deepEqual(
      [await alice.put('a', 'x', submit(token)), await alice.status('LOCK', 'a', submit(token))],
      [412, 412],
    );
  });

  it('refuse the save of a holder whose file was replaced, or whose gateway was cut off', async () => {
    const { alice } = site;
    const [first, second] = [await alice.lock('a'), await alice.lock('b')];
    await site.files.write('/a', 'by a mount');
    assert.deepEqual([await alice.put('a', 'x', submit(first)), await alice.text('a')], [412, 'by a mount']);
    site.gateway.cluster.meta.expire(site.gateway.own.meta);
    site.gateway.own.meta.noticeSessionLost();
    assert.equal(await alice.put('b', 'x', submit(second)), 412);
    assert.equal(await site.as('bob').tryLock('b'), 200);
  });

  it('refuse an upload that began before the lock', async () => {
    await site.alice.put('a', 'old');
    const request = site.gateway.open('/dav/a', {
      method: 'PUT',
      headers: { ...basic('bob', 'bob-token'), expect: '100-continue' },
    });
    const answer = answerOf(request);
    await new Promise((resolve) => request.once('continue', resolve));
    await site.alice.lock('a');
    request.end('late');
    assert.deepEqual([(await answer).status, await site.alice.text('a')], [423, 'old']);
  });

  it('end with the token that took them, and so does a running upload', async () => {
    await Promise.all([site.alice.lock('a'), site.as('bob').lock('b')]);
    const headers = { ...basic('alice', 'alice-token'), expect: '100-continue' };
    const request = site.gateway.open('/dav/late', { method: 'PUT', headers });
    const answer = answerOf(request);
    await new Promise((resolve) => request.once('continue', resolve));
    site.revoke('alice');
    request.end('late');
    assert.deepEqual([(await answer).status, await site.files.exists('/late')], [401, false]);
    site.gateway.timers.advance(2_000);
    await until('the locks are free', async () => !(await refused('/a')).includes(true));
    assert.deepEqual([await site.as('admin').put('a', 'x'), await refused('/b')], [204, [true, true]]);
  });

  it('belong to a person, and only an administrator can break them', async () => {
    const token = await site.alice.lock('a');
    const [bob, admin] = [site.as('bob'), site.as('admin')];
    const shows = async (name: string): Promise<boolean> =>
      (await site.as(name).ask('PROPFIND', '', { depth: '1' })).body.includes(token);
    assert.deepEqual([await shows('alice'), await shows('bob'), await shows('admin')], [true, false, true]);
    assert.deepEqual([await bob.put('a', 'x', submit(token)), await bob.unlock('a', token)], [423, 403]);
    assert.equal(await bob.status('LOCK', 'a', submit(token)), 412);
    assert.deepEqual([await admin.unlock('a', token), await bob.put('a', 'x')], [204, 204]);
  });

  it('hold under every path, and tell a person no name above her subtree', async () => {
    const [{ alice }, carol] = [site, site.as('carol')];
    await carol.status('MKCOL', 'd');
    const own = await carol.lock('d/a');
    await site.files.symlink('home/d/a', '/link');
    const tries = [
      alice.put('link', 'x'),
      alice.status('DELETE', 'home'),
      alice.move('home/d', 'e'),
      alice.tryLock(''),
    ];
    assert.deepEqual(await Promise.all(tries), [423, 423, 423, 423]);
    await carol.unlock('d/a', own);
    const token = await alice.lock('');
    assert.deepEqual([await carol.put('d/new', 'x'), await carol.tryLock('d/a')], [423, 423]);
    const { body } = await carol.ask('PROPFIND', 'd', { depth: '1' });
    assert.deepEqual(
      [String(body).match(/<D:lockroot><D:href>\/dav\/</g)?.length, body.includes('home')],
      [2, false],
    );
    assert.equal(await alice.put('home/d/new', 'x', submit(token)), 201);
  });

  it('on a folder of depth 0 protect only its names', async () => {
    await site.alice.put('home/a', 'x');
    await site.alice.lock('home', { depth: '0' });
    const bob = site.as('bob');
    assert.deepEqual(
      [await bob.put('home/a', 'y'), await bob.put('home/b', 'y'), await bob.status('DELETE', 'home/a')],
      [204, 423, 423],
    );
  });

  it('end with DELETE and MOVE', async () => {
    const { alice } = site;
    assert.equal(await alice.move('home/a', 'b', submit(await alice.lock('home/a'))), 201);
    assert.deepEqual(await refused('/b'), [false, false]);
    for (const path of ['home/a', 'home']) {
      const token = await alice.lock('home/a');
      assert.deepEqual(
        [await alice.status('DELETE', path, submit(token)), await alice.unlock('home/a', token)],
        [204, 409],
      );
    }
  });

  it('are bounded for a file and for a person', async () => {
    const folders = DAV_LOCKS_PER_LOGIN_MAX / DAV_LOCKS_PER_INODE_MAX;
    for (let i = 0; i < folders; i++) {
      await site.files.mkdir(`/${i}`);
      await Promise.all(
        Array.from({ length: DAV_LOCKS_PER_INODE_MAX }, () =>
          site.alice.lock(`${i}`, { depth: '0' }, 'shared'),
        ),
      );
    }
    const bob = site.as('bob');
    assert.deepEqual([await bob.tryLock('0', 'shared'), await site.alice.tryLock('a')], [503, 503]);
    assert.equal(await bob.tryLock('a'), 201);
  });
});
