import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { FsError } from '../../../../src/base/errno.ts';
import { O_APPEND, O_RDWR } from '../../../../src/base/posix.ts';
import {
  bytes,
  Cluster,
  createFile,
  errnoOf,
  ROOT,
  readAll,
  SMALL,
  text,
} from '../../../support/mount/vfs-fixture.ts';

async function sharedLog() {
  const cluster = new Cluster();
  const { ino } = await createFile(cluster.mount().vfs, 'log');
  const writer = async () => {
    const { vfs, blocks } = cluster.mount(SMALL);
    const { handle } = await vfs.open(ROOT, ino, O_RDWR | O_APPEND);
    return {
      blocks,
      append: (line: string) => vfs.write(ROOT, ino, handle, 0, bytes(line)),
      read: async (length?: number) => text(await readAll(vfs, ino, handle, length)),
      sync: () => vfs.fsync(ROOT, ino, handle, false),
    };
  };
  return { hooks: cluster.meta.hooks, a: await writer(), b: await writer() };
}

const LONG = 'l'.repeat(40);

describe('a reader beside appenders', () => {
  it('sees an append only at its final place', async () => {
    const { a, b } = await sharedLog();
    await a.append('a');
    await b.append('b');
    assert.equal(await a.read(), 'a');
    await b.sync();
    assert.equal(await a.read(), 'ab');
  });

  it('commits nothing for a read before the appends', async () => {
    const { a, b } = await sharedLog();
    await a.append('old');
    await a.sync();
    await a.append('new');
    assert.deepEqual([await a.read(3), await b.read()], ['old', 'old']);
  });

  it('ends at the committed bytes if the appends never pause', async () => {
    const { a, b, hooks } = await sharedLog();
    await a.append('a');
    hooks.beforeCommit = async () => void (await a.append('a'));
    const seen = await a.read();
    assert.match(seen, /^a+$/);
    assert.equal(await b.read(), seen);
  });

  it('gets what was appended while it fetched a block', async () => {
    const { a, b } = await sharedLog();
    await b.append(LONG);
    await b.sync();
    a.blocks.hooks.beforeGet = async () => {
      a.blocks.hooks.beforeGet = () => {};
      await a.append('a');
    };
    assert.equal(await a.read(), `${LONG}a`);
  });

  it('reads appends that do not fit, and leaves the error to the writer', async () => {
    const { a } = await sharedLog();
    a.blocks.hooks.beforePut = () => Promise.reject(new FsError('ENOSPC'));
    await a.append(LONG);
    assert.equal(await a.read(), LONG);
    assert.equal(await errnoOf(a.append('a')), 'ENOSPC');
  });
});
