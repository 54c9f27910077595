import assert from 'node:assert/strict';
import { it } from 'node:test';
import { FATTR, OPCODE } from '../../../../mount/devfuse/protocol/constants.ts';
import { ERRNO } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { CTX, Harness } from '../../../support/mount/dispatcher-harness.ts';
import { cstrings, u32s, u64s } from '../../../support/mount/fuse-requests.ts';

async function lookedUp(isLeased: boolean) {
  const h = await new Harness().initialized();
  h.fileSystem.isWatched = () => isLeased;
  const ino = (await h.fileSystem.mkdir(CTX, ROOT_INO, Buffer.from('d'), 0o700)).ino as Ino;
  await h.call(OPCODE.LOOKUP, cstrings('d'));
  return { h, ino };
}

it('no notice overtakes the mode that an access list of this mount has changed', async () => {
  const { h, ino } = await lookedUp(true);
  await h.fileSystem.setattr(CTX, ino, { mode: 0o710 });
  const { body } = await h.call(OPCODE.GETATTR, u64s(0, 0), { nodeId: ino });
  assert.deepEqual([h.unexpected, body.readBigUInt64LE(0)], [[], 0n]);
});

it('a former owner whom the kernel lets pass changes no mode', async () => {
  const { h, ino } = await lookedUp(false);
  const request = Buffer.concat([u32s(FATTR.MODE), Buffer.alloc(84)]);
  const chmod = async () =>
    (await h.call(OPCODE.SETATTR, request, { nodeId: ino, uid: CTX.caller.uid })).errno;
  assert.equal(await chmod(), 0);
  await h.fileSystem.setattr(CTX, ino, { uid: 77 });
  assert.equal(await chmod(), ERRNO.EPERM);
});
