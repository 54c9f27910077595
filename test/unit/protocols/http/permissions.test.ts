import assert from 'node:assert/strict';
import { beforeEach, describe, it } from 'node:test';
import { MIB } from '../../../../src/base/limits.ts';
import { identityOf } from '../../../../src/core/access/person.ts';
import { formatAcl } from '../../../../src/core/namespace/posix-acl.ts';
import { DavClient, lockBody, multistatus, setBody, submit } from '../../../support/mount/dav-client.ts';
import { DavFixture, STAFF } from '../../../support/mount/dav-fixture.ts';
import { type Answer, type Asked, GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { S3Fixture } from '../../../support/mount/s3-fixture.ts';
import { acl } from '../../../support/namespace/acls.ts';

const SECRET = 'tulip';
const UPLOAD = 'a'.repeat(32);

describe('the permissions of a person at a gateway', () => {
  const dav = new DavFixture({ isChecked: true });
  const ask = (path: string, asked: Asked = {}, name = 'alice'): Promise<Answer> =>
    dav.gateway.ask(`/v1/${path}`, { ...asked, headers: { authorization: `Bearer ${name}-token` } });
  const status = async (method: string, path: string, name?: string): Promise<number> =>
    (await ask(path, { method }, name)).status;
  const text = async (path: string): Promise<string> => String((await ask(path)).body);

  /** A path that ends with a slash is a directory. */
  async function make(path: string, mode: number, uid = 1002, content = 'old'): Promise<void> {
    await (path.endsWith('/') ? dav.files.mkdir(path) : dav.files.write(path, content));
    await dav.files.setAttributes(path, { uid, gid: STAFF });
    await dav.files.setAttributes(path, { mode });
  }

  beforeEach(async () => {
    await make('p/', 0o2770);
    await make('p/doc', 0o664);
    await make('p/notes', 0o644);
    await make('p/shut', 0o600, 1002, SECRET);
    await make('p/bob/', 0o700);
    await make(`p/bob/${SECRET}`, 0o666, 1002, SECRET.repeat(100));
  });

  it('refuse what a mount refuses, and tell no missing name from an existing one', async () => {
    const reads = ['files', 'stat'].flatMap((route) => [`${route}/p/bob/${SECRET}`, `${route}/p/bob/none`]);
    const lists = [
      'list/p/bob',
      'list/p/bob?sort=size',
      'search/p/bob?name=t',
      'archive/p/bob',
      'changes/p/bob',
    ];
    for (const path of ['files/p/shut', ...reads, ...lists]) {
      assert.equal(await status('GET', path), 403, path);
    }
    for (const [method, path] of [
      ['HEAD', 'files/p/shut'],
      ['PUT', 'files/p/notes'],
      ['PUT', 'files/new'],
      ['POST', 'mkdir/new'],
      ['DELETE', `files/p/bob/${SECRET}`],
      ['DELETE', 'files/p/bob?recursive'],
      ['DELETE', 'files/p?recursive'],
    ] as const) {
      assert.equal(await status(method, path), 403, `${method} ${path}`);
    }
    assert.deepEqual(await dav.names('p'), ['bob', 'doc', 'notes', 'shut']);
    assert.equal(await status('GET', 'files/p/shut', 'bob'), 200);
    await dav.files.setAttributes('p/shut', { mode: 0o640 });
    assert.equal(await text('files/p/shut'), SECRET);
  });

  it('leave closed folders out of searches, sizes and ZIP files, and say so', async () => {
    assert.deepEqual(JSON.parse(await text(`search/?name=${SECRET}`)), {
      looked: 6,
      complete: true,
      denied: 1,
    });
    const { entries } = JSON.parse(await text('list/?details'));
    const { apparentBytes, files, directories } = entries[1].usage;
    assert.deepEqual([apparentBytes, files, directories], [11, 3, 2]);
    assert.equal(JSON.parse(await text('list/p?details')).entries[0].usage, undefined);
    for (const path of ['archive/p', 'archive/p?path=doc&path=bob&path=shut']) {
      const zip = await text(path);
      assert.match(zip, /NOT-INCLUDED\.txt.*denied:\n\nbob\/?\nshut\n/s);
      assert.doesNotMatch(zip, new RegExp(SECRET));
    }
  });

  it('show only the changes in folders that she can list', async () => {
    dav.gateway.cluster.meta.keepHistory(60);
    const { cursor } = JSON.parse(await text('changes/p'));
    await dav.files.write('p/bob/new', '');
    await dav.files.rename(`p/bob/${SECRET}`, 'p/out');
    await dav.files.rename('p/doc', 'p/bob/in');
    await dav.files.remove('p/bob', { recursive: true });
    dav.gateway.cluster.meta.tick();
    const { changes } = JSON.parse(await text(`changes/p?since=${cursor}`));
    assert.deepEqual(
      changes.map(({ type, path, from }: Record<string, string>) => [type, path, from]),
      [
        ['create', '/p/out', undefined],
        ['remove', '/p/doc', undefined],
        ['remove', '/p/bob', undefined],
      ],
    );
  });

  it('show no change of a closed folder after an open one has taken its path', async () => {
    await make('p/open/', 0o770);
    dav.gateway.cluster.meta.keepHistory(60);
    const { cursor } = JSON.parse(await text('changes/p'));
    await dav.files.write(`p/bob/${SECRET}.new`, '');
    await dav.files.mkdir(`p/bob/${SECRET}.d`);
    await dav.files.setAttributes(`p/bob/${SECRET}`, { mode: 0o600 });
    await dav.files.rename(`p/bob/${SECRET}`, 'p/out');
    await dav.files.rename('p/bob', 'p/old');
    await dav.files.rename('p/open', 'p/bob');
    await dav.files.write('p/bob/public', '');
    dav.gateway.cluster.meta.tick();
    const paths = async (watched: string): Promise<string[]> =>
      JSON.parse(await text(`changes/${watched}?since=${cursor}`)).changes.map(
        ({ type, path }: Record<string, string>) => `${type} ${path}`,
      );
    assert.deepEqual(await paths('p'), [
      'create /p/out',
      'rename /p/old',
      'rename /p/bob',
      'create /p/bob/public',
    ]);
    assert.deepEqual(await paths('p/bob'), ['remove /p/bob', 'create /p/bob', 'create /p/bob/public']);
  });

  for (const path of ['/v1/archive/p', '/dav/p/large']) {
    it(`end a download of ${path} with her token`, async () => {
      await dav.files.write('p/large', new Uint8Array(48 * MIB).fill(1));
      const headers = { authorization: 'Bearer alice-token' };
      const { status, body } = await fetch(`http://127.0.0.1:${dav.gateway.port}${path}`, { headers });
      assert.equal(status, 200);
      dav.revoke('alice');
      dav.gateway.timers.advance(1000);
      await assert.rejects(new Response(body).arrayBuffer());
    });
  }

  it('remove an empty folder that she cannot list', async () => {
    await make('p/old/', 0o770);
    await make('p/old/empty/', 0o700);
    assert.equal(await status('DELETE', 'files/p/old?recursive'), 200);
  });

  it('give new files the group and the default access list of their folder', async () => {
    await ask('files/p/plain', { method: 'PUT' });
    assert.equal(await dav.traits('p/plain'), '1001:2000 644');
    await dav.files.xattrs.set('p', 'system.posix_acl_default', formatAcl(acl('u::rwx,g::rwx,o::---')));
    await ask('files/p/a/web?parents', { method: 'PUT' });
    await dav.alice.status('MKCOL', 'p/b');
    await dav.alice.put('p/b/dav', '');
    await dav.files.write('p/c/library', '', { parents: true });
    const traits = await Promise.all(['a', 'a/web', 'b', 'b/dav'].map((path) => dav.traits(`p/${path}`)));
    assert.deepEqual(traits, ['1001:2000 2770', '1001:2000 660', '1001:2000 2770', '1001:2000 660']);
    assert.equal(await dav.traits('p/c/library'), '0:2000 660');
  });

  it('keep the parts of an upload from others', async () => {
    await ask(`uploads/${UPLOAD}/0`, { method: 'PUT', body: SECRET });
    const join = `files/p/joined?upload=${UPLOAD}&size=5`;
    assert.deepEqual(JSON.parse(String((await ask(`uploads/${UPLOAD}`, {}, 'bob')).body)), { parts: [] });
    assert.equal(await status('PUT', `uploads/${UPLOAD}/0`, 'bob'), 403);
    assert.equal(await status('PUT', join, 'bob'), 400);
    assert.equal(await status('GET', 'list/.uploads', 'bob'), 403);
    await status('DELETE', `uploads/${UPLOAD}`, 'bob');
    assert.equal(await status('PUT', join), 201);
    assert.equal(await text('files/p/joined'), SECRET);
  });

  for (const [taken, mode, left] of [
    ['.uploads/', 0o700, 0],
    ['.uploads/', 0o777, 1],
    ['.uploads', 0o644, 1],
  ] as const) {
    it(`give nobody the parts of others who makes ${taken} with the mode ${mode.toString(8)}`, async () => {
      await make(taken, mode);
      assert.equal((await ask(`uploads/${UPLOAD}/0`, { method: 'PUT', body: SECRET })).status, 204);
      assert.equal(await dav.traits('.uploads'), '0:0 700');
      assert.equal((await dav.names()).filter((name) => name.startsWith('.uploads.replaced')).length, left);
      assert.equal(await status('PUT', `files/p/joined?upload=${UPLOAD}&size=5`), 201);
    });
  }

  for (const place of ['home/alice', 'p']) {
    it(`let a gateway with her key keep parts in ${place}, beside those of root`, async (t) => {
      if (place !== 'p') await make(`${place}/`, 0o700, 1001);
      await ask(`uploads/${UPLOAD}/0`, { method: 'PUT', body: 'other' }, 'bob');
      const s3 = await S3Fixture.start();
      t.after(() => s3.close());
      const { meta, vfs } = dav.gateway.cluster.mount();
      s3.http.gateway.serve({ meta, files: vfs, identity: identityOf(1001, STAFF) });
      const put = async (path: string, body = ''): Promise<number> =>
        (await s3.http.ask(`/v1/${path}`, { method: 'PUT', body })).status;
      assert.equal(await put(`uploads/${UPLOAD}/0`, SECRET), 204);
      assert.equal(
        await dav.traits(`${place}/.uploads-1001/${UPLOAD}`),
        `1001:2000 ${place === 'p' ? 2 : ''}700`,
      );
      assert.equal(await put(`files/p/joined?upload=${UPLOAD}&size=5`), 201);
      assert.ok(!(await dav.names(place)).includes('.uploads-1001'));

      const [client, object] = [s3.client(), { Bucket: 'p', Key: 'object' }];
      const upload = { ...object, UploadId: (await client.createMultipartUpload(object)).UploadId };
      assert.deepEqual(await dav.names(`${place}/.s3-uploads-1001`), [upload.UploadId]);
      const { ETag } = await client.uploadPart({ ...upload, PartNumber: 1, Body: SECRET });
      await client.completeMultipartUpload({
        ...upload,
        MultipartUpload: { Parts: [{ PartNumber: 1, ETag }] },
      });
      assert.deepEqual([await text('files/p/joined'), await text('files/p/object')], [SECRET, SECRET]);
    });
  }

  it('let her upload over a file of her group, with its time, and keep its owner', async () => {
    await dav.files.setAttributes('p', { mode: 0o750 });
    assert.equal((await ask('files/p/doc?modified=1000', { method: 'PUT', body: 'web' })).status, 204);
    assert.equal(await dav.alice.put('p/doc', 'dav', { 'x-oc-mtime': '1' }), 204);
    assert.deepEqual([await dav.traits('p/doc'), await text('files/p/doc')], ['1002:2000 664', 'dav']);
  });

  it('lead her to her home, and from there to her project', async () => {
    const home = async (name: string): Promise<unknown> =>
      JSON.parse(String((await ask('login', {}, name)).body)).home;
    await make('home/alice/', 0o700, 1001);
    await make('home/robert/', 0o700);
    await dav.files.symlink('../../p', 'home/alice/work');
    assert.deepEqual(await Promise.all(['alice', 'bob', 'admin'].map(home)), [
      '/home/alice',
      '/home/robert',
      undefined,
    ]);
    assert.equal(await text('files/home/alice/work/doc'), 'old');
  });

  it('are those of the key of a gateway without logins', async (t) => {
    const open = await GatewayFixture.start();
    t.after(() => open.close());
    const { meta, vfs } = dav.gateway.cluster.mount();
    open.gateway.serve({ meta, files: vfs, identity: identityOf(1001, STAFF) });
    assert.equal((await open.ask('/v1/files/p/shut')).status, 403);
    assert.equal((await open.put('p/new', '')).status, 201);
    assert.equal(await dav.traits('p/new'), '1001:2000 644');
  });

  it('hold for each method of WebDAV', async () => {
    const { alice } = dav;
    await dav.files.xattrs.set('p/shut', 'user.dav.properties', SECRET);
    await dav.files.symlink(`bob/${SECRET}`, 'p/link');
    assert.deepEqual(await alice.list('p'), ['/dav/p/bob/', '/dav/p/doc', '/dav/p/notes', '/dav/p/shut']);
    const refused = [
      await alice.status('GET', 'p/shut'),
      await alice.status('PROPFIND', 'p/bob', { depth: '1' }),
      await alice.status('PROPPATCH', 'p/notes', {}, setBody('<x:a>1</x:a>')),
      await alice.status('LOCK', 'p/notes', {}, lockBody()),
      await alice.status('LOCK', '', {}, lockBody()),
      await alice.status('MKCOL', 'new'),
      await alice.status('DELETE', 'p/bob'),
      await alice.put('p/notes', ''),
      await alice.copy('p/shut', 'p/copy'),
      await alice.copy('p/bob', 'p/copy'),
      await alice.copy('p/doc', 'p/notes'),
      await alice.move('p/doc', 'moved'),
      await alice.move('p/doc', 'p/bob'),
    ];
    assert.deepEqual(refused, Array(refused.length).fill(403));
    assert.deepEqual(await dav.names('p'), ['bob', 'doc', 'link', 'notes', 'shut']);
    const time = setBody('<D:getlastmodified>0</D:getlastmodified>');
    const answer = multistatus(await alice.ask('PROPPATCH', 'p/doc', {}, time));
    assert.equal(answer.get('/dav/p/doc')?.get('getlastmodified')?.status, 403);
    // These need only the right to the folder.
    assert.deepEqual(
      [await alice.move('p/shut', 'p/moved'), await alice.status('DELETE', 'p/moved')],
      [201, 204],
    );
    assert.equal(await alice.status('DELETE', 'p/link'), 204);
  });

  it('let her lock of a folder stop nobody where she may change nothing', async () => {
    await make('drop/', 0o1733);
    await make('p/open/', 0o770);
    const [bob, lock] = [dav.as('bob'), lockBody()];
    assert.equal(await dav.alice.status('LOCK', 'drop', {}, lock), 403);
    assert.equal(await bob.status('LOCK', 'drop', {}, lock), 200);
    assert.equal(await dav.alice.status('LOCK', 'p', {}, lock), 200);
    assert.deepEqual(
      [await bob.put('p/new', ''), await bob.put('p/open/new', ''), await bob.put('p/bob/new', '')],
      [423, 423, 201],
    );
    assert.equal(await bob.status('LOCK', 'p/bob/new', {}, lock), 200);
  });

  it('let her lock and save the document of a colleague in steps', async () => {
    const { alice } = dav;
    const token = String((await alice.ask('LOCK', 'p/doc', {}, lockBody())).headers['lock-token']).slice(
      1,
      -1,
    );
    assert.equal(await dav.as('bob').put('p/doc', ''), 423);
    assert.equal(await alice.put('p/doc', 'first', submit(token)), 204);
    assert.equal(await dav.as('bob').put('p/doc', ''), 423);
    await alice.status('UNLOCK', 'p/doc', { 'lock-token': token });
    for (const name of ['doc', 'notes']) {
      await alice.put('p/a.tmp', 'new');
      assert.equal(await alice.move(`p/${name}`, `p/${name}.bak`), 201);
      assert.equal(await alice.move('p/a.tmp', `p/${name}`), 201);
    }
    // She may not write the notes, so her file must not pass for Bob's.
    assert.deepEqual(
      [await dav.traits('p/doc'), await dav.traits('p/notes')],
      ['1002:2000 664', '1001:2000 644'],
    );
  });

  it('keep the owner of a document that she saves by a MOVE, on a gateway with her key', async (t) => {
    const open = await GatewayFixture.start();
    t.after(() => open.close());
    const { meta, vfs } = dav.gateway.cluster.mount({ owner: { uid: 1001, gid: STAFF } });
    open.gateway.serve({ meta, files: vfs, identity: identityOf(1001, STAFF) });
    const hers = new DavClient(open.port, {});
    await hers.put('p/a.tmp', 'new');
    assert.equal(await hers.move('p/a.tmp', 'p/doc'), 204);
    assert.deepEqual([await dav.traits('p/doc'), await text('files/p/doc')], ['1002:2000 664', 'new']);
    assert.deepEqual(await dav.names('p'), ['bob', 'doc', 'notes', 'shut']);
  });

  it('let her copy a folder of a project for her group', async () => {
    const list = formatAcl(acl('u::rwx,u:9:r-x,g::rwx,m::rwx,o::---'));
    await dav.files.xattrs.set('p', 'system.posix_acl_default', list);
    await dav.files.write('p/data/file', '', { parents: true });
    assert.equal(await dav.alice.copy('p/data', 'p/copy'), 201);
    assert.deepEqual(
      [await dav.traits('p/copy'), await dav.traits('p/copy/file')],
      ['1001:2000 2770', '1001:2000 660'],
    );
  });

  it('let her copy a folder that nobody may write', async () => {
    await make('p/fixed/', 0o555);
    await make('p/fixed/file', 0o444);
    await dav.files.xattrs.set('p/fixed/file', 'user.note', 'x');
    assert.equal(await dav.alice.copy('p/fixed', 'p/copy'), 201);
    assert.deepEqual(
      [await dav.traits('p/copy'), await dav.traits('p/copy/file')],
      ['1001:2000 2555', '1001:2000 444'],
    );
  });
});
