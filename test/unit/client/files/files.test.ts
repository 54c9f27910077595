import assert from 'node:assert/strict';
import { PassThrough, Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { beforeEach, describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { treeFiles } from '../../../../src/cli/commands/files/cluster-files.ts';
import { Files, VersionMismatch } from '../../../../src/client/files/files.ts';
import { rootedPath } from '../../../../src/client/files/tree-path.ts';
import type { WalkOptions } from '../../../../src/client/files/walk-tree.ts';
import { VFS_FAILED_FLUSH_ATTEMPTS_MAX } from '../../../../src/client/vfs/limits.ts';
import { bytes, Cluster, SMALL, settle, text } from '../../../support/mount/vfs-fixture.ts';

const codeOf = async (work: Promise<unknown>): Promise<string> => {
  try {
    await work;
    return 'done';
  } catch (error) {
    return (error as { code?: string }).code ?? (error as Error).name;
  }
};

describe('files by path', () => {
  let cluster: Cluster;
  let files: Files;
  let other: Files;

  beforeEach(() => {
    cluster = new Cluster();
    const client = (uid: number): Files => {
      const { meta, vfs } = cluster.mount();
      return new Files({ meta, files: vfs }, { uid, gid: uid });
    };
    files = client(1000);
    other = client(2000);
  });

  const content = async (path: string): Promise<string> => text(await other.readFile(path));
  const names = async (path: string): Promise<string[]> => {
    const found: string[] = [];
    for await (const { name } of other.list(path)) found.push(name);
    return found;
  };

  it('makes one directory for two clients, and lets only one of them make it exclusively', async () => {
    const both = (path: string, options = {}): Promise<string[]> =>
      Promise.all([files, other].map((each) => codeOf(each.mkdir(path, options))));
    assert.deepEqual(await both('/a/b/c', { parents: true }), ['done', 'done']);
    assert.deepEqual(await both('/a/d', { mayExist: true }), ['done', 'done']);
    assert.deepEqual((await both('/a/e')).sort(), ['EEXIST', 'done']);
    await files.symlink('a', '/link');
    await files.symlink('nothing', '/dangling');
    assert.deepEqual(await both('/link', { mayExist: true }), ['done', 'done']);
    assert.deepEqual(await both('/dangling', { mayExist: true }), ['EEXIST', 'EEXIST']);
  });

  it('neither removes nor moves the target of a link whose path ends with a slash', async () => {
    await files.write('/dir/file', 'content', { parents: true });
    await files.mkdir('/empty');
    await files.symlink('dir', '/link');
    await files.symlink('empty', '/other');
    assert.equal(await codeOf(files.remove('/link/', { recursive: true })), 'ENOTDIR');
    assert.equal(await codeOf(files.remove('/other/')), 'ENOTDIR');
    assert.equal(await codeOf(files.rename('/link/', '/moved')), 'ENOTDIR');
    assert.equal(await codeOf(files.rename('/dir', '/other/')), 'ENOTDIR');
    assert.deepEqual(await names('/'), ['dir', 'empty', 'link', 'other']);
    await files.rename('/dir/', '/moved/');
    assert.equal(await content('/moved/file'), 'content');
    await files.remove('/moved/', { recursive: true });
  });

  it('writes a file that other clients read, with its version', async () => {
    const written = await files.write('/a/b/file', 'content', { parents: true, mode: 0o600 });
    assert.equal(await content('a//b/./file'), 'content');
    const { version, mode, uid, size, type } = await other.stat('/a/b/file');
    assert.deepEqual([version, mode, uid, size, type], [written.version, 0o600, 1000, 7, 'file']);
  });

  it('replaces a file as a whole, and keeps its owner and mode', async () => {
    await files.write('file', 'a long old content', { mode: 0o640 });
    const reading = other.read('file');
    await reading.next();
    await other.write('file', 'new');
    assert.equal(await content('file'), 'new');
    const { uid, mode } = await files.stat('file');
    assert.deepEqual([uid, mode], [1000, 0o640]);
    await reading.return();
  });

  it('a source that fails leaves the old file', async () => {
    await files.write('file', 'old');
    async function* broken(): AsyncGenerator<Uint8Array, void> {
      yield bytes('half');
      throw new Error('the source has failed');
    }
    await assert.rejects(files.write('file', broken()), /the source has failed/);
    assert.equal(await content('file'), 'old');
    assert.deepEqual(await names('/'), ['file']);
  });

  it('writes only to the expected version', async () => {
    const { version } = await files.write('file', 'one', { ifVersion: null });
    assert.equal(await codeOf(files.write('file', 'x', { ifVersion: null })), 'VersionMismatch');
    await files.write('file', 'two', { ifVersion: version });
    assert.equal(await codeOf(files.write('file', 'three', { ifVersion: version })), 'VersionMismatch');
    await assert.rejects(other.remove('file', { ifVersion: version }), VersionMismatch);
    assert.equal(await content('file'), 'two');
    await other.remove('file', { ifVersion: (await other.stat('file')).version });
    assert.equal(await codeOf(files.stat('file')), 'ENOENT');
  });

  it('updates of several clients are all there', async () => {
    const add = (client: Files): Promise<unknown> =>
      client.update('counter', (old) => String(Number(old === undefined ? 0 : text(old)) + 1));
    await Promise.all([files, other, files, other, files, other].map(add));
    assert.equal(await content('counter'), '6');
  });

  it('reads a range, and changes an open file in place', async () => {
    await files.write('file', '0123456789');
    const parts: string[] = [];
    for await (const part of files.read('file', { start: 2, end: 5 })) parts.push(text(part));
    assert.equal(parts.join(''), '234');
    const file = await files.open('file', { write: true });
    await file.write(8, bytes('abcd'));
    assert.equal((await file.attributes()).size, 12);
    await file.truncate(11);
    await file.close();
    assert.equal(await content('file'), '01234567abc');
  });

  it('makes, lists, renames and removes names', async () => {
    await files.mkdir('/d/e', { parents: true });
    await files.mkdir('/d/e', { parents: true });
    assert.equal(await codeOf(files.mkdir('/d/e')), 'EEXIST');
    await files.write('/d/e/f', 'x');
    await files.symlink('e/f', '/d/s');
    await files.link('/d/e/f', '/d/h');
    assert.deepEqual(await names('/d'), ['e', 'h', 's']);
    assert.equal(await content('/d/s'), 'x');
    assert.equal(
      await codeOf(files.setAttributes('/d/s', { mode: 0o700 }, { followLinks: false })),
      'EOPNOTSUPP',
    );
    assert.equal((await other.stat('/d/s', { followLinks: false })).target, 'e/f');
    assert.equal((await other.stat('/d/h')).links, 2);
    await other.rename('/d/h', '/d/i');
    assert.equal(await codeOf(files.rename('/d/i', '/d/s', { noReplace: true })), 'EEXIST');
    assert.equal(await codeOf(files.remove('/d')), 'ENOTEMPTY');
    assert.equal(await codeOf(files.remove('/d/s', { directory: true })), 'ENOTDIR');
    await files.remove('/d', { recursive: true });
    assert.deepEqual(await names('/'), []);
  });

  it('copies a file, and walks a tree', async () => {
    await files.write('/a/big', 'x'.repeat(20_000), { parents: true, mode: 0o755 });
    await files.write('/a/small', 'small');
    await files.copy('/a/big', '/b/copy', { parents: true });
    await files.copy('/a/small', '/b/big');
    assert.equal(await content('/b/copy'), 'x'.repeat(20_000));
    assert.equal(await content('/b/big'), 'small');
    assert.equal((await other.stat('/b/copy')).mode, 0o755);
    const paths: string[] = [];
    for await (const { path } of other.walk('/')) paths.push(text(path));
    assert.deepEqual(paths, ['/a', '/a/big', '/a/small', '/b', '/b/big', '/b/copy']);
  });

  it('takes streams of bytes and of text', async () => {
    await files.write('file', Readable.from([Buffer.from('by'), 'tes, ']));
    await files.write('web', new Blob(['web stream']).stream());
    assert.equal(await content('file'), 'bytes, ');
    assert.equal(await other.readText('web'), 'web stream');
    const copy = new PassThrough();
    await Promise.all([pipeline(other.read('file'), copy), buffer(copy)]).then(([, read]) =>
      assert.equal(read.toString(), 'bytes, '),
    );
  });

  it('keeps extended attributes', async () => {
    await files.write('file', '');
    assert.equal(await files.xattrs.get('file', 'user.note'), undefined);
    await files.xattrs.set('file', 'user.note', 'a note');
    assert.equal(text((await other.xattrs.get('file', 'user.note'))!), 'a note');
    assert.deepEqual(await other.xattrs.list('file'), ['user.note']);
    await other.xattrs.remove('file', 'user.note');
    assert.deepEqual(await files.xattrs.list('file'), []);
    assert.equal(await codeOf(files.xattrs.remove('file', 'user.note')), 'ENODATA');
    assert.equal(await codeOf(files.xattrs.set('file', 'note', '')), 'EOPNOTSUPP');
  });

  it('errors name the path and say what happened', async () => {
    await files.write('/d/file', '', { parents: true });
    const errorOf = async (work: Promise<unknown>): Promise<unknown> => {
      const { code, path, message } = await work.then(
        () => assert.fail('it must throw'),
        (error: FsError) => error,
      );
      assert.equal(message.startsWith(`${code}: `) && message.endsWith(`, '${path}'`), true, message);
      return [code, path];
    };
    assert.deepEqual(await errorOf(files.stat('/absent')), ['ENOENT', '/absent']);
    assert.deepEqual(await errorOf(files.readFile(bytes('/d'))), ['EISDIR', '/d']);
    assert.deepEqual(await errorOf(files.mkdir('/d')), ['EEXIST', '/d']);
    assert.deepEqual(await errorOf(files.remove('/d')), ['ENOTEMPTY', '/d']);
    assert.deepEqual(await errorOf(files.rename('/absent', '/x')), ['ENOENT', '/absent']);
    assert.deepEqual(await errorOf(files.rename('/d', '/d/file')), ['EINVAL', '/d/file']);
    assert.deepEqual(await errorOf(files.list('/d/file').next()), ['ENOTDIR', '/d/file']);
    assert.deepEqual(await errorOf(files.write('/absent/file', '')), ['ENOENT', '/absent/file']);
    await assert.rejects(files.write('/d/file', '', { ifVersion: null }), { path: '/d/file' });
  });

  it('an aborted call throws the reason and changes nothing', async () => {
    await files.write('file', 'old');
    const controller = new AbortController();
    async function* endless(): AsyncGenerator<Uint8Array, void> {
      for (;;) {
        yield bytes('x');
        controller.abort(new Error('enough'));
      }
    }
    await assert.rejects(files.write('file', endless(), { signal: controller.signal }), /^Error: enough$/);
    assert.equal(await content('file'), 'old');
  });

  it('a part of the tree has no way out', async () => {
    await files.write('/secret', 'secret');
    await files.write('/part/own/file', 'own', { parents: true });
    await files.symlink('../../../../secret', '/part/own/up');
    await files.symlink('/secret', '/part/absolute');
    await files.symlink('../own/file', '/part/own/inside');
    await files.symlink('/own', '/part/folder');
    const part = await other.below('/part');
    assert.equal(await part.readText('/own/inside'), 'own');
    assert.equal(await part.readText('folder/file'), 'own');
    assert.equal(await codeOf(part.readFile('/own/up')), 'ENOENT');
    assert.equal(await codeOf(part.readFile('/absolute')), 'ENOENT');
    await part.write('/own/up', 'kept inside');
    assert.equal(await content('/part/secret'), 'kept inside');
    assert.equal(await content('/secret'), 'secret');
    assert.equal(await codeOf(part.remove('/', { recursive: true })), 'EBUSY');
    assert.equal(await codeOf(part.rename('/own', '/../x')), 'EINVAL');
  });

  it('follows no link below a directory if it is told so', async () => {
    await files.write('/part/own/file', 'own', { parents: true });
    await files.symlink('own', '/part/folder');
    await files.symlink('own/file', '/part/link');
    const part = await other.below('/part', { followLinks: false });
    assert.equal((await part.stat('link')).type, 'symlink');
    assert.equal(await codeOf(part.readFile('link')), 'EOPNOTSUPP');
    assert.equal(await codeOf(part.write('link', 'new')), 'EEXIST');
    assert.equal(await codeOf(part.write('folder/new', 'new')), 'ENOTDIR');
    assert.equal(await codeOf(part.rename('own/file', 'folder/moved')), 'ENOTDIR');
    assert.equal(await codeOf(part.remove('folder/file')), 'ENOTDIR');
    assert.equal(await content('/part/own/file'), 'own');
  });

  it('walks the same tree with directories ahead, and ends at a depth', async () => {
    for (const name of ['a/b/c/1', 'a/b/2', 'a/3', 'd/e/4', 'd/f/5', 'g/6']) {
      await files.write(name, '', { parents: true });
    }
    const walk = async (options: WalkOptions): Promise<string[]> => {
      const paths: string[] = [];
      for await (const { path } of other.walk('/', options)) paths.push(text(path));
      return paths;
    };
    const all = await walk({});
    assert.equal(all.length, 13);
    assert.deepEqual(await walk({ directoriesAhead: 3 }), all);
    const shallow = all.filter((path) => path.split('/').length <= 3);
    assert.deepEqual(await walk({ directoriesAhead: 3, depthMax: 2 }), shallow);
  });

  it('gives a file its mode and times with its name', async () => {
    const mtime = { sec: 1_000_000, nsec: 123_456_789 };
    await files.write('file', 'old');
    await files.write('file', 'x'.repeat(20_000), { attributes: { mode: 0o4711, mtime } });
    await files.copy('file', 'copy', { preserve: true });
    for (const name of ['file', 'copy']) {
      const { mode, modified, size } = await other.stat(name);
      assert.deepEqual([mode, modified.getTime(), size], [0o4711, 1_000_000_123, 20_000], name);
    }
  });

  it('a walk and its root have one form of a path', async () => {
    await files.write('/a/b/c', '', { parents: true });
    const paths: string[] = [];
    for await (const { path } of other.walk('./a//b/.')) paths.push(text(path));
    assert.deepEqual(paths, ['/a/b/c']);
    assert.equal(text(rootedPath('./a//b/.')), '/a/b');
    const copied: string[] = [];
    for await (const { path } of treeFiles(other, './a//b/.')) copied.push(text(path));
    assert.deepEqual(copied, ['', '/c']);
  });

  it('keeps the old file if the write-back has dropped a part of the new one', async (t) => {
    await files.write('file', 'old');
    const { meta, vfs, blocks } = cluster.mount(SMALL);
    t.mock.method(vfs.bodies, 'take', () => false);
    const writer = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
    async function* slow(): AsyncGenerator<Uint8Array, void> {
      blocks.hooks.beforePut = () => Promise.reject(new FsError('EIO'));
      yield new Uint8Array(200).fill(1);
      // Other writes need the memory, so they try to flush this file too.
      const pieces = Array.from({ length: 32 }, () => new Uint8Array(64).fill(2));
      for (let i = 0; i < VFS_FAILED_FLUSH_ATTEMPTS_MAX; i++) await codeOf(writer.write('another', pieces));
      blocks.hooks.beforePut = () => undefined;
    }
    assert.equal(await codeOf(writer.write('file', slow())), 'EIO');
    assert.equal(await content('file'), 'old');
  });

  it('reads and updates a file that is replaced between its lookup and its opening', async () => {
    await files.write('file', 'old');
    const { meta, vfs } = cluster.mount();
    const reader = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
    const open = vfs.open.bind(vfs);
    const beforeOpen = (change: () => Promise<unknown>): void => {
      vfs.open = async (...call) => {
        vfs.open = open;
        await change();
        return await open(...call);
      };
    };
    beforeOpen(() => files.write('file', 'new'));
    assert.equal(await reader.readText('file'), 'new');
    beforeOpen(() => files.write('file', 'newer'));
    await reader.update('file', (old) => `${text(old!)} still`);
    assert.equal(await content('file'), 'newer still');
    beforeOpen(() => files.remove('file'));
    assert.equal(await codeOf(reader.readText('file')), 'ENOENT');
  });

  it('ends the removal of a tree in which another directory takes the name of one', async () => {
    const removeWhileSwapping = async (swapped: string): Promise<string> => {
      await files.write(`${swapped}/old`, '', { parents: true });
      const { meta, vfs } = cluster.mount();
      const rmdir = vfs.rmdir.bind(vfs);
      let calls = 0;
      vfs.rmdir = async (...call) => {
        assert.ok(++calls < 20, 'it does not end');
        if (calls === 1) {
          await other.rename(swapped, '/moved');
          await other.write(`${swapped}/new`, '', { parents: true });
        }
        await rmdir(...call);
      };
      const remover = new Files({ meta, files: vfs }, { uid: 0, gid: 0 });
      return await codeOf(remover.remove('/top', { recursive: true }));
    };
    assert.equal(await removeWhileSwapping('/top/inner'), 'done');
    assert.deepEqual(await names('/'), ['moved']);
    assert.equal(await removeWhileSwapping('/top'), 'ENOTEMPTY');
    assert.deepEqual(await names('/top'), ['new']);
  });

  it('throws the error of a stream that fails before it is read', async () => {
    const source = new PassThrough();
    const writing = files.write('file', source);
    // As `createReadStream` of a missing file does. Without a listener, `emit` throws.
    const error = new Error('the source has failed');
    source.emit('error', error);
    source.destroy(error);
    await assert.rejects(writing, error);
    assert.deepEqual(await names('/'), []);
  });

  it('a signal ends a write whose source stalls', async () => {
    await files.write('file', 'old');
    const controller = new AbortController();
    const source = new PassThrough();
    source.write('half');
    const outcome = files.write('file', source, { signal: controller.signal }).catch(String);
    await settle();
    controller.abort(new Error('enough'));
    assert.equal(await Promise.race([outcome, settle()]), 'Error: enough');
    assert.equal(await content('file'), 'old');
  });

  it('refuses what no path can mean', async () => {
    await files.write('file', '');
    assert.equal(await codeOf(files.stat('a/../file')), 'EINVAL');
    assert.equal(await codeOf(files.stat('file/')), 'ENOTDIR');
    assert.equal(await codeOf(files.readFile('/')), 'EISDIR');
    assert.equal(await codeOf(files.remove('/', { recursive: true })), 'EBUSY');
    assert.equal(await codeOf(files.write('x'.repeat(300), '')), 'ENAMETOOLONG');
    assert.equal(await codeOf(files.list('file').next()), 'ENOTDIR');
  });
});
