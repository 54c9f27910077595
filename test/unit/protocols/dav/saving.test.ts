import assert from 'node:assert/strict';
import { describe, it, type TestContext } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { ACL_TAG, ACL_UNDEFINED_ID, formatAcl, parseAcl } from '../../../../src/core/namespace/posix-acl.ts';
import { basic } from '../../../support/mount/dav-client.ts';
import { DavFixture } from '../../../support/mount/dav-fixture.ts';
import { bytes, ROOT, text } from '../../../support/mount/vfs-fixture.ts';
import { until } from '../../../support/processes/test-cluster.ts';

const ACCESS = 'system.posix_acl_access';
const aclFor = (uid: number): Uint8Array =>
  formatAcl([
    { tag: ACL_TAG.USER_OBJ, perm: 6, id: ACL_UNDEFINED_ID },
    { tag: ACL_TAG.USER, perm: 4, id: uid },
    { tag: ACL_TAG.GROUP_OBJ, perm: 4, id: ACL_UNDEFINED_ID },
    { tag: ACL_TAG.MASK, perm: 4, id: ACL_UNDEFINED_ID },
    { tag: ACL_TAG.OTHER, perm: 0, id: ACL_UNDEFINED_ID },
  ]);

describe('a save through WebDAV', () => {
  const site = new DavFixture();

  async function document(): Promise<void> {
    await site.files.write('/doc', 'old', { attributes: { uid: 7, gid: 8, mode: 0o640 } });
    await site.files.xattrs.set('/doc', 'user.comment', 'kept');
    await site.files.xattrs.set('/doc', 'user.s3.content-encoding', 'gzip');
    await site.files.xattrs.set('/doc', ACCESS, aclFor(9));
    await site.alice.set('doc', '<x:color>red</x:color>');
  }

  async function assertSaved(): Promise<void> {
    assert.deepEqual([await site.files.readText('/doc'), await site.traits('/doc')], ['new', '7:8 640']);
    assert.deepEqual((await site.files.xattrs.list('/doc')).sort(), [
      ACCESS,
      'user.comment',
      'user.dav.properties',
    ]);
    assert.equal(text((await site.files.xattrs.get('/doc', 'user.comment'))!), 'kept');
    assert.deepEqual(await site.files.xattrs.get('/doc', ACCESS), aclFor(9));
    assert.equal(await site.alice.property('doc', 'x:color'), 'red');
  }

  const ways: Readonly<Record<string, () => Promise<unknown>>> = {
    PUT: () => site.alice.put('doc', 'new'),
    'an empty PUT before the real one': () =>
      site.alice.put('doc', '').then(() => site.alice.put('doc', 'new')),
    'COPY over it': () => site.alice.copy('tmp', 'doc'),
    'MOVE over it': () => site.alice.move('tmp', 'doc'),
    'a backup name': () => site.alice.move('doc', 'backup').then(() => site.alice.move('tmp', 'doc')),
    'DELETE and MOVE': () => site.alice.status('DELETE', 'doc').then(() => site.alice.move('tmp', 'doc')),
  };
  for (const [way, save] of Object.entries(ways)) {
    it(`keeps owner, mode, access list and properties: ${way}`, async () => {
      await document();
      await site.alice.put('tmp', 'new');
      await save();
      await assertSaved();
    });
  }

  for (const way of ['PUT', 'COPY over it', 'MOVE over it']) {
    it(`reaches the other names of the file: ${way}`, async () => {
      await document();
      await site.alice.put('tmp', 'new');
      const { vfs } = site.gateway.other;
      await vfs.link(ROOT, (await site.files.stat('/doc')).ino as Ino, ROOT_INO, bytes('link'));
      await ways[way]!();
      await assertSaved();
      assert.equal(await site.files.readText('/link'), 'new');
      assert.equal(await site.files.exists('/tmp'), way !== 'MOVE over it');
    });
  }

  for (const way of ['MOVE over it', 'a backup name', 'DELETE and MOVE']) {
    for (const isLinked of [false, true]) {
      it(`joins the properties of both files${isLinked ? ', with a link' : ''}: ${way}`, async () => {
        await document();
        if (isLinked) await site.files.link('/doc', '/link');
        await site.alice.put('tmp', 'new');
        await site.alice.set('tmp', '<x:size>large</x:size>');
        await ways[way]!();
        await assertSaved();
        assert.equal(await site.alice.property('doc', 'x:size'), 'large');
      });
    }

    it(`never gives the temporary name the rights of the document: ${way}`, async () => {
      await site.files.write('/doc', 'old', { attributes: { uid: 7, gid: 8, mode: 0o666 } });
      await site.alice.put('tmp', 'new');
      const seen = new Set<string | undefined>();
      site.gateway.cluster.meta.hooks.beforeCommit = async () => {
        seen.add(await site.traits('/tmp').catch(() => undefined));
      };
      await ways[way]!();
      seen.delete(undefined);
      assert.deepEqual([[...seen], await site.traits('/doc')], [['1001:1001 644'], '7:8 666']);
    });
  }

  it('stays a rename if the new file has all that the document has', async () => {
    await Promise.all([site.alice.put('doc', 'old'), site.alice.put('tmp', 'new')]);
    const { ino } = await site.files.stat('/tmp');
    assert.deepEqual([await site.alice.move('tmp', 'doc'), (await site.files.stat('/doc')).ino], [204, ino]);
  });

  it('is a plain rename for the file of another owner, and for a name that was freed long ago', async () => {
    await document();
    await site.as('bob').put('bobs', 'x');
    assert.deepEqual(
      [await site.alice.move('bobs', 'doc'), await site.traits('/doc')],
      [204, '1002:1002 644'],
    );
    await site.alice.status('DELETE', 'doc');
    site.gateway.timers.advance(301_000);
    await site.alice.put('tmp', 'x');
    assert.deepEqual(
      [await site.alice.move('tmp', 'doc'), await site.traits('/doc')],
      [201, '1001:1001 644'],
    );
  });

  it('takes neither the group nor the default list of the folder', async () => {
    await site.files.write('/home/a', 'old', { attributes: { uid: 7, gid: 8, mode: 0o664 } });
    await site.files.setAttributes('/home', { gid: 50, mode: 0o2775 });
    await site.files.xattrs.set('/home', 'system.posix_acl_default', aclFor(9));
    await site.alice.put('home/a', 'new');
    assert.deepEqual(
      [await site.traits('/home/a'), await site.files.xattrs.list('/home/a')],
      ['7:8 664', []],
    );
  });

  it('lets the default list of a folder decide the mode of what is new', async () => {
    const acl = parseAcl(aclFor(9))!.map((entry) => ({
      ...entry,
      perm: entry.tag === ACL_TAG.OTHER ? 0 : 7,
    }));
    await site.files.xattrs.set('/home', 'system.posix_acl_default', formatAcl(acl));
    await Promise.all([site.alice.put('home/a', 'x'), site.alice.status('MKCOL', 'home/d')]);
    assert.deepEqual(
      [await site.traits('/home/a'), await site.traits('/home/d')],
      ['1001:1001 660', '1001:1001 770'],
    );
  });

  it('makes no file of a path that ends with a slash', async () => {
    assert.deepEqual([await site.alice.put('new/', 'x'), await site.names()], [405, ['home']]);
  });

  it('leaves the old file after a broken upload, or one of another length than announced', async () => {
    await document();
    const { places } = site.gateway.gateway.context;
    const headers = { ...basic('alice', 'alice-token'), 'transfer-encoding': 'chunked' };
    const request = site.gateway.open('/dav/doc', { method: 'PUT', headers }).on('error', () => undefined);
    request.write('half');
    await until('the upload runs', () => places.used === 1);
    request.destroy();
    await until('the upload has ended', () => places.used === 0);
    for (const body of ['', 'half', 'far too long']) {
      assert.equal(await site.alice.put('doc', body, { 'x-expected-entity-length': '8' }), 400);
    }
    assert.deepEqual([await site.files.readText('/doc'), await site.names()], ['old', ['doc', 'home']]);
  });

  it('sets the time that a client sends', async () => {
    const { headers } = await site.alice.ask('PUT', 'a', { 'x-oc-mtime': '1000000000' }, 'x');
    assert.deepEqual(
      [headers['x-oc-mtime'], (await site.files.stat('/a')).modified],
      ['accepted', new Date(1e12)],
    );
    assert.deepEqual(await site.alice.set('a', '<D:lastmodified>2000</D:lastmodified>'), [200]);
    assert.deepEqual(await site.alice.set('a', '<D:lastmodified>soon</D:lastmodified>'), [409]);
    assert.deepEqual((await site.files.stat('/a')).modified, new Date(2e6));
  });

  it('gives what an administrator makes to the owner of the folder', async () => {
    await site.files.setAttributes('/home', { uid: 7, gid: 8 });
    const admin = site.as('admin');
    await Promise.all([admin.put('home/a', 'x'), admin.status('MKCOL', 'home/d')]);
    assert.deepEqual([await site.traits('/home/a'), await site.traits('/home/d')], ['7:8 644', '7:8 755']);
  });
});

