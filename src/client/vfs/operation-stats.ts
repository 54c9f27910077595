import { asFsError, type ErrnoName } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { RequestStats } from '../../base/request-stats.ts';
import type { VfsComponents } from './components.ts';

/**
 * Errors that indicate a problem of the system, and not of the request. They are logged as
 * warnings.
 */
const SYSTEM_FAILURES: ReadonlySet<ErrnoName> = new Set(['EIO', 'ETIMEDOUT', 'ENOSPC', 'ENFILE', 'ENOMEM']);

/** The counts and durations of the operations of the VFS, and the log of their failures. */
export class OperationStats extends RequestStats {
  readonly #c: Pick<VfsComponents, 'timers' | 'logger'>;

  constructor(components: Pick<VfsComponents, 'timers' | 'logger'>) {
    super();
    this.#c = components;
  }

  /** Each operation that may wait runs through here. Throws only FsError. */
  async measure<T>(name: string, ino: Ino, work: () => Promise<T>): Promise<T> {
    const { timers, logger } = this.#c;
    const startMs = timers.nowMs();
    try {
      const result = await work();
      this.note(name, timers.nowMs() - startMs, 'ok');
      return result;
    } catch (thrown) {
      const error = asFsError(thrown);
      this.note(name, timers.nowMs() - startMs, error.code);
      const fields = { op: name, ino, errno: error.code, err: error };
      if (SYSTEM_FAILURES.has(error.code)) logger.warn(fields, 'operation failed');
      else logger.debug(fields, 'operation failed');
      throw error;
    }
  }
}
