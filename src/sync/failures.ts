import { FsError } from '../base/errno.ts';
import { LocalChanged } from '../ports/local-folder.ts';

/** The sync refuses to run until a person has mended the cause. Nothing has changed. */
export class SyncRefused extends Error {}

const OVERTAKEN: ReadonlySet<string> = new Set(['ENOENT', 'EEXIST', 'ENOTDIR', 'EISDIR', 'ENOTEMPTY']);
/** EOPNOTSUPP: a link has taken the place of a file. */
const OVERTAKEN_IN_CLUSTER: ReadonlySet<string> = new Set(['ESTALE', 'EAGAIN', 'EOPNOTSUPP']);

/** Whether a call found another state than the comparison. Then it has changed nothing. */
export function isOvertaken(thrown: unknown): boolean {
  if (thrown instanceof LocalChanged) return true;
  const { name, code = '' } = thrown as { name?: string; code?: string };
  if (name === 'VersionMismatch' || OVERTAKEN.has(code)) return true;
  return thrown instanceof FsError && OVERTAKEN_IN_CLUSTER.has(code);
}

/**
 * The reason why one entry cannot be synced now. The others still can. Throws `thrown` again if
 * the cluster does not answer, or if it is no error of a file system.
 */
export function reasonOfOne(thrown: unknown): string {
  const { code = '', message, syscall } = thrown as Error & { code?: string; syscall?: string };
  if (thrown instanceof FsError) {
    if (code === 'ETIMEDOUT' || code === 'EINTR') throw thrown;
    return `${code}: ${thrown.reason} (in the cluster)`;
  }
  // Node.js has no name for some errors of system calls, such as EDQUOT and ESTALE.
  if (!isOvertaken(thrown) && syscall === undefined && !/^E[A-Z0-9]+$/.test(code)) throw thrown;
  return message;
}
