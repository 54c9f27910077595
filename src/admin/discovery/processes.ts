import { type BigIntStats, readdirSync, readlinkSync, statSync } from 'node:fs';
import { createServer } from 'node:net';
import path from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { ifReadable, readProc } from '../../io/os/if-readable.ts';
import { processExists, processState } from '../../io/os/process-state.ts';
import { type RingfsProcess, ringfsArguments, ringfsProcesses } from '../../io/os/ringfs-processes.ts';

/** `commandLine` is the content of /proc/PID/cmdline. */
export const isRingfsCommand = (commandLine: string): boolean => ringfsArguments(commandLine) !== undefined;

/** False if the process belongs to another user. */
export function maySignal(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    return (error as NodeJS.ErrnoException).code !== 'EPERM';
  }
}

/**
 * True while `pid` is a ringfs process. The kernel reuses ids; in a container, each start of a role
 * can get the same one. `startTicks` tells such processes apart.
 */
export function isRingfsProcess(pid: number, startTicks?: number): boolean {
  if (pid <= 0 || !processExists(pid)) return false;
  if (process.platform !== 'linux') return true;
  if (startTicks !== undefined && processState(pid)?.startTicks !== startTicks) return false;
  // A process that has ended has no command line, also as a zombie.
  return isRingfsCommand(readProc(`${pid}/cmdline`));
}

/** Waits until each process has ended or `isReleased`. Returns the others after `timeoutMs`. */
export async function waitForExit(
  pids: readonly number[],
  timeoutMs: number,
  isReleased: (pid: number) => Promise<boolean> = async () => false,
): Promise<readonly number[]> {
  const end = performance.now() + timeoutMs;
  for (;;) {
    const left: number[] = [];
    for (const pid of pids) if (isRingfsProcess(pid) && !(await isReleased(pid))) left.push(pid);
    if (left.length === 0 || performance.now() >= end) return left;
    await sleep(50);
  }
}

export function signalAll(pids: readonly number[], signal: NodeJS.Signals): void {
  for (const pid of pids) {
    try {
      process.kill(pid, signal);
    } catch {
      // It has already ended.
    }
  }
}

/** True if no process listens on the address. */
export function isPortFree(host: string, port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const probe = createServer();
    probe.once('error', () => resolve(false));
    probe.listen({ host, port, exclusive: true }, () => probe.close(() => resolve(true)));
  });
}

/**
 * The processes that `ringfs up` has started in `data`, and `ringfs up` itself. They are found even
 * without run.json: each child has a file in `logs` as its standard error.
 */
export function processesOfUp(data: string): RingfsProcess[] {
  const folder = path.join(data, 'logs');
  const logs = new Set(ifReadable(() => readdirSync(folder))?.map((name) => fileId(path.join(folder, name))));
  logs.delete(undefined);
  const all = ringfsProcesses().filter(({ args }) => ['up', 'server', 'mount'].includes(args[0] ?? ''));
  // The files of another user's process cannot be seen, but its arguments can.
  const isForeignServer = ({ pid, args }: RingfsProcess): boolean =>
    !maySignal(pid) && path.dirname(args[args.indexOf('--data') + 1] ?? '') === data;
  const writers = all.filter((each) => logs.has(fileId(`/proc/${each.pid}/fd/2`)) || isForeignServer(each));
  const supervises = ({ pid, args }: RingfsProcess): boolean =>
    args[0] === 'up' && writers.some(({ parent }) => parent === pid);
  return all.filter((each) => writers.includes(each) || supervises(each));
}

/** The data directory that has the log of a child of `ringfs up`, unless that is `data`. */
export function otherDataOf(pid: number, data: string): string | undefined {
  const log = ifReadable(() => readlinkSync(`/proc/${pid}/fd/2`));
  if (log === undefined || path.basename(path.dirname(log)) !== 'logs') return undefined;
  const found = path.dirname(path.dirname(log));
  const [its, own] = [found, data].map((dir) => ifReadable(() => idOf(statSync(dir, { bigint: true }))));
  return its === own ? undefined : found;
}

function fileId(file: string): string | undefined {
  const found = ifReadable(() => statSync(file, { bigint: true }));
  return found?.isFile() === true ? idOf(found) : undefined;
}

const idOf = ({ dev, ino }: BigIntStats): string => `${dev}:${ino}`;
