import { readFileSync } from 'node:fs';
import { LruMap } from '../../src/base/lru-map.ts';
import { ifReadable } from '../../src/io/os/if-readable.ts';
import { threadStatus } from '../../src/io/os/thread-status.ts';

/** The process of a thread that has sent a request. */
export interface CallingProcess {
  readonly pid: number;
  readonly program: string;
  /** The user for accesses to files. */
  readonly uid: number;
}

/** Undefined if the thread is gone, or hidden. */
export type FindProcess = (thread: number) => CallingProcess | undefined;

const THREADS_MAX = 4_096;
const TRUSTED_MS_MAX = 1_000;

export const processOfThread: FindProcess = (thread) => {
  const status = threadStatus(thread);
  if (status === undefined) return undefined;
  const { pid, fileUid: uid } = status;
  return ifReadable(() => ({
    pid,
    uid,
    program: readFileSync(`/proc/${pid}/comm`, 'utf8').replace(/\n$/, ''),
  }));
};

interface Known {
  readonly process: CallingProcess | undefined;
  readonly firstMs: number;
  readonly validUntilMs: number;
}

/**
 * Remembers the processes of threads. A process mostly changes its program right after its start,
 * so an answer is trusted for half as long as the thread is known.
 */
export class Callers {
  readonly #find: FindProcess;
  readonly #known = new LruMap<number, Known>(THREADS_MAX);

  constructor(find: FindProcess) {
    this.#find = find;
  }

  of(thread: number, nowMs: number): CallingProcess | undefined {
    const known = this.#known.get(thread);
    if (known !== undefined && nowMs < known.validUntilMs) return known.process;
    const firstMs = known?.firstMs ?? nowMs;
    const process = this.#find(thread) ?? known?.process;
    const validUntilMs = nowMs + Math.min(TRUSTED_MS_MAX, (nowMs - firstMs) / 2);
    this.#known.set(thread, { process, firstMs, validUntilMs });
    return process;
  }
}
