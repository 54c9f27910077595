import { type KeyRange, putU32, putU64, tableRange } from '../keys.ts';
import type { RowSource, RowWrite } from '../types.ts';

/**
 * An ordered store in which a check sorts rows. It must be empty at first, and its content is
 * useless afterwards. Any store of ports/kv-store.ts will do.
 */
export interface Scratch extends Pick<RowSource, 'get' | 'scan'> {
  write(batch: readonly RowWrite[], options: { readonly sync: boolean }): Promise<void>;
}

/** The first byte of a scratch key. The comments name the rest of the key. */
export const TAG = {
  /** ino, parent, name: an entry, sorted by its inode. */
  link: 1,
  /** parent, ino: a directory in another directory. */
  subdirectory: 2,
  /** block id, ino, chunk: the references of one chunk to one block. */
  blockUse: 3,
  /** ino, page: the chunk bitmap that the index must have. */
  chunkPage: 4,
  chunkPages: 5,
  /** depth, ino: directories to visit from the root. */
  depth: 6,
  /** ino: a directory that was reached from the root. */
  reached: 7,
  /** ino: a directory that has a name. */
  directory: 8,
  /** commit index, block id. */
  condemned: 9,
  nonce: 10,
  /** session, bucket, ino: from the lock rows, and from the index of locked inodes. */
  lockOfSession: 11,
  lockedInode: 12,
  /**
   * session, owner, ino: from the queues in the lock rows, and from the index of waiting requests.
   */
  waiter: 13,
  waiterRow: 14,
  /** block id, ino: a hold, with the length of its block. */
  hold: 15,
  /** ino or owner, serial number: a part of its usage. */
  directoryUsage: 30,
  ownerUsage: 31,
  /** ino: a directory in the queue of usage. */
  usageQueue: 32,
  /** ino: a directory with a quota. */
  quota: 33,
} as const;

const BATCH_ROWS = 1_000;

/** Writes rows to scratch in batches. */
export class ScratchWriter {
  readonly #scratch: Scratch;
  #batch: RowWrite[] = [];

  constructor(scratch: Scratch) {
    this.#scratch = scratch;
  }

  async put(key: Uint8Array, value: Uint8Array): Promise<void> {
    this.#batch.push({ type: 'put', key, value });
    if (this.#batch.length >= BATCH_ROWS) await this.flush();
  }

  async flush(): Promise<void> {
    if (this.#batch.length === 0) return;
    const batch = this.#batch;
    this.#batch = [];
    await this.#scratch.write(batch, { sync: false });
  }
}

/** A key of a tag, numbers of 64 bits, and bytes. */
export function scratchKey(tag: number, numbers: readonly number[], rest?: Uint8Array): Uint8Array {
  const key = new Uint8Array(1 + numbers.length * 8 + (rest?.length ?? 0));
  key[0] = tag;
  let at = 1;
  for (const number of numbers) {
    putU64(key, at, number);
    at += 8;
  }
  if (rest !== undefined) key.set(rest, at);
  return key;
}

export const tagRange = tableRange;

/** All rows with this tag and this first number. */
export function tagNumberRange(tag: number, number: number): KeyRange {
  return { gte: scratchKey(tag, [number]), lt: scratchKey(tag, [number + 1]) };
}

export function u32s(...numbers: readonly number[]): Uint8Array {
  const out = new Uint8Array(numbers.length * 4);
  numbers.forEach((number, i) => {
    putU32(out, i * 4, number);
  });
  return out;
}
