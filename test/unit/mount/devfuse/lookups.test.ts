import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { OPCODE } from '../../../../mount/devfuse/protocol/constants.ts';
import { ERRNO, FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { CTX, Harness, inoOf } from '../../../support/mount/dispatcher-harness.ts';
import { cstrings, fuseRequest, u32s, u64s } from '../../../support/mount/fuse-requests.ts';

const mkdir = async (h: Harness, name: string, nodeId = 1) =>
  inoOf(await h.call(OPCODE.MKDIR, Buffer.concat([u32s(0o755, 0), cstrings(name)]), { nodeId }));
const lookup = async (h: Harness, nodeId: number, name: string, pid = 1) =>
  inoOf(await h.call(OPCODE.LOOKUP, cstrings(name), { nodeId, pid }));
const getattr = async (h: Harness, nodeId: number) => {
  const { body } = await h.call(OPCODE.GETATTR, u64s(0, 0), { nodeId });
  return { ino: Number(body.readBigUInt64LE(16)), isKept: body.readBigUInt64LE(0) > 0 };
};
const moveElsewhere = (h: Harness, from: number, name: string, to: number) =>
  h.fileSystem.rename(CTX, from as Ino, Buffer.from(name), to as Ino, Buffer.from(name), 0);

describe('a directory that another mount has moved', () => {
  async function moved() {
    const h = await new Harness().initialized();
    const [ino, other, parent] = [await mkdir(h, 'd'), await mkdir(h, 'e'), await mkdir(h, 'p')];
    for (const name of 'de') await moveElsewhere(h, ROOT_INO, name, parent);
    assert.equal(await lookup(h, parent, 'd'), ino);
    return { h, ino, other, parent };
  }

  it('keeps its node id once the thread has used it', async () => {
    const { h, ino, parent } = await moved();
    await getattr(h, ino);
    assert.deepEqual([await lookup(h, parent, 'd'), await lookup(h, parent, 'd')], [ino, ino]);
  });

  it('gets a lasting alias if the same thread asks again, and no reference is lost', async () => {
    const { h, ino, parent } = await moved();
    assert.equal(await lookup(h, parent, 'd', 2), ino);
    const references = h.fileSystem.lookupCount();
    const alias = await lookup(h, parent, 'd');
    assert.notEqual(alias, ino);
    assert.equal(await lookup(h, parent, 'd', 3), alias);
    for (let left = 2; left > 0; left--) {
      for (const nodeId of [alias, ino]) assert.deepEqual(await getattr(h, nodeId), { ino, isKept: false });
      h.send(fuseRequest(OPCODE.FORGET, u64s(1), { nodeId: alias }));
    }
    assert.equal(h.fileSystem.lookupCount(), references);
    assert.deepEqual(await getattr(h, ino), { ino, isKept: true });
  });

  it('gets an alias at once in a call that has begun anew', async () => {
    const { h, other, parent } = await moved();
    await lookup(h, parent, 'd');
    assert.notEqual(await lookup(h, parent, 'e'), other);
  });

  it('gets an alias below its former child', async () => {
    const h = await new Harness().initialized();
    const outer = await mkdir(h, 'outer');
    const inner = await mkdir(h, 'inner', outer);
    await moveElsewhere(h, outer, 'inner', ROOT_INO);
    await moveElsewhere(h, ROOT_INO, 'outer', inner);
    assert.notEqual(await lookup(h, inner, 'outer'), outer);
  });

  it('is noticed if it goes back to where a program here has taken it from', async () => {
    const h = await new Harness().initialized();
    const [ino, parent] = [await mkdir(h, 'd'), await mkdir(h, 'p')];
    await h.call(OPCODE.RENAME, Buffer.concat([u64s(parent), cstrings('d', 'd')]));
    assert.deepEqual([await lookup(h, parent, 'd'), await lookup(h, parent, 'd')], [ino, ino]);
    await moveElsewhere(h, parent, 'd', ROOT_INO);
    assert.equal(await lookup(h, ROOT_INO, 'd'), ino);
    assert.notEqual(await lookup(h, ROOT_INO, 'd'), ino);
  });
});

describe('a lookup without an answer', () => {
  for (const [minor, harmless] of [
    [37, ERRNO.ENOMEM],
    [40, ERRNO.EINTR],
  ] as const) {
    for (const code of ['ETIMEDOUT', 'EINTR'] as const) {
      it(`does not look like a removal: ${code} with FUSE 7.${minor}`, async () => {
        const h = await new Harness().initialized(undefined, 0, minor);
        for (const name of ['made', 'old']) await mkdir(h, name);
        await h.call(OPCODE.RENAME, Buffer.concat([u64s(1), cstrings('old', 'renamed')]));
        h.fileSystem.lookup = () => Promise.reject(new FsError(code));
        const replies = await Promise.all(
          ['made', 'renamed', 'unknown'].map((name) => h.call(OPCODE.LOOKUP, cstrings(name))),
        );
        assert.deepEqual(
          replies.map(({ errno }) => errno),
          [harmless, harmless, ERRNO[code]],
        );
      });
    }
  }
});
