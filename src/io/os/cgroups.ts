/** The limits of control groups, in version 1 and 2 (cgroups(7)). */
import { readFileSync } from 'node:fs';
import path from 'node:path';
import { ifReadable } from './if-readable.ts';

export const readIfThere = (file: string): string => ifReadable(() => readFileSync(file, 'utf8')) ?? '';

const ancestorsOf = (group: string): string[] =>
  group === '/' ? [''] : [group, ...ancestorsOf(path.dirname(group))];

/**
 * The folders of the groups that limit a process. A container may see its own group as the root.
 * The limit of an ancestor holds too.
 */
function foldersOf(controller: string, read: typeof readIfThere, pid: number | 'self' = 'self'): string[] {
  return [...read(`/proc/${pid}/cgroup`).matchAll(/^\d+:([^:]*):(\/.*)$/gm)].flatMap(
    ([, controllers = '', group = '']) => {
      if (controllers !== '' && !controllers.split(',').includes(controller)) return [];
      return ancestorsOf(group).map((each) => `/sys/fs/cgroup${controllers && `/${controller}`}${each}`);
    },
  );
}

/**
 * The cores that the CPU quotas of this process allow, or infinity.
 * `os.availableParallelism` misses quotas on Node.js 20, and many of version 1.
 */
export function coreLimit(read = readIfThere): number {
  const quotaIn = (folder: string): string =>
    read(`${folder}/cpu.max`) ||
    `${read(`${folder}/cpu.cfs_quota_us`)} ${read(`${folder}/cpu.cfs_period_us`)}`;
  return Math.min(...foldersOf('cpu', read).map((folder) => ratioOf(quotaIn(folder))));
}

/** Of a quota and its period. Without a limit, the quota is `max` or -1. */
function ratioOf(text: string): number {
  const [quota = 0, period = 0] = text.trim().split(/\s+/).map(Number);
  return quota > 0 && period > 0 ? quota / period : Number.POSITIVE_INFINITY;
}

/** Beyond `memory.high`, the kernel slows a process down so much that it seems to hang. */
const MEMORY_FILES = ['memory.max', 'memory.high', 'memory.limit_in_bytes'];
/** Version 1 also tells the limit of the ancestors that a container cannot see. */
const INHERITED_LIMIT = /^hierarchical_memory_limit (\d+)$/m;

/** The lowest limit on the memory of this process. `process.constrainedMemory` misses ancestors. */
export function memoryLimit(
  read = readIfThere,
): { readonly bytes: number; readonly file: string } | undefined {
  const folders = foldersOf('memory', read);
  const own = folders.flatMap((folder) => MEMORY_FILES.map((name) => `${folder}/${name}`));
  const inherited = folders.map((folder) => `${folder}/memory.stat`);
  return [
    ...own.map((file) => ({ file, bytes: Number.parseInt(read(file), 10) })),
    ...inherited.map((file) => ({ file, bytes: Number(INHERITED_LIMIT.exec(read(file))?.[1]) })),
  ]
    .filter(({ bytes }) => Number.isSafeInteger(bytes))
    .sort((a, b) => a.bytes - b.bytes)[0];
}

/** The `memory.oom.group` that makes the kernel kill this process with all of its group. */
export const groupKillSetting = (read = readIfThere): string | undefined =>
  foldersOf('memory', read)
    .map((folder) => `${folder}/memory.oom.group`)
    .find((file) => read(file).startsWith('1'));

/**
 * Whether no limit is visible, although one may hold. Version 2 shows nothing above the root of a
 * cgroup namespace. The true root has no `memory.max`.
 */
export const hidesMemoryLimits = (read = readIfThere): boolean =>
  read('/sys/fs/cgroup/memory.max') !== '' && memoryLimit(read) === undefined;

/** The `pids.max` that keeps a process from starting another one now. */
export function exhaustedProcessLimit(pid: number): string | undefined {
  // NaN if the file is missing, or says `max`.
  const numberIn = (file: string): number => Number.parseInt(readIfThere(file), 10);
  const full = foldersOf('pids', readIfThere, pid).find(
    (folder) => numberIn(`${folder}/pids.current`) >= numberIn(`${folder}/pids.max`),
  );
  return full && `${full}/pids.max`;
}
