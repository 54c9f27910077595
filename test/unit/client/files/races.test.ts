import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Files } from '../../../../src/client/files/files.ts';
import { Cluster, errnoOf } from '../../../support/mount/vfs-fixture.ts';

type Action = (files: Files) => Promise<unknown>;

/** The errors of `call`, if another client runs `change` before any one of its requests. */
async function errorsOf(call: Action, change: Action): Promise<string[]> {
  const errors = new Set<string>();
  for (let at = 0; ; at++) {
    const cluster = new Cluster();
    const [own, others] = [cluster.mount(), cluster.mount()];
    const files = new Files({ meta: own.meta, files: own.vfs }, { uid: 0, gid: 0 });
    const other = new Files({ meta: others.meta, files: others.vfs }, { uid: 0, gid: 0 });
    await other.write('/top/inner/file', 'old', { parents: true });
    await other.xattrs.set('/top/inner/file', 'user.a', 'value');
    let requests = 0;
    const before = async (client: unknown): Promise<void> => {
      if (client !== own.meta || requests++ !== at) return;
      await errnoOf(change(other));
      await cluster.meta.reapOrphans();
    };
    Object.assign(cluster.meta.hooks, { beforeRead: before, beforeCommit: before });
    const code = await errnoOf(call(files));
    if (requests <= at) return [...errors];
    if (code !== undefined) errors.add(code);
  }
}

const FILE = '/top/inner/file';
const removeTop: Action = (files) => files.remove('/top', { recursive: true });

describe('a call by path, while another client changes the path', () => {
  const calls: Record<string, Action> = {
    stat: (files) => files.stat(FILE),
    setAttributes: (files) => files.setAttributes(FILE, { mode: 0o600 }),
    'xattrs.get': (files) => files.xattrs.get(FILE, 'user.a'),
    'xattrs.list': (files) => files.xattrs.list(FILE),
    'xattrs.set': (files) => files.xattrs.set(FILE, 'user.a', 'new'),
    'xattrs.remove': (files) => files.xattrs.remove(FILE, 'user.a'),
  };
  for (const [name, call] of Object.entries(calls)) {
    it(`${name} finds the new file, or none`, async () => {
      const replace: Action = (files) =>
        files.write(FILE, 'new', { prepare: (file) => file.setXattr('user.a', Uint8Array.of(1)) });
      assert.deepEqual(await errorsOf(call, replace), []);
      assert.deepEqual(await errorsOf(call, (files) => files.remove(FILE)), ['ENOENT']);
      assert.deepEqual(await errorsOf(call, removeTop), ['ENOENT']);
    });
  }
});

describe('the removal of a tree', () => {
  const removeInner: Action = (files) => files.remove('/top/inner', { recursive: true });
  const removeAll: Action = async (files) => {
    await removeTop(files);
    assert.equal(await files.exists('/top'), false);
  };

  it('goes on if another client removes a part of it, or all', async () => {
    assert.deepEqual(await errorsOf(removeAll, removeInner), []);
    assert.deepEqual(await errorsOf(removeAll, removeTop), ['ENOENT']);
  });

  it('goes on if a file takes the name of a directory in it', async () => {
    const replace: Action = (files) => removeInner(files).then(() => files.write('/top/inner', ''));
    assert.deepEqual(await errorsOf(removeAll, replace), []);
  });
});
