/** The CPU time and the disk writes of one system among several on a machine. */
import { readdirSync, readFileSync, readlinkSync } from 'node:fs';
import type { CpuMs } from './results.ts';

/** The unit of /proc/PID/stat (USER_HZ in proc(5)). */
const TICK_MS = 10;

/**
 * The UTS namespaces of a system's processes, as /proc/PID/ns/uts names them. A daemon changes its
 * parent, session and environment, but keeps this namespace.
 */
export interface Sides {
  readonly mounts: string;
  readonly servers: string;
}

/** Undefined if the process or thread has ended. */
function ifAlive<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}

export const processesOf = (namespace: string): string[] =>
  readdirSync('/proc').filter(
    (pid) => /^\d+$/.test(pid) && ifAlive(() => readlinkSync(`/proc/${pid}/ns/uts`)) === namespace,
  );

const threadsOf = (pid: string): string[] =>
  (ifAlive(() => readdirSync(`/proc/${pid}/task`)) ?? []).map((tid) => `${pid}/task/${tid}`);

/** `fields` is 4 to add the children that a process has waited for. */
function usedMs(task: string, fields: 2 | 4 = 2): number {
  const stat = ifAlive(() => readFileSync(`/proc/${task}/stat`, 'utf8'));
  if (stat === undefined) return 0;
  // The name in parentheses may contain spaces.
  const ticks = stat
    .slice(stat.lastIndexOf(')') + 2)
    .split(' ')
    .slice(11, 11 + fields);
  return TICK_MS * sum(ticks.map(Number));
}

function writtenBytes(task: string): number {
  const counters = ifAlive(() => readFileSync(`/proc/${task}/io`, 'utf8')) ?? '';
  return Number(/^write_bytes: (\d+)$/m.exec(counters)?.[1] ?? 0);
}

/** The result gives what each task has used since this call. */
function watch(tasks: () => string[], used: (task: string) => number = usedMs): () => number[] {
  const before = new Map(tasks().map((task) => [task, used(task)]));
  return () => tasks().map((task) => Math.max(0, used(task) - (before.get(task) ?? 0)));
}

/** The result gives the milliseconds that each thread of the process has used since this call. */
export const watchThreads = (pid: number): (() => number[]) => watch(() => threadsOf(String(pid)));

const sum = (all: number[]): number => all.reduce((total, each) => total + each, 0);

/** The result gives the bytes that the servers have sent to their disks since this call. */
export function watchDisks(sides: Sides): () => number {
  const servers = watch(() => processesOf(sides.servers), writtenBytes);
  return () => sum(servers());
}

/** The result gives the time since this call, divided by `units`. */
export function watchCpu(sides: Sides): (units: number) => CpuMs {
  const mounts = watch(() => processesOf(sides.mounts));
  const threads = watch(() => processesOf(sides.mounts).flatMap(threadsOf));
  const servers = watch(() => processesOf(sides.servers));
  return (units) => ({
    thread: Math.max(0, ...threads()) / units,
    mounts: sum(mounts()) / units,
    servers: sum(servers()) / units,
  });
}

/**
 * The result gives the CPU seconds of the processes and of their ended children since this call.
 */
function watchWithChildren(processes: () => string[]): () => number {
  const totalMs = (): number => sum(processes().map((pid) => usedMs(pid, 4)));
  const beforeMs = totalMs();
  return () => Math.max(0, totalMs() - beforeMs) / 1000;
}

export const watchSeconds = (namespaces: readonly string[]): (() => number) =>
  watchWithChildren(() => namespaces.flatMap(processesOf));

export const watchOwnSeconds = (): (() => number) => watchWithChildren(() => ['self']);
