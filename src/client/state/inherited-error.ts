import { errnoName, FsError } from '../../base/errno.ts';

/** An error that an earlier worker has met and not reported. Only its log has the cause. */
export const inheritedError = (errno: number): FsError =>
  new FsError(errnoName(errno), 'it happened before the last restart of the mount');
