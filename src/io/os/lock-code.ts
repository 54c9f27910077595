import { readProc } from './if-readable.ts';
import { ownFunction } from './own-functions.ts';

/** Flag of mlock2(2): a page is locked at its first use. */
const MLOCK_ONFAULT = 1;

/** A line of /proc/PID/maps for a private, readable mapping of a file. See proc_pid_maps(5). */
const FILE_MAPPING = /^(\w+)-(\w+) r.(.)p \w+ (\S+ [1-9]\d*) /gm;

/**
 * Keeps the programs and libraries of this process in memory. Under heavy I/O the kernel evicts
 * their rarely used pages. The event loop would then wait for the busy disk in a page fault.
 * Constants are locked only when they are used, because most are tables of locales.
 *
 * Returns false if some are not locked, usually for lack of CAP_IPC_LOCK or RLIMIT_MEMLOCK.
 */
export function lockCode(): boolean {
  const lock = ownFunction('mlock2', 'int', () => ['uintptr_t', 'size_t', 'unsigned int']);
  const mappings = fileMappings();
  const programs = new Set(mappings.filter(({ isCode }) => isCode).map(({ file }) => file));
  if (lock === undefined || programs.size === 0) return false;
  return mappings
    .filter(({ file }) => programs.has(file))
    .every(({ start, end, isCode }) => lock(start, end - start, isCode ? 0 : MLOCK_ONFAULT) === 0);
}

interface FileMapping {
  readonly start: bigint;
  readonly end: bigint;
  readonly isCode: boolean;
  /** Device and inode. */
  readonly file: string;
}

/** Empty on a system without /proc. */
function fileMappings(): FileMapping[] {
  return [...readProc('self/maps').matchAll(FILE_MAPPING)].map(([, start, end, execute, file = '']) => ({
    start: BigInt(`0x${start}`),
    end: BigInt(`0x${end}`),
    isCode: execute === 'x',
    file,
  }));
}
