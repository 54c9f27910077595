import { asFsError } from '../../../base/errno.ts';

/** A handler for `catch`. It gives `value` if another client has removed the inode meanwhile. */
export const ifRemoved =
  <const T>(value: T) =>
  (thrown: unknown): T => {
    if (asFsError(thrown).code !== 'ESTALE') throw thrown;
    return value;
  };
