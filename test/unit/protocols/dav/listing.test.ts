import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { S_IFIFO } from '../../../../src/base/posix.ts';
import { updateProperties } from '../../../../src/protocols/http/dav/properties/dead.ts';
import { xmlText } from '../../../../src/protocols/http/dav/xml.ts';
import { encodeName } from '../../../../src/protocols/http/path.ts';
import { textIn } from '../../../../src/protocols/http/xml.ts';
import { multistatus, setBody } from '../../../support/mount/dav-client.ts';
import { DavFixture } from '../../../support/mount/dav-fixture.ts';
import { bytes, ROOT } from '../../../support/mount/vfs-fixture.ts';

describe('listings of WebDAV', () => {
  const site = new DavFixture();

  it('keeps every name text, and reaches each file by its href', async () => {
    const names = ['<a>&amp;"\']]>', 'line\r\nX-Header: 1', 'bell\x07', '100% #?;+', '\uffff'].map(bytes);
    names.push(Uint8Array.of(0x66, 0xff, 0xfe));
    for (const name of names) await site.files.write(Buffer.concat([bytes('/home/'), name]), name);
    const answer = await site.alice.ask('PROPFIND', 'home', { depth: '1' });
    const listed = multistatus(answer);
    assert.equal(listed.size, names.length + 1);
    assert.ok(!answer.body.includes(7) && !answer.body.includes('\uffff'));
    for (const name of names) {
      const href = `/dav/home/${encodeName(name)}`;
      const shown = Buffer.from(name).toString().replace('\x07', '\ufffd').replace('\uffff', '\ufffd');
      assert.equal(textIn(listed.get(href)!.get('displayname')!.element), shown);
      assert.deepEqual(new Uint8Array((await site.alice.ask('GET', href)).body), name);
    }
  });

  it('gives a Mac the file under both Unicode forms, and others the exact name', async () => {
    const [composed, decomposed] = ['%C3%A9', 'e%CC%81'];
    const mac = site.as('alice', { 'user-agent': 'WebDAVFS/3.0.0 (03008000) Darwin/19.6.0 (x86_64)' });
    assert.equal(await mac.status('MKCOL', `home/${decomposed}`), 201);
    assert.equal(await mac.put(`home/${decomposed}/${decomposed}`, 'mac'), 201);
    assert.equal(await site.files.readText('/home/é/é'), 'mac');
    assert.deepEqual(await mac.list(`home/${decomposed}`), [`/dav/home/${decomposed}/${composed}`]);
    await site.files.write('/e\u0301', 'old');
    assert.deepEqual([await mac.put(composed, 'new'), await site.files.readText('/e\u0301')], [204, 'new']);
    assert.equal(await site.alice.put(composed, 'second'), 201);
    assert.deepEqual([await mac.text(decomposed), await mac.text(composed)], ['new', 'second']);
  });

  it('shows a symbolic link as its target, and hides what a client cannot copy', async () => {
    const { files, alice } = site;
    await files.write('/d/f', 'content', { parents: true });
    const links = { file: '../d/f', folder: '/d', dangling: 'none', loop: 'loop', back: '..', self: '.' };
    for (const [name, target] of Object.entries(links)) await files.symlink(target, `/home/${name}`);
    await files.symlink('/home', '/d/home');
    await site.gateway.other.vfs.mknod(ROOT, ROOT_INO, bytes('pipe'), S_IFIFO | 0o644, 0);
    assert.deepEqual(await alice.list(''), ['/dav/d/', '/dav/home/']);
    assert.deepEqual(await alice.list('home'), ['/dav/home/file', '/dav/home/folder/']);
    assert.deepEqual(await alice.list('home/folder'), ['/dav/home/folder/f']);
    assert.equal(await alice.put('home/file', 'saved'), 204);
    assert.equal(await alice.status('DELETE', 'home/folder/'), 204);
    assert.equal(await alice.status('DELETE', 'home/file'), 204);
    assert.equal(await alice.status('DELETE', 'home/loop'), 204);
    assert.equal(await files.readText('/d/f'), 'saved');
  });

  it('streams a large folder, and cuts the answer off after a failure', async (t) => {
    for (let i = 0; i < 300; i++) await site.files.mkdir(`/home/${i}`);
    assert.equal(new Set(await site.alice.list('home')).size, 300);
    const { meta } = site.gateway.own;
    const readdir = meta.readdir.bind(meta);
    t.mock.method(meta, 'readdir', (...args: Parameters<typeof readdir>) =>
      args[1].length === 0 ? readdir(...args) : Promise.reject(new FsError('ETIMEDOUT')),
    );
    await assert.rejects(site.alice.list('home'), { code: 'ECONNRESET' });
  });

  it('answers ranges and conditions as the other routes do', async () => {
    await site.alice.put('a', 'abcdef');
    const etag = (await site.alice.property('a', 'D:getetag'))!;
    assert.equal(String((await site.alice.ask('GET', 'a', { range: 'bytes=2-3' })).body), 'cd');
    assert.equal(await site.alice.status('GET', 'a', { 'if-none-match': etag }), 304);
    assert.equal(await site.alice.put('a', 'x', { 'if-none-match': '*' }), 412);
    assert.equal(await site.alice.put('a', 'x', { 'if-match': etag }), 204);
    assert.equal(await site.alice.status('DELETE', 'a', { 'if-match': etag }), 412);
    assert.deepEqual([await site.alice.status('GET', 'a/b'), await site.alice.put('a/b', '')], [404, 409]);
    assert.ok(site.gateway.server.stats().requests.some(({ kind }) => kind === 'PROPFIND'));
  });
});

