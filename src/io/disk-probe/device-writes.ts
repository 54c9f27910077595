import { readProc } from '../os/if-readable.ts';

/** Fields of a line of /proc/diskstats: see Documentation/admin-guide/iostats.rst of Linux. */
const MAJOR = 0;
const MINOR = 1;
const WRITES_COMPLETED = 7;

/**
 * The writes that a block device has finished. `device` is an `st_dev`, or `any` for the sum of all
 * devices. Undefined if the file system has no device of its own, as with NFS, btrfs and ZFS.
 */
export function deviceWrites(device: bigint | 'any', diskstats = readProc('diskstats')): number | undefined {
  const all = diskstats
    .split('\n')
    .flatMap((line) => (line === '' ? [] : [line.trim().split(/\s+/).map(Number)]));
  const own = device === 'any' ? all : all.filter((fields) => isDevice(fields, device));
  if (own.length === 0) return undefined;
  return own.reduce((sum, fields) => sum + (fields[WRITES_COMPLETED] ?? 0), 0);
}

/** See makedev(3). */
function isDevice(fields: readonly number[], device: bigint): boolean {
  const major = ((device >> 8n) & 0xfffn) | ((device >> 32n) & 0xfffff000n);
  const minor = (device & 0xffn) | ((device >> 12n) & 0xffffff00n);
  return fields[MAJOR] === Number(major) && fields[MINOR] === Number(minor);
}
