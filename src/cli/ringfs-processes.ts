import { readdirSync, readFileSync, readlinkSync, statSync } from 'node:fs';
import path from 'node:path';
import { ringfsArguments } from './processes.ts';

/** Finds ringfs processes of any release in /proc. Without /proc there are none. */

export interface RingfsProcess {
  readonly pid: number;
  readonly parent: number;
  readonly uid: number;
  /** What follows `ringfs` on the command line. */
  readonly args: readonly string[];
}

export function ringfsProcesses(): RingfsProcess[] {
  const pids = attempt(() => readdirSync('/proc'))?.filter((name) => /^\d+$/.test(name)) ?? [];
  return pids.flatMap((pid) => attempt(() => describe(Number(pid))) ?? []);
}

function describe(pid: number): RingfsProcess | undefined {
  const args = ringfsArguments(readFileSync(`/proc/${pid}/cmdline`, 'utf8'));
  if (args === undefined) return undefined;
  const status = readFileSync(`/proc/${pid}/status`, 'latin1');
  const field = (name: string): number => Number(new RegExp(`^${name}:\\s+(\\d+)`, 'm').exec(status)?.[1]);
  return { pid, parent: field('PPid'), uid: field('Uid'), args };
}

/**
 * The processes that `ringfs up` has started in `data`, and `ringfs up` itself. They are found even
 * without run.json: each child has a file in `logs` as its standard error.
 */
export function processesOfUp(data: string): RingfsProcess[] {
  const folder = path.join(data, 'logs');
  const logs = new Set(attempt(() => readdirSync(folder))?.map((name) => fileId(path.join(folder, name))));
  logs.delete(undefined);
  const all = ringfsProcesses().filter(({ args }) => ['up', 'server', 'mount'].includes(args[0] ?? ''));
  const writers = all.filter(({ pid }) => logs.has(fileId(`/proc/${pid}/fd/2`)));
  const supervises = ({ pid, args }: RingfsProcess): boolean =>
    args[0] === 'up' && writers.some(({ parent }) => parent === pid);
  return all.filter((each) => writers.includes(each) || supervises(each));
}

/** True if the addresses of `pid` mean the same as those of this process. */
export function sharesNetwork(pid: number): boolean {
  const [own, other] = ['self', pid].map((name) => attempt(() => readlinkSync(`/proc/${name}/ns/net`)));
  return own === other;
}

function fileId(file: string): string | undefined {
  const found = attempt(() => statSync(file, { bigint: true }));
  return found?.isFile() === true ? `${found.dev}:${found.ino}` : undefined;
}

/** A process can end at any time, and those of other users do not show everything. */
function attempt<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch {
    return undefined;
  }
}
