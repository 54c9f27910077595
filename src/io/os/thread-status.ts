import { readlinkSync } from 'node:fs';
import { LruMap } from '../../base/lru-map.ts';
import { ifReadable, readProc } from './if-readable.ts';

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
  const field = fieldsOf(thread);
  if (field === undefined) return undefined;
  const uids = field('Uid').split('\t');
  return {
    state: field('State').charAt(0),
    pid: Number(field('Tgid')),
    parent: Number(field('PPid')),
    realUid: Number(uids[0]),
    fileUid: Number(uids[3]),
  };
}

/** Bit n - 1 stands for signal n. */
export interface SignalMasks {
  /** For the thread, or for its process. */
  readonly pending: bigint;
  readonly blocked: bigint;
  readonly ignored: bigint;
  readonly caught: bigint;
}

/** What a request of the kernel does not tell about its thread. */
export interface CallerStatus {
  readonly signals: SignalMasks;
  /** The process has released its memory, and is closing its files. */
  readonly isExiting: boolean;
  /** The supplementary groups. */
  readonly groups: readonly number[];
}

/** Undefined if the thread is hidden, or if /proc has the numbers of another PID namespace. */
export function callerStatus(thread: number): CallerStatus | undefined {
  if (ifReadable(() => readlinkSync('/proc/self')) !== String(process.pid)) return undefined;
  const field = fieldsOf(thread);
  if (field === undefined) return undefined;
  const mask = (name: string): bigint => BigInt(`0x${field(name)}`);
  return {
    signals: {
      pending: mask('SigPnd') | mask('ShdPnd'),
      blocked: mask('SigBlk'),
      ignored: mask('SigIgn'),
      caught: mask('SigCgt'),
    },
    isExiting: field('VmSize') === '0',
    groups: field('Groups').match(/\d+/g)?.map(Number) ?? [],
  };
}

function fieldsOf(thread: number): ((name: string) => string) | undefined {
  const text = readProc(`${thread}/status`);
  if (text === '') return undefined;
  return (name) => {
    const at = text.indexOf(`\n${name}:\t`);
    return at < 0 ? '0' : text.slice(at + name.length + 3, text.indexOf('\n', at + 1));
  };
}

const THREADS_MAX = 1_024;
const ANCESTORS_MAX = 16;
/** A number is used again after the end of its thread, and an orphan gets a new parent. */
const TRUSTED_MS = 1_000;

const known = new LruMap<number, { readonly pids: readonly number[]; readonly untilMs: number }>(THREADS_MAX);

/** The process of a thread, and then its ancestors, as far as /proc shows them. */
export function lineageOf(thread: number, depth = 0): readonly number[] {
  if (thread === 0 || depth > ANCESTORS_MAX) return [];
  const nowMs = performance.now();
  const cached = known.get(thread);
  if (cached !== undefined && nowMs < cached.untilMs) return cached.pids;
  const status = threadStatus(thread);
  const pids = status === undefined ? [] : [status.pid, ...lineageOf(status.parent, depth + 1)];
  known.set(thread, { pids, untilMs: nowMs + TRUSTED_MS });
  return pids;
}
