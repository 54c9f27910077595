import assert from 'node:assert/strict';
import { after, before, describe, it } from 'node:test';
import { createClient } from '@redis/client';
import { connect, type RingFs } from '../../src/library/index.ts';
import { makeRoot } from '../../src/volumes/processes/keys.ts';
import { Volumes } from '../../src/volumes/volumes.ts';
import { useCommandThread } from '../support/processes/command-thread.ts';
import { PeopleSite } from '../support/processes/people-site.ts';

useCommandThread();

describe('a name that a user has made first in an open top directory', () => {
  let site: PeopleSite;
  let root: RingFs;
  let mallory: RingFs;
  let token: string;

  /** `use` must refuse her directory and her link, and then work with a folder of root. */
  async function isRefused(path: string, use: () => Promise<unknown>): Promise<void> {
    const plants = [() => mallory.mkdir(path, { mode: 0o777 }), () => mallory.symlink('/hers', path)];
    for (const plant of plants) {
      await plant();
      await assert.rejects(
        use(),
        /belongs to the user 4001, and every user could have made it|is no directory/,
      );
      assert.deepEqual((await root.stat(path)).size, 0);
      await root.remove(path);
    }
    await use();
    assert.equal((await root.stat(path)).uid, 0);
  }

  before(async () => {
    site = await PeopleSite.make();
    await site.start(1);
    await site.ok('chmod', '1777', '/');
    site.file('mallory.key', await site.ok('client', 'add', 'mallory', '--squash', '4001:4001'));
    token = await site.token('add', 'admin', '--root', '--token');
    const servers = [site.group.addresses()];
    root = await connect({ servers, keyFile: site.file('cluster.key') });
    mallory = await connect({ servers, keyFile: site.file('mallory.key') });
    await mallory.mkdir('/hers');
    await site.answers(200, '/v1/login', { token });
  });
  after(async () => {
    await Promise.all([root?.close(), mallory?.close()]);
    await site.close();
  });

  it('gets no keys of Redis', async (t) => {
    const redis = await createClient({ url: `redis://${site.redisAddress}` }).connect();
    t.after(() => redis.destroy());
    await isRefused('/.redis', () => redis.set('key', 'secret'));
  });

  it('passes for no upload', async () => {
    const id = 'a'.repeat(32);
    await mallory.write(`/.uploads/${id}/0`, 'forged', { parents: true });
    assert.deepEqual(JSON.parse((await site.done(`/v1/uploads/${id}`, { token })).text), { parts: [] });
  });

  it('gets no volumes', async () => {
    await isRefused('/volumes', () =>
      new Volumes(root, '/volumes').create({ name: 'v', bytes: undefined, options: {} }),
    );
  });

  it('becomes no root of the key of Kubernetes nodes', async () => {
    const place = { servers: [site.group.addresses()], keyFile: site.file('cluster.key'), root: '/reach' };
    await isRefused('/reach', () => makeRoot(place));
  });

  it('gets no homes', () => isRefused('/home', () => site.ok('client', 'home', 'bea', '--owner', '7:7')));
});
