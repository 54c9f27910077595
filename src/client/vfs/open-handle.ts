import type { FsError } from '../../base/errno.ts';
import type { OpContext } from '../../ports/file-system.ts';
import { afterReply } from '../state/calls.ts';
import type { Durable } from '../state/durable.ts';
import { inheritedError } from '../state/durable.ts';

/** An open file or directory. It reports each error once, as errseq_t does in Linux. */
export class OpenHandle {
  readonly saved: Durable<'HANDLE'>;
  #error: FsError | undefined;

  constructor(saved: Durable<'HANDLE'>) {
    this.saved = saved;
    this.#error = saved.errno === 0 ? undefined : inheritedError(saved.errno);
  }

  /** The last error, unless a call has taken it. */
  get error(): FsError | undefined {
    return this.#error;
  }

  fail(error: FsError): void {
    this.#error = error;
    this.saved.errno = error.errno;
  }

  /** The record keeps the error until the kernel has the reply. */
  takeError(ctx: OpContext): FsError | undefined {
    const error = this.#error;
    if (error === undefined) return undefined;
    this.#error = undefined;
    afterReply(ctx, () => {
      this.saved.errno = this.#error?.errno ?? 0;
    });
    return error;
  }
}
