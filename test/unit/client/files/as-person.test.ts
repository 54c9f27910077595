import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { Files } from '../../../../src/client/files/files.ts';
import { asPerson } from '../../../../src/client/files/person/as-person.ts';
import { identityOf } from '../../../../src/core/access/person.ts';
import { formatAcl } from '../../../../src/core/namespace/posix-acl.ts';
import { bytes, Cluster, ROOT } from '../../../support/mount/vfs-fixture.ts';
import { acl } from '../../../support/namespace/acls.ts';

const ANN = identityOf(1001, 1001, [2000]);
const DENIED = { code: 'EACCES' };
const NOT_OWNER = { code: 'EPERM' };

/** Root prepares the tree through another client. A name that ends with a slash is a directory. */
async function treeWith(inodes: Record<string, readonly [mode: number, uid?: number, gid?: number]>) {
  const cluster = new Cluster();
  const [own, other] = [cluster.mount(), cluster.mount()];
  const root = new Files({ meta: other.meta, files: other.vfs }, ROOT.caller);
  await root.setAttributes('/', { mode: 0o755 });
  for (const [path, [mode, uid = 1002, gid = 1002]] of Object.entries(inodes)) {
    await (path.endsWith('/') ? root.mkdir(path) : root.write(path, 'old'));
    await root.setAttributes(path, { uid, gid });
    await root.setAttributes(path, { mode });
  }
  const tree = asPerson({ meta: own.meta, files: own.vfs }, ANN);
  return { root, tree, ann: new Files(tree, ROOT.caller) };
}

async function namesIn(files: Files, path: string): Promise<string[]> {
  const names: string[] = [];
  for await (const { name } of files.list(path)) names.push(name);
  return names;
}

describe('the tree of a person', () => {
  it('needs search permission on each step, and hides whether a name exists', async () => {
    const { ann, root } = await treeWith({ 'a/': [0o700], 'a/b/': [0o777], 'a/b/f': [0o666] });
    await root.symlink('/a/b/f', 'link');
    for (const path of ['a/b/f', 'a/missing', 'link']) await assert.rejects(ann.stat(path), DENIED);
    await root.setAttributes('a', { mode: 0o711 });
    assert.equal(await ann.readText('link'), 'old');
    await assert.rejects(namesIn(ann, 'a'), DENIED);
    await root.setAttributes('a', { mode: 0o744 });
    await assert.rejects(namesIn(ann, 'a'), DENIED);
  });

  it('reads content and attributes by mode, groups and access list', async () => {
    const { ann, root, tree } = await treeWith({ shut: [0o640], group: [0o640, 1002, 2000] });
    await root.xattrs.set('shut', 'user.note', 'x');
    await root.xattrs.set('group', 'trusted.note', 'x');
    const ino = (await ann.stat('shut')).ino as Ino;
    assert.equal(await ann.readText('group'), 'old');
    assert.deepEqual(await ann.xattrs.list('group'), []);
    await assert.rejects(ann.readText('shut'), DENIED);
    await assert.rejects(ann.xattrs.get('shut', 'user.note'), DENIED);
    await assert.rejects(tree.meta.getChunks(ino, 0, 1), DENIED);
    await assert.rejects(tree.files.readWhole({ size: 3, file: { ino, version: 1 } }), DENIED);
    assert.equal((await tree.meta.getxattrs([ino], bytes('user.note')))[0]?.length, 0);
    const list = formatAcl(acl('u::rw-,u:1001:r--,g::---,m::r--,o::---'));
    await root.xattrs.set('shut', 'system.posix_acl_access', list);
    assert.equal(await ann.readText('shut'), 'old');
  });

  it('replaces content by the right to the file, and keeps its owner', async () => {
    const { ann } = await treeWith({ open: [0o664, 1002, 2000], 'all/': [0o777], 'all/shut': [0o644] });
    const { uid, gid, mode } = await ann.write('open', 'new');
    assert.deepEqual([uid, gid, mode, await ann.readText('open')], [1002, 2000, 0o664, 'new']);
    await assert.rejects(ann.write('all/shut', 'new'), DENIED);
    await assert.rejects(ann.write('new', 'new'), DENIED);
    await assert.rejects(ann.mkdir('new'), DENIED);
    assert.equal((await ann.write('all/new', 'new')).uid, ANN.uid);
  });

  it('honours the sticky bit, and leaves chmod and chown to the owner', async () => {
    const { ann } = await treeWith({ 'tmp/': [0o1777], 'tmp/his': [0o666], 'tmp/hers': [0o600, 1001] });
    await assert.rejects(ann.remove('tmp/his'), NOT_OWNER);
    await assert.rejects(ann.rename('tmp/hers', 'tmp/his'), NOT_OWNER);
    await assert.rejects(ann.setAttributes('tmp/his', { mode: 0o777 }), NOT_OWNER);
    await assert.rejects(ann.setAttributes('tmp/hers', { uid: 1002 }), NOT_OWNER);
    assert.equal((await ann.setAttributes('tmp/hers', { gid: 2000 })).gid, 2000);
    await ann.remove('tmp/hers');
  });

  it('does not truncate through a handle for reading', async () => {
    const { ann } = await treeWith({ file: [0o644] });
    await using file = await ann.open('file');
    await assert.rejects(file.truncate(0), DENIED);
  });

  it('checks each change of a transaction', async () => {
    const { tree } = await treeWith({ file: [0o644] });
    const entry = { parent: ROOT_INO, name: bytes('file') };
    const old = (await tree.meta.lookup(entry.parent, entry.name))!;
    const marks = { mode: 0o644 };
    for (const change of [
      { type: 'remove' },
      { type: 'rename', newName: bytes('other') },
      { type: 'mkdir', mode: 0o755 },
      { type: 'mark', old, marks: { mode: 0o666 } },
      { type: 'write', old, content: { size: 0 }, oldMarks: undefined, newMarks: marks },
    ] as const) {
      await assert.rejects(tree.files.transact(ROOT, [], [{ entry, ...change }]), { code: /EACCES|EPERM/ });
    }
  });
});
