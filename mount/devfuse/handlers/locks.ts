import { FsError } from '../../../src/base/errno.ts';
import { interruptible } from '../../../src/client/vfs/wait.ts';
import { decodeLock, encodeLock } from '../protocol/locks.ts';
import { encodeEmpty } from '../protocol/plain.ts';
import type { Handler } from './handler.ts';

export const getlk: Handler = async ({ ctx, ino, body }, { fileSystem }) => {
  const { handle, request } = decodeLock(body);
  if (request.type === 'unlock') throw new FsError('EINVAL', 'a query for no lock');
  return { message: encodeLock(await fileSystem.getlk(ctx, ino, handle, request)) };
};

const set =
  (wait: boolean): Handler =>
  async ({ ctx, ino, body }, { fileSystem, grown, resumed }) => {
    const { handle, request } = decodeLock(body);
    if (resumed?.isDone === false && request.type !== 'unlock') {
      await interruptible(resumed.done(), ctx.signal);
    }
    await fileSystem.setlk(ctx, ino, handle, request, wait);
    if (request.type !== 'unlock') await grown.locked(ctx, ino, handle);
    return { message: encodeEmpty() };
  };

export const setlk = set(false);
export const setlkw = set(true);
