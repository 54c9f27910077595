import { asFsError, FsError } from '../../../base/errno.ts';
import { repeatingStale } from '../../http/send-file.ts';

/** A handler for `catch`. It gives `value` if another client has removed the inode meanwhile. */
export const ifRemoved =
  <const T>(value: T) =>
  (thrown: unknown): T => {
    if (asFsError(thrown).code !== 'ESTALE') throw thrown;
    return value;
  };

/**
 * Repeats `work` if a file is replaced between its lookup and its use. Throws EAGAIN if that keeps
 * happening. ESTALE would tell the client that the key has no object.
 */
export async function repeatingReplaced<T>(work: () => Promise<T>): Promise<T> {
  try {
    return await repeatingStale(work);
  } catch (thrown) {
    if (asFsError(thrown).code !== 'ESTALE') throw thrown;
    throw new FsError('EAGAIN', 'other clients keep replacing this object');
  }
}
