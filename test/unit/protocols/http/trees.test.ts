import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import path from 'node:path';
import { buffer } from 'node:stream/consumers';
import { after, before, describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { Files } from '../../../../src/client/files/files.ts';
import { formatAcl } from '../../../../src/core/namespace/posix-acl.ts';
import type { HttpRequest, HttpStream } from '../../../../src/ports/http.ts';
import { archiveTree } from '../../../../src/protocols/http/routes/tree.ts';
import { GatewayFixture } from '../../../support/mount/gateway-fixture.ts';
import { bytes, ROOT, settle } from '../../../support/mount/vfs-fixture.ts';
import { acl } from '../../../support/namespace/acls.ts';

let fixture: GatewayFixture;
before(async () => {
  fixture = await GatewayFixture.start();
  for (const file of ['docs/Report.txt', 'docs/old/report%20%FF', 'docs/old/caf%C3%A9', 'other/report']) {
    await fixture.ask(`/v1/files/${file}?parents`, { method: 'PUT', body: `content of ${file}` });
  }
});
after(() => fixture.close());

describe('GET /v1/search', () => {
  const search = async (query: string): Promise<Record<string, unknown>[]> => {
    const { status, body } = await fixture.ask(`/v1/search/${query}`);
    assert.equal(status, 200, body.toString());
    return body
      .toString()
      .trim()
      .split('\n')
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  };

  it('finds names below a folder, whatever their case', async () => {
    const lines = await search('docs?name=REPORT');
    assert.deepEqual(
      lines.map((line) => line['path']),
      ['/docs/Report.txt', '/docs/old/report%20%FF', undefined],
    );
    assert.deepEqual(lines.at(-1), { looked: 4, complete: true });
    assert.equal(lines[0]?.['size'], 'content of docs/Report.txt'.length);
  });

  it('finds a letter with an accent in both of its forms', async () => {
    assert.equal(
      (await search(`?name=${encodeURIComponent('cafe\u0301')}`))[0]?.['path'],
      '/docs/old/caf%C3%A9',
    );
  });

  it('says when there are more results', async () => {
    assert.deepEqual(await search('?name=report&limit=1').then((lines) => lines.at(-1)?.['complete']), false);
  });

  it('refuses an absent folder, and an empty text', async () => {
    assert.equal((await fixture.ask('/v1/search/absent?name=x')).status, 404);
    assert.equal((await fixture.ask('/v1/search/docs')).status, 400);
  });
});

describe('GET /v1/archive', () => {
  const unpacked = async (query: string): Promise<(file: string) => string> => {
    const { status, headers, body } = await fixture.ask(`/v1/archive/${query}`);
    assert.equal(status, 200, body.toString());
    assert.match(String(headers['content-disposition']), /^attachment; filename="docs\.zip"/);
    const folder = mkdtempSync(path.join(tmpdir(), 'ringfs-archive-'));
    after(() => rmSync(folder, { recursive: true }));
    const zip = path.join(folder, 'a.zip');
    writeFileSync(zip, body);
    execFileSync('python3', ['-m', 'zipfile', '-e', zip, folder]);
    return (file) => readFileSync(path.join(folder, file), 'utf8');
  };

  it('gives a folder as a ZIP file', async () => {
    const read = await unpacked('docs');
    assert.equal(read('Report.txt'), 'content of docs/Report.txt');
    assert.equal(read('old/café'), 'content of docs/old/caf%C3%A9');
  });

  it('has a symbolic link as a link, and for a shared link only if it points inside', async () => {
    await fixture.put('linked/file?parents', 'x');
    const { vfs, meta } = fixture.own;
    const directory = (await meta.lookup(ROOT_INO, bytes('linked')))!.ino as Ino;
    const targets = { inside: './sub/x', latest: '../elsewhere', rooted: '/file', round: 'inside/../..' };
    for (const [name, to] of Object.entries(targets)) {
      await vfs.symlink(ROOT, directory, bytes(name), bytes(to));
    }
    const list = `import io, sys, zipfile
z = zipfile.ZipFile(io.BytesIO(sys.stdin.buffer.read()))
print(*((i.filename, i.external_attr >> 28 == 10, z.read(i)) for i in z.infolist()))`;
    const members = (input: Buffer) => execFileSync('python3', ['-c', list], { input }).toString().trim();
    const file = "('file', False, b'x')";
    const links = Object.entries(targets).map(([name, to]) => `('${name}', True, b'${to}')`);
    const { body } = await fixture.ask('/v1/archive/linked');
    assert.equal(members(body), [file, ...links].join(' '));
    const { context } = fixture.gateway;
    const request = { rest: '', search: '', signal: new AbortController().signal } as HttpRequest;
    const shared = await archiveTree(context.ofLink(directory, []), request);
    const stream = shared.body as HttpStream;
    assert.equal(members(await buffer(stream).finally(() => stream.close())), `${file} ${links[0]}`);
  });

  it('closes its file if the client disconnects', async () => {
    await fixture.put('large/file?parents', Buffer.alloc(24 << 20, 7));
    const request = fixture.open('/v1/archive/large');
    request.on('error', () => undefined).end();
    await once(request, 'response');
    const handles = (): number => fixture.own.vfs.stats().handles;
    while (handles() === 0) await settle();
    request.destroy();
    while (fixture.gateway.context.places.used > 0) await settle();
    await settle();
    assert.equal(handles(), 0);
  });

  it('leaves out a file that is deleted after the listing', async (t) => {
    for (const name of ['a', 'b', 'c']) await fixture.put(`busy/docs/${name}?parents`, name);
    const { vfs } = fixture.own;
    const open = vfs.open.bind(vfs);
    t.mock.method(vfs, 'open').mock.mockImplementationOnce(async (...args) => {
      await fixture.ask('/v1/files/busy/docs/b', { method: 'DELETE' });
      return await open(...args);
    });
    const read = await unpacked('busy/docs');
    assert.deepEqual([read('a'), read('c')], ['a', 'c']);
    assert.throws(() => read('b'), /ENOENT/);
  });

  it('does not pass for complete if its folder is moved', async (t) => {
    for (const name of ['a', 'b']) await fixture.put(`moving/${name}?parents`, name);
    const { vfs } = fixture.own;
    const open = vfs.open.bind(vfs);
    t.mock.method(vfs, 'open').mock.mockImplementationOnce(async (...args) => {
      await fixture.ask('/v1/rename', { method: 'POST', body: '{"from": "moving", "to": "moved"}' });
      return await open(...args);
    });
    await assert.rejects(fixture.ask('/v1/archive/moving'));
  });

  it('resets a connection of HTTP/1.0 after a failure, since its end would pass for complete', async (t) => {
    await fixture.put('broken/a?parents', Buffer.alloc(4 << 20));
    const { vfs } = fixture.own;
    const read = vfs.read.bind(vfs);
    const socket = connect(fixture.port, '127.0.0.1');
    const begun = once(socket, 'data');
    const { mock } = t.mock.method(vfs, 'read', () => begun.then(() => Promise.reject(new Error('broken'))));
    mock.mockImplementationOnce(read);
    socket.write('GET /v1/archive/broken HTTP/1.0\r\nhost: localhost\r\n\r\n');
    await assert.rejects(once(socket, 'end'), { code: 'ECONNRESET' });
  });

  it('gives no entry a more open mode than its source has', async () => {
    const { meta, vfs } = fixture.other;
    const files = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
    await files.mkdir('/modes/private', { parents: true, mode: 0o700 });
    for (const mode of [0o600, 0o4755, 0o666]) await files.write(`/modes/${mode.toString(8)}`, '', { mode });
    const shared = formatAcl(acl('u::rw-,u:7:rw-,g::---,m::rw-,o::---'));
    await files.xattrs.set('/modes/666', 'system.posix_acl_access', shared);
    const list = `import io, sys, zipfile
for i in zipfile.ZipFile(io.BytesIO(sys.stdin.buffer.read())).infolist():
    print(i.filename, '%o' % (i.external_attr >> 16))`;
    const { body: input } = await fixture.ask('/v1/archive/modes');
    assert.equal(
      execFileSync('python3', ['-c', list], { input, encoding: 'utf8' }),
      '4755 100755\n600 100600\n666 100600\nprivate/ 40700\n',
    );
  });

  it('gives the nearest year to a time that ZIP cannot hold', async () => {
    for (const [year, expected] of [
      [1970, 1980],
      [2001, 2001],
      [2200, 2107],
    ] as const) {
      await fixture.put(`times/file?parents&modified=${Date.UTC(year, 5)}`, 'x');
      const { body } = await fixture.ask('/v1/archive/times');
      // The date of the first local header has the year in its upper seven bits.
      assert.equal(1980 + (body.readUInt16LE(12) >> 9), expected);
    }
  });

  it('has an entry once, however often it is chosen', async () => {
    const read = await unpacked('docs?path=old/caf%25C3%25A9&path=old&path=old');
    assert.equal(read('old/café'), 'content of docs/old/caf%C3%A9');
  });

  it('gives only the chosen entries', async () => {
    const read = await unpacked(`docs?path=old/${encodeURIComponent('caf%C3%A9')}`);
    assert.equal(read('old/café'), 'content of docs/old/caf%C3%A9');
    assert.throws(() => read('Report.txt'), /ENOENT/);
  });
});
