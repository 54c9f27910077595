import { FsError } from '../../base/errno.ts';
import { type FilePath, pathText } from './tree-path.ts';

/**
 * Handler for `catch`: names the path in an FsError. If `signal` has ended the operation, it throws
 * the reason of the signal, as fetch() does.
 */
export const failedAt =
  (path: FilePath, signal?: AbortSignal) =>
  (thrown: unknown): never => {
    if (!(thrown instanceof FsError)) throw thrown;
    if (thrown.code === 'EINTR' && signal !== undefined) signal.throwIfAborted();
    throw thrown.path === undefined ? thrown.at(pathText(path)) : thrown;
  };
