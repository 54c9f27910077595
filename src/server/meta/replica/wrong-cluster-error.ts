import { FsError } from '../../../base/errno.ts';

/** The peer belongs to another cluster or history than this metadata. Its errno is EXDEV. */
export class WrongClusterError extends FsError {
  constructor(detail: string) {
    super('EXDEV', detail);
  }
}
