import type { Attr } from '../../../src/gen/ringfs/v1/namespace.ts';
import type { DirectoryEntry } from '../../../src/ports/file-system.ts';
import { ENTRY_BYTES, putEntry, type Validities } from './attributes.ts';
import { OUT_HEADER_BYTES } from './constants.ts';
import { MessageWriter } from './wire.ts';

/** Replies to READDIR and READDIRPLUS. */

/** struct fuse_dirent up to the name. */
const DIRENT_BYTES = 24;
/** A name of one byte, padded. */
const DIRENT_BYTES_MIN = DIRENT_BYTES + 8;

function align8(length: number): number {
  return (length + 7) & ~7;
}

/** Most entries that a reply of `sizeBytes` can have. */
export function entriesPerReply(sizeBytes: number, plus: boolean): number {
  return Math.floor(sizeBytes / ((plus ? ENTRY_BYTES : 0) + DIRENT_BYTES_MIN));
}

type ValiditiesOf = (name: Uint8Array, attr: Attr) => Validities;

/** Fills one reply of at most `sizeBytes` with entries until one does not fit. */
export class DirectoryPacker {
  readonly #out: MessageWriter;
  readonly #end: number;
  readonly #plus: ValiditiesOf | undefined;

  /**
   * `plus` makes it a reply to READDIRPLUS, and limits the time for which the kernel may cache it.
   */
  constructor(sizeBytes: number, plus: ValiditiesOf | undefined) {
    this.#out = MessageWriter.reply(sizeBytes);
    this.#end = OUT_HEADER_BYTES + sizeBytes;
    this.#plus = plus;
  }

  /** Returns false, without any change, if the entry does not fit. */
  add(entry: DirectoryEntry): boolean {
    const direntBytes = align8(DIRENT_BYTES + entry.name.length);
    const bytes = direntBytes + (this.#plus === undefined ? 0 : ENTRY_BYTES);
    if (this.#out.at + bytes > this.#end) return false;
    if (this.#plus !== undefined) this.#putEntry(entry, this.#plus);
    this.#out
      .u64(entry.ino)
      .u64(entry.cookie)
      .u32(entry.name.length)
      .u32((entry.type & 0o170000) >>> 12)
      .raw(entry.name)
      .zeros(direntBytes - DIRENT_BYTES - entry.name.length);
    return true;
  }

  /**
   * Without attributes, the inode number is 0. The kernel then takes only the name, and counts no
   * lookup.
   */
  #putEntry({ name, attr }: DirectoryEntry, validities: ValiditiesOf): void {
    if (attr === undefined) this.#out.zeros(ENTRY_BYTES);
    else putEntry(this.#out, attr, validities(name, attr));
  }

  finish(): Buffer {
    return this.#out.bytes.subarray(0, this.#out.at);
  }
}
