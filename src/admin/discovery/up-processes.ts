import { type BigIntStats, readdirSync, readlinkSync, statSync } from 'node:fs';
import path from 'node:path';
import { ifReadable } from '../../io/os/if-readable.ts';
import { type RingfsProcess, ringfsProcesses } from '../../io/os/ringfs-processes.ts';
import { maySignal } from './processes.ts';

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
