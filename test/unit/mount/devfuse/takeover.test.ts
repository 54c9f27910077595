import assert from 'node:assert/strict';
import { describe, it } from 'node:test';
import { Connection } from '../../../../mount/devfuse/connection.ts';
import type { Device } from '../../../../mount/devfuse/device.ts';
import { KernelInodes } from '../../../../mount/devfuse/kernel-inodes.ts';
import { MovedDirectories } from '../../../../mount/devfuse/moved-directories.ts';
import { OPCODE } from '../../../../mount/devfuse/protocol/constants.ts';
import { InheritedInodes } from '../../../../mount/devfuse/takeover/inherited-inodes.ts';
import { type Ino, ROOT_INO } from '../../../../src/base/ids.ts';
import { Attr } from '../../../../src/gen/ringfs/v1/namespace.ts';
import { VirtualTimers } from '../../../support/clock/virtual-timers.ts';
import { decodeReply, fuseRequest, initBody } from '../../../support/mount/fuse-requests.ts';
import { MemoryFileSystem } from '../../../support/mount/memory-file-system.ts';
import { bytes, recordingLogger } from '../../../support/mount/vfs-fixture.ts';
import { WorkerMemory } from '../../../support/mount/worker-memory.ts';

const timers = new VirtualTimers();
const failure = (code: string): Error => Object.assign(new Error(code), { code });

/** A kernel that sends only INIT. `codes` answer the probe, before and after the reply. */
function connect(memory: WorkerMemory, codes = ['EINVAL', 'ENOENT'], unique = 2): Connection {
  let replies = 0;
  const device: Device = {
    read: async (buffer) => {
      if (replies > 0) throw failure('ENODEV');
      return fuseRequest(OPCODE.INIT, initBody(), { unique }).copy(buffer);
    },
    writeReply: (pieces) => {
      if (decodeReply(Buffer.concat(pieces)).unique !== unique) throw failure(codes[replies]!);
      replies++;
    },
    writeNotice: async () => {},
    close: () => {},
  };
  const fileSystem = new MemoryFileSystem({ clock: timers });
  return new Connection(device, { fileSystem, timers, logger: recordingLogger([]), memory }, { readers: 1 });
}

async function limitOf(connection: Connection): Promise<string | undefined> {
  await Promise.all([connection.run(), connection.initialized()]);
  return connection.takeoverLimit;
}

describe('a connection', () => {
  it('can be taken over if the kernel passes the probe', async () => {
    const memory = new WorkerMemory(timers);
    assert.equal(await limitOf(connect(memory)), undefined);
    assert.doesNotThrow(() => connect(memory.afterKill()));
  });

  it('works without takeover on another kernel', async () => {
    for (const [before, after, unique] of [
      ['ENOENT', 'ENOENT', 2],
      ['EINVAL', 'EINVAL', 2],
      ['EINVAL', 'ENOENT', 1],
    ] as const) {
      const memory = new WorkerMemory(timers);
      assert.match(String(await limitOf(connect(memory, [before, after], unique))), /kernel does not tell/);
      assert.throws(() => connect(memory.afterKill()), { name: 'TakeoverError' });
    }
  });

  it('works without takeover if the inbox has no room', async () => {
    const memory = new WorkerMemory(timers);
    memory.shared.isFull = true;
    assert.equal(await limitOf(connect(memory)), 'there is no room for the inbox');
    assert.throws(() => connect(memory.afterKill()), { name: 'TakeoverError' });
  });
});

describe('a successor', () => {
  it('knows the alias of a moved directory until the kernel forgets it', () => {
    const memory = new WorkerMemory(timers);
    const aliasAt = (moved: MovedDirectories, ino: number): number =>
      [1, 2].map(() => moved.nodeFor({ ino: ino as Ino, parent: 3 }, ino))[1]!;
    const alias = aliasAt(new MovedDirectories(() => {}, memory.intents), 7);
    assert.notEqual(alias, 7);
    const next = memory.afterKill();
    const moved = new MovedDirectories(() => {}, next.intents);
    assert.equal(moved.nodeFor({ ino: 7 as Ino, parent: 3 }, 1), alias);
    assert.ok(aliasAt(moved, 8) > alias);
    assert.deepEqual([moved.forgotten(alias, 1), moved.inoOf(alias), moved.forgotten(alias, 1)], [7, 7, 7]);
    assert.equal(new MovedDirectories(() => {}, next.afterKill().intents).hasAlias(7), false);
  });

  for (const kernelMinor of [37, 45]) {
    it(`holds a deleted inode while the kernel uses it, with FUSE 7.${kernelMinor}`, async () => {
      const [used, cached] = [5 as Ino, 6 as Ino];
      const inKernel = new Set<number>([used, cached]);
      const worker = (memory: WorkerMemory) => {
        const inherited = new InheritedInodes(memory);
        const notices = { dropAttributes: (ino: number) => inKernel.has(ino) };
        const inodes = new KernelInodes({ channel: { notify: async () => {} }, timers, notices, inherited });
        inodes.start(kernelMinor);
        return { inodes, inherited };
      };
      const memory = new WorkerMemory(timers);
      const first = worker(memory);
      for (const ino of inKernel) {
        first.inherited.told(ino);
        first.inodes.told({ parent: ROOT_INO, name: bytes(`f${ino}`) }, { ...Attr.decode(bytes('')), ino });
      }
      await timers.resolve(first.inodes.evict([used]));
      const { inodes } = worker(memory.afterKill());
      assert.equal(inodes.holdsInherited(used), true);
      assert.equal(inodes.holdsInherited(cached), inodes.canEvict(cached));
      inKernel.delete(used);
      assert.equal(inodes.holdsInherited(used), false);
    });
  }
});
