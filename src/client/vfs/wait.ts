import { raceAbort } from '../../base/async.ts';
import { FsError } from '../../base/errno.ts';

/** Waits for `promise`, or throws EINTR once `signal` is aborted. The work behind it goes on. */
export function interruptible<T>(promise: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  return raceAbort(promise, signal, () => new FsError('EINTR'));
}