describe('properties of WebDAV', () => {
  const site = new DavFixture();

  it('keeps the namespaces, attributes, language and text of a value', async () => {
    const value =
      '<y:b xmlns:y="urn:y" y:k="&quot;&#10;">&lt;<![CDATA[&amp;]]><toString xmlns=""/></y:b> 01 ';
    const body = `<propertyupdate xmlns="DAV:" xml:lang="de"><set><prop><a xmlns="urn:x">${value}</a></prop></set></propertyupdate>`;
    for (const name of ['a', 'b']) {
      await site.alice.put(`home/${name}`, '');
      multistatus(await site.alice.ask('PROPPATCH', `home/${name}`, {}, body));
    }
    await site.alice.set('home/b', `<x:long>${'l'.repeat(2000)}</x:long>`);
    const listed = multistatus(await site.alice.ask('PROPFIND', 'home', { depth: '1' }));
    for (const name of ['a', 'b']) {
      assert.equal(
        xmlText(listed.get(`/dav/home/${name}`)!.get('a')!.element),
        '<a xmlns="urn:x" xml:lang="de"><b xmlns="urn:y" xmlns:a0="urn:y" a0:k="&quot;&#10;">' +
          '&lt;&amp;amp;<toString xmlns=""/></b> 01 </a>',
      );
    }
  });

  it('changes nothing if one property is protected', async () => {
    assert.deepEqual(await site.alice.set('home', '<x:a>1</x:a><D:getetag>2</D:getetag>'), [424, 403]);
    assert.equal(await site.alice.property('home', 'x:a'), undefined);
  });

  it('loses none of several changes at the same time', async () => {
    const names = ['a', 'b', 'c', 'd', 'e'];
    await Promise.all(names.map((name) => site.alice.set('home', `<x:${name}>${name}</x:${name}>`)));
    assert.deepEqual(await Promise.all(names.map((name) => site.alice.property('home', `x:${name}`))), names);
  });

  for (const [step, call] of [
    ['set', 'setxattr'],
    ['remove', 'removexattr'],
  ] as const) {
    it(`keeps what another gateway sets during a request to ${step} one`, async (t) => {
      // The gateways of one process take turns, so the other one is only its client.
      const { meta, vfs: files } = site.gateway.other;
      const other = { tree: { meta, files }, ctx: ROOT };
      const added = { ns: 'urn:x', name: 'b', attributes: [], children: ['other'] };
      await site.alice.set('home', '<x:a>old</x:a>');
      const { vfs } = site.gateway.own;
      const { mock } = t.mock.method(vfs, call);
      mock.mockImplementationOnce(async (...args: unknown[]) => {
        await updateProperties(other, args[1] as Ino, (old) => [...old, added]);
        await Reflect.apply(vfs[call], vfs, args);
      });
      const body = setBody('<x:a>new</x:a>').replaceAll('D:set', `D:${step}`);
      multistatus(await site.alice.ask('PROPPATCH', 'home', {}, body));
      const values = [await site.alice.property('home', 'x:a'), await site.alice.property('home', 'x:b')];
      assert.deepEqual(values, [step === 'set' ? 'new' : undefined, 'other']);
    });
  }

  it('ignores what a mount has written into the attribute, unless it is a list of elements', async () => {
    const element = { ns: 'DAV:', name: 'getetag', attributes: [], children: ['forged'] };
    const values = [[{ ...element, name: 'a><forged' }], [element], { forged: 1 }].map((v) =>
      JSON.stringify(v),
    );
    for (const value of [...values, '<forged>', '['.repeat(60_000)]) {
      await site.files.xattrs.set('/home', 'user.dav.properties', value);
      const answer = await site.alice.ask('PROPFIND', '', { depth: '1' });
      assert.deepEqual([multistatus(answer).size, answer.body.includes('forged')], [2, false]);
    }
  });
});