describe('COPY and MOVE of WebDAV', () => {
  const site = new DavFixture();

  async function trees(): Promise<void> {
    for (const path of ['/from/a', '/from/d/b', '/to/old', '/file']) {
      await site.files.write(path, path, { parents: true });
    }
  }

  /** Makes the gateway's calls fail for which `fails` holds. */
  function failing(
    t: TestContext,
    method: 'rename' | 'tmpfile' | 'linkOver',
    fails: (name: unknown) => boolean,
  ): void {
    const { vfs } = site.gateway.own;
    const real = vfs[method].bind(vfs) as (...args: unknown[]) => Promise<unknown>;
    t.mock.method(vfs, method, (...args: unknown[]) =>
      fails(args[2]) ? Promise.reject(new FsError('EDQUOT')) : real(...args),
    );
  }

  it('replace a tree, and leave no other name', async () => {
    await trees();
    await site.files.symlink('a', '/from/link');
    await site.alice.set('from/d', '<x:color>red</x:color>');
    assert.equal(await site.alice.copy('from', 'to'), 204);
    assert.deepEqual(await site.names('/to'), ['a', 'd', 'link']);
    assert.equal((await site.files.stat('/to/link', { followLinks: false })).target, 'a');
    assert.deepEqual(
      [await site.alice.text('to/d/b'), await site.traits('/to/d/b')],
      ['/from/d/b', '1001:1001 644'],
    );
    assert.equal(await site.alice.property('to/d', 'x:color'), 'red');
    assert.deepEqual([await site.alice.move('from/d', 'to'), await site.names('/to')], [204, ['b']]);
    assert.deepEqual([await site.alice.move('file', 'to'), await site.alice.text('to')], [204, '/file']);
    assert.deepEqual(await site.names(), ['from', 'home', 'to']);
  });

  it('keep the target if a copy fails halfway', async (t) => {
    await trees();
    let made = 0;
    failing(t, 'tmpfile', () => ++made > 1);
    assert.deepEqual(
      [await site.alice.copy('from', 'to'), await site.alice.copy('file', 'to/old')],
      [507, 507],
    );
    assert.deepEqual(await site.names(), ['file', 'from', 'home', 'to']);
    assert.equal(await site.alice.text('to/old'), '/to/old');
  });

  it('keep the target and the source if a rename fails', async (t) => {
    await trees();
    await site.alice.put('tmp', 'x');
    failing(t, 'rename', (name) => ['from', 'tmp'].includes(text(name as Uint8Array)));
    failing(t, 'linkOver', () => true);
    assert.deepEqual([await site.alice.move('from', 'to'), await site.alice.move('tmp', 'file')], [507, 507]);
    assert.deepEqual(await site.names(), ['file', 'from', 'home', 'tmp', 'to']);
    assert.deepEqual(
      [await site.alice.text('to/old'), await site.traits('/tmp')],
      ['/to/old', '1001:1001 644'],
    );
  });

  it('refuse a destination in the source or around it, also through a link', async () => {
    await trees();
    await site.files.symlink('from', '/link');
    const pairs = [
      ['from', 'from'],
      ['from', 'from/d/x'],
      ['from/d', 'from'],
      ['from/a', 'from'],
      ['from', 'link/x'],
      ['link/d', 'from'],
    ] as const;
    for (const [from, to] of pairs) {
      assert.deepEqual(
        [await site.alice.move(from, to), await site.alice.copy(from, to)],
        [403, 403],
        `${from} ${to}`,
      );
    }
    assert.equal(await site.alice.text('from/d/b'), '/from/d/b');
  });

  it('refuse to move a link over what it leads to', async () => {
    await trees();
    const links = { tree: 'from', inner: 'from/d', same: 'file', chain: 'same' };
    for (const [name, target] of Object.entries(links)) await site.files.symlink(target, `/${name}`);
    for (const [from, to] of [...Object.entries(links), ['inner', 'from'] as const]) {
      assert.equal(await site.alice.move(from, to), 403, `${from} ${to}`);
    }
    assert.deepEqual(
      [await site.alice.text('inner/b'), await site.alice.text('chain')],
      ['/from/d/b', '/file'],
    );
    assert.deepEqual(
      [await site.alice.move('tree', 'renamed'), await site.alice.move('same', 'to/old')],
      [201, 204],
    );
  });

  it('leave the real files to a client that deletes a linked folder file by file', async () => {
    await trees();
    await site.files.symlink('../from', '/to/link');
    for (const path of ['a', 'd/b', 'd/']) {
      const { status, body } = await site.alice.ask('DELETE', `to/link/${path}`);
      assert.deepEqual([status, body.includes(`at /dav/from/${path[0]}`)], [403, true], path);
    }
    await site.files.mkdir('/from/a.sb-0123abcd-Xy12Zw');
    for (const name of ['~$a.docx', 'A9A97EC7.tmp', '.~lock.a%23', '._a', 'a.sb-0123abcd-Xy12Zw/a']) {
      await site.alice.put(`to/link/${name}`, '');
      assert.equal(await site.alice.status('DELETE', `to/link/${name}`), 204, name);
    }
    assert.equal(await site.alice.status('DELETE', 'to/link/'), 204);
    assert.equal(await site.alice.text('from/d/b'), '/from/d/b');
    assert.equal(await site.alice.status('DELETE', 'from/a'), 204);
  });

  it('refuse to copy a tree that is too deep, and leave nothing', async () => {
    await site.files.mkdir('/d'.repeat(131), { parents: true });
    assert.deepEqual([await site.alice.copy('d', 'e'), await site.names()], [403, ['d', 'home']]);
  });

  it('take the Destination that a client sends to a proxy', async () => {
    await site.alice.put('a', 'x');
    const copy = (destination: string, headers = {}): Promise<number> =>
      site.alice.status('COPY', 'a', { destination, ...headers });
    assert.equal(await copy('https://127.0.0.1:8443/dav/b'), 201);
    assert.equal(await copy('https://FILES.example/dav/c'), 201);
    assert.equal(await copy('https://proxy.example/dav/d', { 'x-forwarded-host': 'proxy.example' }), 201);
    assert.equal(await copy(Buffer.from('/dav/é f').toString('latin1')), 201);
    for (const other of ['https://other.example/dav/e', '/v1/files/e', '/dave', 'e']) {
      assert.equal(await copy(other), 502);
    }
    assert.deepEqual(await site.names(), ['a', 'b', 'c', 'd', 'home', 'é f']);
  });
});
