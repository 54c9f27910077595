/** What the benchmarks share that run on the mounts of any file system. */
import { execFileSync } from 'node:child_process';
import { closeSync, fsyncSync, openSync, writeFileSync } from 'node:fs';

/** `a` and `b` are separate mounts of one tree (RingFS: `-o nosharecache`). */
export interface System {
  readonly name: string;
  readonly a: string;
  readonly b: string;
  /** Further mounts, which few cases use. */
  readonly more: readonly string[];
}

/** Parses each `NAME=DIR,SECOND`, or `NAME=DIR` if one mount is enough. Exits on other words. */
export function systemsOf(words: readonly string[], mounts: 1 | 2 | '2 or more', usage: string): System[] {
  const systems = words.flatMap((word) => {
    const [, name, directories = ''] = /^([^=]+)=([^,]+(?:,[^,]+)*)$/.exec(word) ?? [];
    const [a, b = mounts === 1 ? a : undefined, ...more] = directories.split(',');
    if (more.length > 0 && mounts !== '2 or more') return [];
    return name && a && b ? [{ name, a, b, more }] : [];
  });
  if (systems.length === 0 || systems.length < words.length) exitWithUsage(usage);
  return systems;
}

export function exitWithUsage(usage: string): never {
  process.stderr.write(`usage: ${usage}\n`);
  process.exit(2);
}

export function median(all: readonly number[]): number {
  const sorted = all.toSorted((x, y) => x - y);
  return (sorted[(all.length - 1) >> 1]! + sorted[all.length >> 1]!) / 2;
}

export const printRow = (cells: readonly string[]): void => console.log(`| ${cells.join(' | ')} |`);

/** Needs root. The caches of the mounts' own processes stay. */
export function dropKernelCaches(): void {
  execFileSync('sync');
  writeFileSync('/proc/sys/vm/drop_caches', '3');
}

export function withFile(path: string, flags: string, work: (fd: number) => void): void {
  const fd = openSync(path, flags);
  try {
    work(fd);
  } finally {
    closeSync(fd);
  }
}

export const syncDirectory = (path: string): void => withFile(path, 'r', fsyncSync);
