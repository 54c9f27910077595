/**
 * Mounts a MemoryFileSystem: node dist/test/support/mount/mount-memory-fs.js devfuse|fuse-native
 * DIR [FUSEBLK].
 *
 * Prints `ready` when mounted. Each line of standard input is a MountCommand; the answer is `done`.
 * Unmounts at the end of the input.
 */

import { createInterface } from 'node:readline';
import { DevfuseFrontEnd } from '../../../mount/devfuse/front-end.ts';
import type { FrontEnd, FuseblkChoice } from '../../../mount/front-end.ts';
import { FuseNativeFrontEnd } from '../../../mount/fuse-native/front-end.ts';
import { ownUid } from '../../../mount/user-folder.ts';
import { FsError } from '../../../src/base/errno.ts';
import { type Ino, ROOT_INO } from '../../../src/base/ids.ts';
import { SystemTimers } from '../../../src/io/os/system-timers.ts';
import { openEventLoopReader } from '../../../src/io/unstable/event-loop-reader.ts';
import type { FileHandle, OpContext } from '../../../src/ports/file-system.ts';
import { lineLogger } from '../output/mount-logger.ts';
import { MemoryFileSystem } from './memory-file-system.ts';
import type { MountCommand } from './mounted-memory-fs.ts';

const [kind, directory, fuseblk = 'off'] = process.argv.slice(2);
if (directory === undefined) throw new Error('usage: mount-memory-fs.js devfuse|fuse-native DIR');

/** A lookup of this name hangs until it is interrupted. */
const STALLED = Buffer.from('stalled');
/** A read from a file of this length never returns. */
const UNREADABLE_BYTES = 12_345;
const CTX = { caller: { uid: 0, gid: 0, pid: 0 } };

class StallingFileSystem extends MemoryFileSystem {
  /** The error of all lookups. */
  failure: FsError | undefined;
  #wasAsked = false;

  /** Another client changes the root while the kernel first asks for its attributes. */
  override async getattr(ctx: OpContext, ino: Ino) {
    if (!this.#wasAsked) {
      this.#wasAsked = true;
      this.invalidate([{ ino, data: false }]);
      // A notice is sent by another thread. If it is held back, no event tells so.
      await timers.sleep(20);
    }
    return super.getattr(ctx, ino);
  }

  override async lookup(ctx: OpContext, parent: Ino, name: Uint8Array) {
    if (this.failure !== undefined) throw this.failure;
    if (!STALLED.equals(name)) return super.lookup(ctx, parent, name);
    process.stdout.write('stalled\n');
    return new Promise<never>((_resolve, reject) => {
      ctx.signal?.addEventListener('abort', () => reject(ctx.signal?.reason as FsError));
    });
  }

  override async read(ctx: OpContext, ino: Ino, handle: FileHandle, offset: number, length: number) {
    if ((await this.getattr(ctx, ino)).size !== UNREADABLE_BYTES) {
      return super.read(ctx, ino, handle, offset, length);
    }
    process.stdout.write('reading\n');
    return new Promise<never>(() => {});
  }
}

const logger = lineLogger('warn', (line) => process.stderr.write(`${line}\n`));
const timers = new SystemTimers();
const fileSystem = new StallingFileSystem({ clock: timers });
const frontEnd: FrontEnd =
  kind === 'devfuse'
    ? new DevfuseFrontEnd(
        { fileSystem, logger, timers, pollDevice: openEventLoopReader },
        { directory, attrTimeoutMs: 3_600_000, fuseblk: fuseblk as FuseblkChoice },
      )
    : new FuseNativeFrontEnd({ fileSystem, logger, timers }, { directory });

/** Changes a file of the root directory as another client would, not through this kernel. */
async function overwrite(name: string, content: string): Promise<void> {
  const ino = (await fileSystem.lookup(CTX, ROOT_INO, Buffer.from(name))).ino as Ino;
  const { handle } = await fileSystem.open(CTX, ino, 0o1001);
  await fileSystem.write(CTX, ino, handle, 0, Buffer.from(content));
  await fileSystem.release(ino, handle);
  fileSystem.forget(ino, 1);
  fileSystem.invalidate([{ ino, data: true }]);
}

/** Invalidates a file in the kernel's cache, without waiting for the kernel. */
async function invalidate(name: string): Promise<void> {
  const ino = (await fileSystem.lookup(CTX, ROOT_INO, Buffer.from(name))).ino as Ino;
  fileSystem.forget(ino, 1);
  fileSystem.invalidate([{ ino, data: true }]);
}

async function chmod(name: string, mode: number, resets: boolean): Promise<void> {
  const ino = (await fileSystem.lookup(CTX, ROOT_INO, Buffer.from(name))).ino as Ino;
  await fileSystem.setattr(CTX, ino, { mode });
  fileSystem.forget(ino, 1);
  if (resets) fileSystem.invalidate([], { isUnchanged: () => false, inos: [ino].values() });
  else fileSystem.invalidate([{ ino, data: false }]);
}

async function carryOut(command: MountCommand): Promise<string> {
  switch (command.command) {
    case 'overwrite':
      await overwrite(command.name, command.content);
      return 'done';
    case 'invalidate':
      await invalidate(command.name);
      return 'done';
    case 'chmod':
      await chmod(command.name, command.mode, command.resets);
      return 'done';
    case 'outage':
      fileSystem.failure = command.lasts ? new FsError('ETIMEDOUT') : undefined;
      return 'done';
    case 'stop':
      return frontEnd.stop(command.options).then(
        () => 'done',
        (error: unknown) => String((error as { code?: unknown }).code),
      );
    case 'counts':
      return JSON.stringify({
        lookups: fileSystem.lookupCount(),
        handles: fileSystem.openHandles(),
        inodes: fileSystem.inodes(),
      });
  }
}

await fileSystem.setattr(CTX, ROOT_INO, { uid: ownUid() });
await frontEnd.start();
process.stdout.write('ready\n');
const lines = createInterface({ input: process.stdin });
lines.on('line', (line) => {
  carryOut(JSON.parse(line) as MountCommand).then(
    (answer) => process.stdout.write(`${answer}\n`),
    (error: unknown) => process.stdout.write(`failed: ${String(error)}\n`),
  );
});
lines.once('close', () => {
  frontEnd.stop({ force: true }).catch((error: unknown) => {
    process.stderr.write(`unmounting failed: ${String(error)}\n`);
    process.exitCode = 1;
  });
});
await frontEnd.unmounted;
process.stdout.write('unmounted\n');
process.stdin.destroy();
