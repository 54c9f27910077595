import { readProc } from './if-readable.ts';

/** See proc_pid_status(5). */
export interface ThreadStatus {
  /** R: it runs, or waits for a processor. Z or X: it has ended. */
  readonly state: string;
  readonly pid: number;
  readonly parent: number;
  readonly realUid: number;
  /** The user for accesses to files. */
  readonly fileUid: number;
}

/**
 * Undefined if the thread is gone, or hidden. A mount may ask this about its callers. It must not
 * read their `stat` or `cmdline`, which take locks that a caller may hold while it waits.
 */
export function threadStatus(thread: number): ThreadStatus | undefined {
  const text = readProc(`${thread}/status`);
  if (text === '') return undefined;
  const field = (name: string): string => {
    const at = text.indexOf(`\n${name}:\t`);
    return at < 0 ? '0' : text.slice(at + name.length + 3, text.indexOf('\n', at + 1));
  };
  const uids = field('Uid').split('\t');
  return {
    state: field('State').charAt(0),
    pid: Number(field('Tgid')),
    parent: Number(field('PPid')),
    realUid: Number(uids[0]),
    fileUid: Number(uids[3]),
  };
}
