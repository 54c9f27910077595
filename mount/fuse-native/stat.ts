import { msOfInstant } from '../../src/base/instant.ts';
import { chargedBytes } from '../../src/core/namespace/reservations.ts';
import type { Attr } from '../../src/gen/ringfs/v1/namespace.ts';
import type { StatFs } from '../../src/ports/file-system.ts';

const TWO_32 = 2 ** 32;
const PREFERRED_IO_BYTES = 64 * 1024;

const millisecondsOf = (sec: number, nsec: number): number => Math.max(0, msOfInstant({ sec, nsec }));

export type NativeStat = ReturnType<typeof statOf>;

/** Attributes of a directory entry. libfuse uses only the type. */
export type ListedStat = Pick<NativeStat, 'mode' | 'ino'>;

/** Attributes for the package's `getattr`, with times in milliseconds. */
export function statOf(attr: Attr) {
  return {
    ino: attr.ino,
    mode: attr.mode,
    nlink: attr.nlink,
    uid: attr.uid,
    gid: attr.gid,
    rdev: attr.rdev,
    size: attr.size,
    blocks: Math.ceil(chargedBytes(attr) / 512),
    blksize: PREFERRED_IO_BYTES,
    atime: millisecondsOf(attr.atimeSec, attr.atimeNsec),
    mtime: millisecondsOf(attr.mtimeSec, attr.mtimeNsec),
    ctime: millisecondsOf(attr.ctimeSec, attr.ctimeNsec),
  };
}

/** Attributes in the layout of the native side (populate_stat in fuse-native.c). */
export function statArray(stat: NativeStat): Uint32Array {
  const pair = (value: number): [number, number] => [value % TWO_32, Math.floor(value / TWO_32)];
  return Uint32Array.from([
    stat.mode,
    stat.uid,
    stat.gid,
    ...pair(stat.size),
    0, // st_dev
    stat.nlink,
    stat.ino % TWO_32,
    stat.rdev,
    stat.blksize,
    ...pair(stat.blocks),
    ...pair(stat.atime),
    ...pair(stat.mtime),
    ...pair(stat.ctime),
  ]);
}

export type NativeStatfs = ReturnType<typeof statfsOf>;

/** Counts have 32 bits, so a large filesystem is reported in larger blocks. */
export function statfsOf(statfs: StatFs) {
  let unit = statfs.blockSizeBytes;
  while (statfs.totalBytes / unit >= TWO_32) unit *= 2;
  const available = Math.floor(statfs.availableBytes / unit);
  return {
    bsize: unit,
    frsize: unit,
    blocks: Math.floor(statfs.totalBytes / unit),
    bfree: available,
    bavail: available,
    files: Math.min(statfs.files, TWO_32 - 1),
    ffree: Math.min(statfs.filesFree, TWO_32 - 1),
    favail: Math.min(statfs.filesFree, TWO_32 - 1),
    fsid: 0,
    flag: 0,
    namemax: statfs.nameBytesMax,
  };
}
