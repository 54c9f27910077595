import assert from 'node:assert/strict';
import { constants } from 'node:fs';
import { describe, it } from 'node:test';
import fc from 'fast-check';
import { FOPEN, INIT_FLAG2, OPCODE } from '../../../../mount/devfuse/protocol/constants.ts';
import { portableOpenFlags } from '../../../../mount/devfuse/protocol/files.ts';
import { deferred } from '../../../../src/base/async.ts';
import { ERRNO, FsError } from '../../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { O_DIRECT } from '../../../../src/base/posix.ts';
import { formatAcl } from '../../../../src/core/namespace/posix-acl.ts';
import type { OpContext } from '../../../../src/ports/file-system.ts';
import { CLOCK, CTX, Harness, inoOf } from '../../../support/mount/dispatcher-harness.ts';
import { cstrings, fuseRequest, initBody, u32s, u64s } from '../../../support/mount/fuse-requests.ts';
import { MemoryFileSystem } from '../../../support/mount/memory-file-system.ts';
import { acl } from '../../../support/namespace/acls.ts';

describe('Dispatcher', () => {
  it('writes mapped pages back at their offset, even through a handle with O_APPEND', async () => {
    const h = await new Harness().initialized();
    const created = await h.call(OPCODE.CREATE, Buffer.concat([u32s(0o2102, 0o644, 0, 0), cstrings('f')]));
    const [ino, handle] = [inoOf(created), Number(created.body.readBigUInt64LE(128))];
    const write = (at: number, flags: number, data: string) =>
      Buffer.concat([
        u64s(handle, at),
        u32s(data.length, flags),
        u64s(0),
        u32s(0o2002, 0),
        Buffer.from(data),
      ]);
    for (const body of [write(0, 0, 'hello'), write(1, 1, 'u'), write(0, 0, '!')]) {
      assert.equal((await h.call(OPCODE.WRITE, body, { nodeId: ino })).errno, 0);
    }
    const read = Buffer.concat([u64s(handle, 0), u32s(100, 0), u64s(0), u32s(2, 0)]);
    assert.equal((await h.call(OPCODE.READ, read, { nodeId: ino })).body.toString(), 'hullo!');
  });

  it('creates, writes, reads, lists and removes a file', async () => {
    const h = await new Harness().initialized();
    const created = await h.call(OPCODE.CREATE, Buffer.concat([u32s(0o102, 0o100640, 0, 0), cstrings('f')]), {
      uid: 10,
      gid: 20,
    });
    const ino = inoOf(created);
    const handle = Number(created.body.readBigUInt64LE(128));
    assert.equal(created.body.readUInt32LE(40 + 60), 0o100640);
    assert.equal(created.body.readUInt32LE(40 + 68), 10);
    const write = Buffer.concat([u64s(handle, 0), u32s(5, 0), u64s(0), u32s(2, 0), Buffer.from('hello')]);
    assert.equal((await h.call(OPCODE.WRITE, write, { nodeId: ino })).body.readUInt32LE(0), 5);
    const read = Buffer.concat([u64s(handle, 1), u32s(100, 0), u64s(0), u32s(2, 0)]);
    assert.equal((await h.call(OPCODE.READ, read, { nodeId: ino })).body.toString(), 'ello');
    const release = Buffer.concat([u64s(handle), u32s(2, 0), u64s(0)]);
    assert.equal((await h.call(OPCODE.RELEASE, release, { nodeId: ino })).errno, 0);
    assert.equal((await h.call(OPCODE.UNLINK, cstrings('f'))).errno, 0);
    assert.equal((await h.call(OPCODE.LOOKUP, cstrings('f'))).errno, ERRNO.ENOENT);
    h.send(fuseRequest(OPCODE.FORGET, u64s(1), { nodeId: ino }));
    assert.equal(h.fileSystem.inodes(), 1);
  });

  it('finds inodes by number for file handles of the kernel', async () => {
    const h = await new Harness().initialized();
    const directory = inoOf(await h.call(OPCODE.MKDIR, Buffer.concat([u32s(0o755, 0), cstrings('d')])));
    const made = await h.call(OPCODE.MKNOD, Buffer.concat([u32s(0o100644, 0, 0, 0), cstrings('f')]), {
      nodeId: directory,
    });
    const file = inoOf(made);
    h.send(fuseRequest(OPCODE.FORGET, u64s(1), { nodeId: file }));
    const self = await h.call(OPCODE.LOOKUP, cstrings('.'), { nodeId: file });
    assert.equal(inoOf(self), file);
    const generation = made.body.readBigUInt64LE(8);
    assert.notEqual(generation, 0n);
    assert.equal(self.body.readBigUInt64LE(8), generation);
    const root = await h.call(OPCODE.LOOKUP, cstrings('..'), { nodeId: directory });
    assert.equal(inoOf(root), ROOT_INO);
    assert.equal(root.body.readBigUInt64LE(8), 0n);
    assert.equal((await h.call(OPCODE.UNLINK, cstrings('f'), { nodeId: directory })).errno, 0);
    assert.equal((await h.call(OPCODE.LOOKUP, cstrings('.'), { nodeId: file })).errno, ERRNO.ESTALE);
    assert.equal((await h.call(OPCODE.LOOKUP, cstrings('.'), { nodeId: 999 })).errno, ERRNO.ESTALE);
  });

  it('names the directory of a key with a path as the root, if the kernel asks for a parent', async () => {
    const h = await new Harness().initialized();
    const top = (await h.fileSystem.mkdir(CTX, ROOT_INO, Buffer.from('top'), 0o755)).ino as Ino;
    const below = await h.fileSystem.mkdir(CTX, top, Buffer.from('d'), 0o755);
    for (const method of ['getattr', 'lookupInode'] as const) {
      const find = h.fileSystem[method].bind(h.fileSystem);
      h.fileSystem[method] = (ctx, ino) => find(ctx, ino === ROOT_INO ? top : ino);
    }
    const root = await h.call(OPCODE.LOOKUP, cstrings('..'), { nodeId: below.ino });
    const [generation, statIno] = [root.body.readBigUInt64LE(8), root.body.readBigUInt64LE(40)];
    assert.deepEqual([inoOf(root), generation, statIno], [ROOT_INO, 0n, BigInt(top)]);
  });

  it('refuses unknown requests with ENOSYS', async () => {
    const h = await new Harness().initialized();
    for (const opcode of [OPCODE.ACCESS, OPCODE.IOCTL, 49, 9999]) {
      assert.equal((await h.call(opcode, Buffer.alloc(64))).errno, ERRNO.ENOSYS);
    }
  });

  it('refuses requests before INIT', async () => {
    assert.equal((await new Harness().call(OPCODE.LOOKUP, cstrings('f'))).errno, ERRNO.EINVAL);
  });

  it('refuses a kernel that is too old', async () => {
    const h = new Harness();
    assert.equal((await h.call(OPCODE.INIT, initBody(0, 8))).errno, ERRNO.EPROTO);
    await assert.rejects(h.dispatcher.initialized, /7\.8/);
  });

  it('answers a truncated request, or one with a wrong length, with EINVAL', async () => {
    const h = await new Harness().initialized();
    const write = Buffer.concat([u64s(1, 0), u32s(500, 0), u64s(0), u32s(2, 0), Buffer.from('short')]);
    assert.equal((await h.call(OPCODE.WRITE, write)).errno, ERRNO.EINVAL);
    assert.equal((await h.call(OPCODE.LOOKUP, Buffer.from('no end'))).errno, ERRNO.EINVAL);
    assert.equal((await h.call(OPCODE.LOOKUP, cstrings(''))).errno, ERRNO.EINVAL);
    assert.equal((await h.call(OPCODE.UNLINK, cstrings('..'))).errno, ERRNO.EINVAL);
    assert.equal(
      (await h.call(OPCODE.MKDIR, Buffer.concat([u32s(0o755, 0), cstrings('a/b')]))).errno,
      ERRNO.EINVAL,
    );
    assert.equal((await h.call(OPCODE.LOOKUP, cstrings('n'.repeat(256)))).errno, ERRNO.ENAMETOOLONG);
    const lying = fuseRequest(OPCODE.LOOKUP, cstrings('f'), { unique: 1000 });
    lying.writeUInt32LE(4000, 0);
    assert.equal(h.send(lying), true);
    assert.deepEqual(
      h.unexpected.map(({ unique, errno }) => [unique, errno]),
      [[1000, ERRNO.EINVAL]],
    );
    assert.equal(h.send(Buffer.alloc(7)), true);
    assert.equal(h.unexpected.length, 1);
  });

  it('survives random bytes, and answers each request once', async () => {
    const h = await new Harness().initialized();
    let unique = 100_000;
    await fc.assert(
      fc.asyncProperty(
        fc.oneof(fc.constantFrom(...Object.values(OPCODE)), fc.nat(70)),
        fc.uint8Array({ maxLength: 200 }),
        fc.nat(5),
        async (opcode, body, nodeId) => {
          const silent = [OPCODE.FORGET, OPCODE.BATCH_FORGET, OPCODE.INTERRUPT, OPCODE.INIT] as number[];
          unique += 2;
          if (silent.includes(opcode)) assert.ok(h.send(fuseRequest(opcode, body, { unique, nodeId })));
          else assert.equal((await h.call(opcode, body, { unique, nodeId })).unique, unique);
        },
      ),
      { numRuns: 2000 },
    );
    await h.dispatcher.idle();
  });

  it('answers an unexpected error with EIO, and logs its cause', async () => {
    const fileSystem = new MemoryFileSystem({ clock: CLOCK });
    fileSystem.statfs = async () => {
      throw new TypeError('a mistake');
    };
    const h = await new Harness(fileSystem).initialized();
    assert.equal((await h.call(OPCODE.STATFS)).errno, ERRNO.EIO);
    assert.ok(h.log.some((line) => line.startsWith('error') && line.includes('a mistake')));
  });

  it('aborts only the request that an interrupt names', async () => {
    const fileSystem = new MemoryFileSystem({ clock: CLOCK });
    fileSystem.lookup = ({ signal }: OpContext) =>
      new Promise<never>((_resolve, reject) => {
        signal!.addEventListener('abort', () => reject(signal!.reason as Error));
      });
    const h = await new Harness(fileSystem).initialized();
    const waiting = h.call(OPCODE.LOOKUP, cstrings('f'), { unique: 500 });
    const other = h.call(OPCODE.LOOKUP, cstrings('g'), { unique: 502 });
    h.send(fuseRequest(OPCODE.INTERRUPT, u64s(500), { unique: 501 }));
    assert.equal((await waiting).errno, ERRNO.EINTR);
    assert.deepEqual(h.unexpected, []);
    h.send(fuseRequest(OPCODE.INTERRUPT, u64s(500), { unique: 501 }));
    assert.deepEqual(
      h.unexpected.map(({ unique, errno }) => [unique, errno]),
      [[501, ERRNO.EAGAIN]],
    );
    h.dispatcher.connectionEnded();
    assert.equal((await other).errno, ERRNO.EINTR);
  });

  it('keeps the buffer of a write until the file system has finished', async () => {
    const fileSystem = new MemoryFileSystem({ clock: CLOCK });
    let finish = (_count: number): void => {};
    fileSystem.write = () =>
      new Promise<number>((resolve) => {
        finish = resolve;
      });
    const h = await new Harness(fileSystem).initialized();
    const write = Buffer.concat([u64s(1, 0), u32s(5, 0), u64s(0), u32s(2, 0), Buffer.from('hello')]);
    let done = false;
    h.dispatcher.receive(fuseRequest(OPCODE.WRITE, write, { unique: 700 }), () => {
      done = true;
    });
    await new Promise((resolve) => setImmediate(resolve));
    assert.equal(done, false);
    finish(5);
    await h.dispatcher.idle();
    assert.equal(done, true);
  });

  it('releases references and handles if the kernel did not get the reply', async () => {
    const h = await new Harness().initialized();
    await h.fileSystem.mkdir(CTX, ROOT_INO, Buffer.from('d'), 0o755);
    const before = h.fileSystem.lookupCount();
    h.outcome = 'unwanted';
    await h.call(OPCODE.LOOKUP, cstrings('d'));
    await h.call(OPCODE.MKDIR, Buffer.concat([u32s(0o755, 0), cstrings('e')]));
    await h.call(OPCODE.CREATE, Buffer.concat([u32s(0o102, 0o644, 0, 0), cstrings('f')]));
    await h.call(OPCODE.OPENDIR, u32s(0, 0));
    await h.dispatcher.idle();
    assert.equal(h.fileSystem.lookupCount(), before);
    assert.equal(h.fileSystem.openHandles(), 0);
  });

  it('answers EIO when the kernel refuses a reply', async () => {
    const h = await new Harness().initialized();
    const replies: number[] = [];
    h.outcome = 'refused';
    h.onReply = (reply) => replies.push(reply.errno);
    await h.call(OPCODE.STATFS);
    assert.deepEqual(replies, [0, ERRNO.EIO]);
  });

  it('needs no flush for a file that is open only for reading', async () => {
    const h = await new Harness().initialized();
    const { ino } = await h.fileSystem.mknod(CTX, ROOT_INO, Buffer.from('f'), 0o100644, 0);
    const flagsOf = async (flags: number): Promise<number> =>
      (await h.call(OPCODE.OPEN, u32s(flags, 0), { nodeId: ino })).body.readUInt32LE(8);
    assert.equal((await flagsOf(0)) & FOPEN.NOFLUSH, FOPEN.NOFLUSH);
    for (const flags of [1, 2]) assert.equal((await flagsOf(flags)) & FOPEN.NOFLUSH, 0);
  });

  it('lets appends bypass the page cache, unless the kernel would then refuse a map', async () => {
    for (const [flags2, expected] of [
      [INIT_FLAG2.DIRECT_IO_ALLOW_MMAP, FOPEN.DIRECT_IO],
      [0, 0],
    ] as const) {
      const h = await new Harness().initialized(0xffff_ffff, flags2);
      const { ino } = await h.fileSystem.mknod(CTX, ROOT_INO, Buffer.from('f'), 0o100644, 0);
      const opened = await h.call(OPCODE.OPEN, u32s(0o2001, 0), { nodeId: ino });
      assert.equal(opened.body.readUInt32LE(8) & FOPEN.DIRECT_IO, FOPEN.DIRECT_IO);
      const readable = await h.call(OPCODE.OPEN, u32s(0o2002, 0), { nodeId: ino });
      assert.equal(readable.body.readUInt32LE(8) & FOPEN.DIRECT_IO, expected);
      const other = await h.call(OPCODE.OPEN, u32s(1, 0), { nodeId: ino });
      assert.equal(other.body.readUInt32LE(8) & FOPEN.DIRECT_IO, 0);
    }
  });

  it('drops the pages that a direct write of an older kernel leaves, before its answer', async () => {
    const h = await new Harness().initialized();
    const { ino } = await h.fileSystem.mknod(CTX, ROOT_INO, Buffer.from('f'), 0o100644, 0);
    const handle = (await h.call(OPCODE.OPEN, u32s(0o2001, 0), { nodeId: ino })).body.subarray(0, 8);
    let dropped = 0;
    h.onNotice = async () => {
      await new Promise(setImmediate);
      dropped++;
    };
    const write = async (offset: number, flags: number): Promise<number> => {
      const body = Buffer.concat([handle, u64s(offset), u32s(1, 0, 0, 0, flags, 0), Buffer.from('x')]);
      assert.equal((await h.call(OPCODE.WRITE, body, { nodeId: ino })).errno, 0);
      return dropped;
    };
    assert.deepEqual([await write(0, 0o2001), await write(1, 0o2001), await write(0, 1)], [1, 1, 3]);
  });

  it('leaves O_DIRECT to a kernel whose direct writes would keep old pages', async () => {
    for (const flags2 of [0, INIT_FLAG2.DIRECT_IO_ALLOW_MMAP]) {
      const h = await new Harness().initialized(0xffff_ffff, flags2);
      const flags = constants.O_RDWR | constants.O_DIRECT;
      const created = await h.call(OPCODE.CREATE, Buffer.concat([u32s(flags, 0o644, 0, 0), cstrings('f')]));
      const opened = await h.call(OPCODE.OPEN, u32s(flags, 0), { nodeId: inoOf(created) });
      const expected = flags2 === 0 ? 0 : FOPEN.DIRECT_IO;
      assert.equal(created.body.readUInt32LE(136) & FOPEN.DIRECT_IO, expected);
      assert.equal(opened.body.readUInt32LE(8) & FOPEN.DIRECT_IO, expected);
    }
  });

  it('recognises O_DIRECT of arm64, and does not take its O_DIRECTORY for it', () => {
    const [direct, directory] = [0o200000, 0o40000];
    assert.equal(portableOpenFlags(direct | 0o2002, direct), O_DIRECT | 0o2002);
    assert.equal(portableOpenFlags(directory | 0o2002, direct), 0o2002);
  });

  it('does not count a lock waiter among the requests in flight', async () => {
    const h = await new Harness().initialized();
    const granted = deferred();
    Object.assign(h.fileSystem, { setlk: () => granted.promise });
    const lock = Buffer.concat([u64s(1, 1, 0, 10), u32s(1, 1, 0, 0)]);
    assert.equal(h.send(fuseRequest(OPCODE.SETLKW, lock, { unique: 100 })), true);
    assert.equal(h.unexpected.length, 0);
    granted.resolve();
    await h.dispatcher.idle();
    assert.deepEqual(
      h.unexpected.map(({ unique, errno }) => [unique, errno]),
      [[100, 0]],
    );
  });

  it('asks for SYNCFS if the kernel offers it, and passes on the result of the file system', async () => {
    for (const offered of [0, INIT_FLAG2.HAS_SYNCFS]) {
      const h = await new Harness().initialized(0xffff_ffff, offered);
      assert.equal((await h.dispatcher.initialized).flags2, offered);
      assert.equal((await h.call(OPCODE.SYNCFS, u64s(0))).errno, 0);
      h.fileSystem.syncfs = () => Promise.reject(new FsError('ENOSPC'));
      assert.equal((await h.call(OPCODE.SYNCFS, u64s(0))).errno, ERRNO.ENOSPC);
      assert.equal((await h.call(OPCODE.DESTROY)).errno, ERRNO.ENOSPC);
    }
  });

  it('answers STATX with the birth time and the numbers of a device', async () => {
    const h = await new Harness().initialized();
    const node = Buffer.concat([u32s(0o20640, 0x1234_5678, 0, 0), cstrings('c')]);
    const nodeId = inoOf(await h.call(OPCODE.MKNOD, node));
    const request = Buffer.concat([u32s(0, 0), u64s(0), u32s(0, 0xfff)]);
    const stat = (await h.call(OPCODE.STATX, request, { nodeId })).body.subarray(32);
    assert.deepEqual([stat.length, stat.readUInt32LE(0), stat.readUInt16LE(28)], [256, 0xfff, 0o20640]);
    assert.deepEqual([stat.readBigInt64LE(80), stat.readUInt32LE(88)], [1_700_000_000n, 5]);
    assert.deepEqual([stat.readUInt32LE(128), stat.readUInt32LE(132)], [0x456, 0x12378]);
  });

  it('counts references only for READDIRPLUS entries that fit', async () => {
    const h = await new Harness().initialized();
    for (let i = 0; i < 50; i++) {
      const { ino } = await h.fileSystem.mkdir(
        CTX,
        ROOT_INO,
        Buffer.from(`directory-${i}-${'x'.repeat(i)}`),
        0o755,
      );
      h.fileSystem.forget(ino as Ino, 1);
    }
    const handle = await h.fileSystem.opendir(CTX, ROOT_INO);
    let [cookie, seen] = [0, 0];
    for (;;) {
      const read = Buffer.concat([u64s(handle, cookie), u32s(4096, 0), u64s(0), u32s(0, 0)]);
      const { body } = await h.call(OPCODE.READDIRPLUS, read);
      if (body.length === 0) break;
      assert.ok(body.length <= 4096);
      for (let at = 0; at < body.length; ) {
        if (body.readBigUInt64LE(at) !== 0n) seen++;
        cookie = Number(body.readBigUInt64LE(at + 136));
        at += (128 + 24 + body.readUInt32LE(at + 144) + 7) & ~7;
      }
    }
    assert.equal(seen, 50);
    assert.equal(h.fileSystem.lookupCount(), 50);
  });

  it('answers ESTALE if another mount has created the file, unless O_EXCL is set', async () => {
    const h = await new Harness().initialized();
    await h.fileSystem.mknod(CTX, ROOT_INO, Buffer.from('f'), 0o100644, 0);
    const create = (flags: number) => Buffer.concat([u32s(flags, 0o644, 0, 0), cstrings('f')]);
    assert.equal((await h.call(OPCODE.CREATE, create(0o102))).errno, ERRNO.ESTALE);
    assert.equal((await h.call(OPCODE.CREATE, create(0o302))).errno, ERRNO.EEXIST);
  });

  it('opens a file that another mount has created, if the caller may certainly open it', async () => {
    const h = await new Harness().initialized();
    const make = (name: string, mode: number) =>
      h.fileSystem.mknod(CTX, ROOT_INO, Buffer.from(name), 0o100000 | mode, 0);
    await make('mine', 0o640);
    await make('readable', 0o444);
    await make('for-all', 0o666);
    const create = async (name: string, uid: number, flags = 0o102): Promise<number> => {
      const body = Buffer.concat([u32s(flags, 0o644, 0, 0), cstrings(name)]);
      const reply = await h.call(OPCODE.CREATE, body, { uid });
      if (reply.errno !== 0) return reply.errno;
      const ino = inoOf(reply);
      await h.call(OPCODE.RELEASE, u64s(Number(reply.body.readBigUInt64LE(128)), 0, 0), { nodeId: ino });
      return ino;
    };
    const inoAt = async (name: string) => (await h.fileSystem.lookup(CTX, ROOT_INO, Buffer.from(name))).ino;
    assert.equal(await create('mine', CTX.caller.uid), await inoAt('mine'));
    assert.equal(await create('mine', 7), ERRNO.ESTALE);
    assert.equal(await create('readable', CTX.caller.uid), ERRNO.ESTALE);
    assert.equal(await create('readable', 7, 0o100), await inoAt('readable'));
    assert.equal(await create('readable', 7, 0o1100), ERRNO.ESTALE, 'O_TRUNC writes');
    assert.equal(await create('for-all', 7), await inoAt('for-all'));
    await h.fileSystem.setattr(CTX, ROOT_INO, { mode: 0o1777 });
    assert.equal(await create('for-all', 7), ERRNO.ESTALE, 'a sticky directory');
    assert.equal(await create('for-all', CTX.caller.uid), await inoAt('for-all'));
    assert.equal(h.fileSystem.openHandles(), 0);
  });

  it('creates a file again that others have created and removed since the lookup', async () => {
    const fileSystem = new MemoryFileSystem({ clock: CLOCK });
    const real = fileSystem.create.bind(fileSystem);
    let raced = 0;
    fileSystem.create = async (...args) => {
      if (++raced <= 5) throw new FsError('EEXIST');
      return await real(...args);
    };
    const h = await new Harness(fileSystem).initialized();
    const body = Buffer.concat([u32s(0o102, 0o644, 0, 0), cstrings('lock')]);
    assert.equal((await h.call(OPCODE.CREATE, body)).errno, 0);
    assert.equal(raced, 6);
  });

  it('appends according to the flags of each write, not those of open', async () => {
    const h = await new Harness().initialized();
    const created = await h.call(OPCODE.CREATE, Buffer.concat([u32s(0o2102, 0o644, 0, 0), cstrings('f')]));
    const [nodeId, handle] = [inoOf(created), Number(created.body.readBigUInt64LE(128))];
    const write = (text: string, flags: number) =>
      h.call(
        OPCODE.WRITE,
        Buffer.concat([u64s(handle, 0), u32s(text.length, 0), u64s(0), u32s(flags, 0), Buffer.from(text)]),
        { nodeId },
      );
    await write('12345', 0o2002);
    await write('Q', 0o2);
    await write('end', 0o2002);
    const read = Buffer.concat([u64s(handle, 0), u32s(100, 0), u64s(0), u32s(2, 0)]);
    assert.equal((await h.call(OPCODE.READ, read, { nodeId })).body.toString(), 'Q2345end');
  });

  it('refuses offsets and sizes that are too large', async () => {
    const h = await new Harness().initialized();
    const created = await h.call(OPCODE.CREATE, Buffer.concat([u32s(0o102, 0o644, 0, 0), cstrings('f')]));
    const [ino, handle] = [inoOf(created), Number(created.body.readBigUInt64LE(128))];
    const huge = 2 ** 62;
    const write = Buffer.concat([u64s(handle, huge), u32s(1, 0), u64s(0), u32s(2, 0), Buffer.from('x')]);
    assert.equal((await h.call(OPCODE.WRITE, write, { nodeId: ino })).errno, ERRNO.EFBIG);
    const setattr = Buffer.concat([u32s(8, 0), u64s(0, huge, 0, 0, 0, 0), u32s(0, 0, 0, 0, 0, 0, 0, 0)]);
    assert.equal((await h.call(OPCODE.SETATTR, setattr, { nodeId: ino })).errno, ERRNO.EFBIG);
    const read = Buffer.concat([u64s(handle, huge), u32s(100, 0), u64s(0), u32s(2, 0)]);
    assert.equal((await h.call(OPCODE.READ, read, { nodeId: ino })).body.length, 0);
  });

  it('seeks over holes, allocates, punches and copies', async () => {
    const h = await new Harness().initialized();
    const opened = async (name: string): Promise<[ino: number, handle: number]> => {
      const body = Buffer.concat([u32s(0o102, 0o644, 0, 0), cstrings(name)]);
      const created = await h.call(OPCODE.CREATE, body);
      return [inoOf(created), Number(created.body.readBigUInt64LE(128))];
    };
    const [[f, fh], [g, gh]] = [await opened('f'), await opened('g')];
    const write = Buffer.concat([u64s(fh, 100), u32s(5, 0), u64s(0), u32s(2, 0), Buffer.from('hello')]);
    await h.call(OPCODE.WRITE, write, { nodeId: f });
    const allocate = (mode: number, offset: number, length: number) =>
      h.call(OPCODE.FALLOCATE, Buffer.concat([u64s(fh, offset, length), u32s(mode, 0)]), { nodeId: f });
    assert.equal((await allocate(0, 0, 300)).errno, 0);
    assert.equal((await allocate(3, 102, 1)).errno, 0);
    assert.equal((await allocate(8, 0, 4096)).errno, ERRNO.EOPNOTSUPP);
    assert.equal((await allocate(0, 2 ** 62, 10)).errno, ERRNO.EFBIG);
    const seek = async (offset: number, whence: number): Promise<number> => {
      const body = Buffer.concat([u64s(fh, offset), u32s(whence, 0)]);
      const reply = await h.call(OPCODE.LSEEK, body, { nodeId: f });
      return reply.errno === 0 ? Number(reply.body.readBigUInt64LE(0)) : -reply.errno;
    };
    assert.deepEqual(
      [await seek(0, 3), await seek(100, 4), await seek(102, 3), await seek(105, 3), await seek(2 ** 62, 4)],
      [100, 102, 103, -ERRNO.ENXIO, -ERRNO.ENXIO],
    );
    assert.equal(await seek(0, 2), -ERRNO.EINVAL);
    const copy = (opcode: number, from: number, to: number, length: number, flags = 0) =>
      h.call(opcode, u64s(fh, from, g, gh, to, length, flags), { nodeId: f });
    const copied = await copy(OPCODE.COPY_FILE_RANGE, 100, 7, 2 ** 62);
    assert.deepEqual([copied.body.length, copied.body.readUInt32LE(0)], [8, 200]);
    const copied64 = await copy(OPCODE.COPY_FILE_RANGE_64, 103, 2 ** 33, 2);
    assert.deepEqual([copied64.body.length, Number(copied64.body.readBigUInt64LE(0))], [8, 2]);
    assert.equal((await copy(OPCODE.COPY_FILE_RANGE, 2 ** 62, 0, 5)).body.readUInt32LE(0), 0);
    assert.equal((await copy(OPCODE.COPY_FILE_RANGE, 0, 2 ** 62, 5)).errno, ERRNO.EFBIG);
    assert.equal((await copy(OPCODE.COPY_FILE_RANGE, 0, 0, 5, 1)).errno, ERRNO.EINVAL);
    const read = Buffer.concat([u64s(gh, 7), u32s(5, 0), u64s(0), u32s(2, 0)]);
    assert.equal((await h.call(OPCODE.READ, read, { nodeId: g })).body.toString('latin1'), 'he\0lo');
    assert.equal((await h.fileSystem.getattr(CTX, g as Ino)).size, 2 ** 33 + 2);
  });

  it('creates a file without a name and links it; it disappears if the reply is lost', async () => {
    const h = await new Harness().initialized();
    const tmpfile = Buffer.concat([u32s(0o20200002, 0o100600, 0, 0), cstrings('/')]);
    const made = await h.call(OPCODE.TMPFILE, tmpfile, { uid: 10 });
    const ino = inoOf(made);
    assert.deepEqual([made.body.length, made.body.readUInt32LE(40 + 64)], [144, 0], 'no links');
    assert.equal((await h.call(OPCODE.LINK, Buffer.concat([u64s(ino), cstrings('name')]))).errno, 0);
    assert.equal(inoOf(await h.call(OPCODE.LOOKUP, cstrings('name'))), ino);
    const inodes = h.fileSystem.inodes();
    h.outcome = 'unwanted';
    await h.call(OPCODE.TMPFILE, tmpfile);
    await h.dispatcher.idle();
    assert.equal(h.fileSystem.inodes(), inodes);
  });

  it('supports access lists, and no other attribute in system.', async () => {
    const h = await new Harness().initialized();
    const get = (name: string) => h.call(OPCODE.GETXATTR, Buffer.concat([u32s(100, 0), cstrings(name)]));
    assert.equal((await get('system.posix_acl_access')).errno, ERRNO.ENODATA);
    assert.equal((await get('system.nfs4_acl')).errno, ERRNO.EOPNOTSUPP);
    assert.equal((await get('user.x')).errno, ERRNO.ENODATA);
    const value = Buffer.from(formatAcl(acl('u::rwx,u:7:r--,g::r-x,m::r-x,o::---')));
    const body = (flags: number) =>
      Buffer.concat([u32s(value.length, 0, flags, 0), cstrings('system.posix_acl_access'), value]);
    await h.fileSystem.setattr(CTX, ROOT_INO, { mode: 0o2755 });
    assert.equal((await h.call(OPCODE.SETXATTR, body(0))).errno, 0);
    assert.equal((await h.fileSystem.getattr(CTX, ROOT_INO)).mode & 0o7777, 0o2750);
    assert.deepEqual((await get('system.posix_acl_access')).body, value);
    assert.equal((await h.call(OPCODE.SETXATTR, body(1))).errno, 0);
    assert.equal((await h.fileSystem.getattr(CTX, ROOT_INO)).mode & 0o7777, 0o750);
  });

  it('refuses and hides access lists if the kernel does not enforce them', async () => {
    const setxattrExt = 1 << 29;
    const h = await new Harness().initialized(0xffff_ffff - setxattrExt);
    const value = formatAcl(acl('u::rwx,u:7:r--,g::r-x,m::r-x,o::---'));
    await h.fileSystem.setxattr(CTX, ROOT_INO, Buffer.from('system.posix_acl_access'), value, {
      flags: 0,
    });
    const get = Buffer.concat([u32s(100, 0), cstrings('system.posix_acl_access')]);
    assert.equal((await h.call(OPCODE.GETXATTR, get)).errno, ERRNO.EOPNOTSUPP);
    assert.equal((await h.call(OPCODE.LISTXATTR, u32s(100, 0))).body.length, 0);
    const set = Buffer.concat([u32s(1, 0), cstrings('user.a'), Buffer.from('v')]);
    assert.equal((await h.call(OPCODE.SETXATTR, set)).errno, 0, 'the short struct fuse_setxattr_in');
  });

  it('lists trusted. for root only', async () => {
    const h = await new Harness().initialized();
    for (const name of ['trusted.t', 'user.u']) {
      await h.fileSystem.setxattr(CTX, ROOT_INO, Buffer.from(name), Buffer.from('v'), { flags: 0 });
    }
    const list = async (uid: number) =>
      (await h.call(OPCODE.LISTXATTR, u32s(100, 0), { uid })).body.toString();
    assert.equal(await list(0), 'trusted.t\0user.u\0');
    assert.equal(await list(7), 'user.u\0');
  });

  it('applies the umask to new files', async () => {
    const h = await new Harness().initialized();
    const made = [
      await h.call(OPCODE.MKDIR, Buffer.concat([u32s(0o777, 0o027), cstrings('d')])),
      await h.call(OPCODE.MKNOD, Buffer.concat([u32s(0o010666, 0, 0o027, 0), cstrings('p')])),
      await h.call(OPCODE.CREATE, Buffer.concat([u32s(0o102, 0o666, 0o027, 0), cstrings('f')])),
    ];
    const modes = made.map(
      async (reply) => (await h.fileSystem.getattr(CTX, inoOf(reply) as Ino)).mode & 0o777,
    );
    assert.deepEqual(await Promise.all(modes), [0o750, 0o640, 0o640]);
  });

  it('logs an error of the file system only if it is EIO', async () => {
    const fileSystem = new MemoryFileSystem({ clock: CLOCK });
    fileSystem.readlink = async () => {
      throw new FsError('EIO', 'no replica');
    };
    const h = await new Harness(fileSystem).initialized();
    assert.equal((await h.call(OPCODE.READLINK)).errno, ERRNO.EIO);
    assert.equal((await h.call(OPCODE.LOOKUP, cstrings('missing'))).errno, ERRNO.ENOENT);
    assert.equal(h.log.filter((line) => line.startsWith('warn')).length, 1);
  });
});
