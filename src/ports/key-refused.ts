import { FsError } from '../base/errno.ts';

/**
 * The cluster refuses the key of this client. A new key in the key file ends the refusal, so
 * written data is kept. A commit that was already sent may have taken effect.
 */
export class KeyRefused extends FsError {
  constructor(reason: string) {
    super('EACCES', reason);
  }
}
