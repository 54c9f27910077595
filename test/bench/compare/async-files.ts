/** File I/O on the thread pool, so that one process keeps several calls in the kernel. */
import { createHash } from 'node:crypto';
import { type FileHandle, open } from 'node:fs/promises';
import { MIB } from '../../../src/base/limits.ts';
import { expectBytes, stamp, unique } from './work.ts';

async function withHandle(
  path: string,
  flags: string,
  work: (file: FileHandle) => Promise<void>,
): Promise<void> {
  const file = await open(path, flags);
  try {
    await work(file);
  } finally {
    await file.close();
  }
}

/** Ends with fsync. `bytes` is at most a MiB, or a multiple of it. */
export const writeSynced = (path: string, bytes: number): Promise<void> =>
  withHandle(path, 'wx', async (file) => {
    const piece = Buffer.from(unique(Math.min(bytes, MIB)));
    for (let at = 0; at < bytes; at += piece.length) {
      expectBytes((await file.write(stamp(piece))).bytesWritten, piece.length);
    }
    await file.sync();
  });

/** The file consists of pieces of equal size. Reads those with the given numbers, in that order. */
export const readPieces = (path: string, pieceBytes: number, pieces: readonly number[]): Promise<void> =>
  withHandle(path, 'r', async (file) => {
    const buffer = Buffer.allocUnsafe(pieceBytes);
    for (const piece of pieces) {
      expectBytes((await file.read(buffer, 0, pieceBytes, piece * pieceBytes)).bytesRead, pieceBytes);
    }
  });

export const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

export const readStream = (path: string, mib: number): Promise<void> => readPieces(path, MIB, numbers(mib));

/** The order is the same for every system. */
export function shuffled(count: number): number[] {
  const keys = numbers(count).map((i) => createHash('sha256').update(String(i)).digest().readUInt32BE());
  return numbers(count).sort((x, y) => keys[x]! - keys[y]!);
}

export async function inParallel(
  threads: number,
  items: readonly number[],
  work: (item: number) => Promise<void>,
): Promise<void> {
  const queue = items.values();
  const drain = async (): Promise<void> => {
    for (const item of queue) await work(item);
  };
  // After a failure, no thread may go on into the next case.
  for (const end of await Promise.allSettled(numbers(threads).map(drain))) {
    if (end.status === 'rejected') throw end.reason;
  }
}
