import { EMPTY_BYTES } from '../../../src/base/bytes.ts';
import { BLOCK_SIZE_BYTES_MAX, CHUNK_SIZE_BYTES, INLINE_BYTES_MAX } from '../../../src/base/limits.ts';
import type { Random } from '../../../src/base/random.ts';
import type { Extent, LockRange, Op, Precondition, Time } from '../../../src/gen/ringfs/v1/namespace.ts';
import { bytes } from '../../support/namespace/namespace-ops.ts';

const HIGHEST = Number.MAX_SAFE_INTEGER;
const U32_MAX = 2 ** 32 - 1;
/** Boundary values of every meaning of a u64 field: relative inode numbers, file sizes, chunks. */
const U64 = [
  0,
  1,
  2,
  3,
  7,
  HIGHEST,
  HIGHEST - 1,
  HIGHEST - 1023,
  HIGHEST - 1024,
  2 ** 52,
  2 ** 50,
  2 ** 50 - 1,
  2 ** 36,
  U32_MAX,
  2 ** 26,
  2 ** 26 - 1,
];
const U32 = [0, 1, 2, 3, 7, 2 ** 31 - 1, 2 ** 31, U32_MAX, 0o644, 0o177777, 0o200000];
const SECONDS = [0, 1, -1, HIGHEST, -HIGHEST, 2 ** 31, -(2 ** 31)];
const NAMES = ['', '.', '..', 'a', 'a', 'b', 'c', 'd', 'a/b', '\0', 'n'.repeat(255), 'n'.repeat(256)].map(
  bytes,
);
const XATTR_NAMES = ['user.a', 'user.b', 'system.posix_acl_access', 'system.posix_acl_default', '', 'x'].map(
  bytes,
);
const MODES = [0o100644, 0o040755, 0o042755, 0o120777, 0o010644, 0o020644];

type OpBody = NonNullable<Op['body']>;
type ValueOf<C extends OpBody['$case']> = Extract<OpBody, { readonly $case: C }>['value'];

/**
 * A mix of extreme and ordinary values for every field of a commit. A good part of the ops then
 * takes effect.
 */
export class HostileValues {
  readonly #random: Random;
  readonly #ops: { readonly [C in OpBody['$case']]: () => ValueOf<C> } = {
    makeNode: () => ({
      parent: this.chance(2) ? 1 : this.ino(),
      name: this.pick(NAMES),
      mode: this.chance(8) ? this.u32() : this.pick(MODES),
      uid: this.u32(),
      gid: this.u32(),
      rdev: this.u32(),
      symlinkTarget: this.chance(4) ? bytes('target') : EMPTY_BYTES,
      umask: this.u32(),
      unnamed: this.chance(5) ? { linkable: this.chance(2) } : undefined,
    }),
    link: () => ({ ino: this.ino(), parent: this.ino(), name: this.pick(NAMES) }),
    unlink: () => ({ parent: this.ino(), name: this.pick(NAMES) }),
    removeDir: () => ({ parent: this.ino(), name: this.pick(NAMES) }),
    rename: () => ({
      parent: this.ino(),
      name: this.pick(NAMES),
      newParent: this.ino(),
      newName: this.pick(NAMES),
      flags: this.pick([0, 0, 1, 2, 3, U32_MAX]),
    }),
    setAttr: () => ({
      ino: this.ino(),
      mode: this.maybe(() => this.u32()),
      uid: this.maybe(() => this.u32()),
      gid: this.maybe(() => this.u32()),
      size: this.maybe(() => this.u64()),
      atime: this.maybe(() => this.time()),
      mtime: this.maybe(() => this.time()),
      ctime: this.maybe(() => this.time()),
      clearSuidSgid: this.chance(2),
    }),
    writeExtents: () => ({
      ...{ ino: this.ino(), extents: this.#extents(), mtime: this.maybe(() => this.time()) },
      ...{ clearSuidSgid: this.chance(2), keepSize: this.chance(2), keepTimes: this.chance(2) },
    }),
    appendExtents: () => ({
      ino: this.ino(),
      extents: this.#extents(),
      mtime: this.maybe(() => this.time()),
      clearSuidSgid: this.chance(2),
    }),
    fallocate: () => ({
      ...{ ino: this.ino(), offset: this.u64(), length: this.u64() },
      ...{ punch: this.chance(2), keepSize: this.chance(2), clearSuidSgid: this.chance(2) },
      reserve: this.chance(2),
    }),
    copyRange: () => ({
      ...{ ino: this.ino(), offset: this.u64(), source: this.ino(), sourceOffset: this.u64() },
      ...{ length: this.u64(), clearSuidSgid: this.chance(2) },
    }),
    setXattr: () => ({
      ...{ ino: this.ino(), name: this.pick(XATTR_NAMES), value: this.#xattr() },
      ...{ flags: this.pick([0, 0, 1, 2, 3, U32_MAX]), clearSgid: this.chance(2) },
    }),
    removeXattr: () => ({ ino: this.ino(), name: this.pick(XATTR_NAMES) }),
    setLock: () => ({
      ...{
        ino: this.ino(),
        flock: this.chance(2),
        owner: this.pick([1, 2, 3, HIGHEST]),
        range: this.#range(),
      },
      ...{
        type: this.pick([0, 1, 2, U32_MAX]),
        pid: this.u32(),
        ticket: this.pick([0, 0, 1, 2, 3, HIGHEST]),
      },
    }),
    cancelLock: () => ({ ino: this.ino(), ticket: this.pick([0, 1, 2, 3, HIGHEST]) }),
  };

  constructor(random: Random) {
    this.#random = random;
  }

  /** True with probability 1/`n`. */
  chance(n: number): boolean {
    return this.#random.below(n) === 0;
  }

  pick<T>(list: readonly T[]): T {
    return list[this.#random.below(list.length)]!;
  }

  maybe<T>(make: () => T): T | undefined {
    return this.chance(2) ? make() : undefined;
  }

  u64(): number {
    return this.pick(U64);
  }

  u32(): number {
    return this.pick(U32);
  }

  ino(): number {
    return this.chance(8) ? this.u64() : 1 + this.#random.below(30);
  }

  time(): Time {
    return { sec: this.pick(SECONDS), nsec: this.pick([0, 7, 999_999_999, 999_999_999, 1_000_000_000]) };
  }

  op(): Op {
    const $case = this.pick(Object.keys(this.#ops) as OpBody['$case'][]);
    return { body: { $case, value: this.#ops[$case]() } as OpBody };
  }

  precondition(): Precondition {
    const version = this.u64();
    const bodies: readonly Precondition['body'][] = [
      { $case: 'inode', value: { ino: this.ino(), version } },
      { $case: 'chunk', value: { ino: this.ino(), index: this.u32(), version: 0 } },
      { $case: 'dentry', value: { parent: this.ino(), name: this.pick(NAMES), ino: 0 } },
    ];
    return { body: this.pick(bodies) };
  }

  #range(): LockRange | undefined {
    if (this.chance(20)) return undefined;
    const [firstHigh, lastHigh] = [this.pick([0, 0, U32_MAX]), this.pick([0, 2 ** 31 - 1, U32_MAX])];
    return { firstHigh, firstLow: this.u32(), lastHigh, lastLow: this.u32() };
  }

  /** Random bytes, or an access list in the kernel's format. */
  #xattr(): Uint8Array {
    if (this.chance(3)) return this.#random.bytes(this.pick([0, 4, 12, 100]));
    const entries = [
      [1, 7],
      [2, 5, 5],
      [4, 5],
      [16, 7],
      [32, this.#random.below(8)],
    ] as const;
    const value = new Uint8Array(4 + 8 * entries.length);
    const view = new DataView(value.buffer);
    view.setUint32(0, 2, true);
    entries.forEach(([tag, permissions, id = U32_MAX], i) => {
      view.setUint16(4 + 8 * i, tag, true);
      view.setUint16(6 + 8 * i, permissions, true);
      view.setUint32(8 + 8 * i, id, true);
    });
    return value;
  }

  #extents(): Extent[] {
    let at = this.pick([
      0,
      0,
      CHUNK_SIZE_BYTES - 5,
      CHUNK_SIZE_BYTES * 1023,
      CHUNK_SIZE_BYTES * 1024,
      this.u64(),
    ]);
    return Array.from({ length: this.#random.below(4) }, () => {
      const extent = this.#extent(this.chance(5) ? this.u64() : at);
      at = extent.offset + extent.length + this.#random.below(3);
      return extent;
    });
  }

  #extent(offset: number): Extent {
    const wanted = this.pick([1, 5, 64, INLINE_BYTES_MAX, BLOCK_SIZE_BYTES_MAX, this.u64()]);
    if (this.chance(2)) {
      const inline = new Uint8Array(Math.min(wanted, INLINE_BYTES_MAX));
      const length = this.chance(10) ? wanted : inline.length;
      return { offset, length, blockId: EMPTY_BYTES, blockOffset: 0, blockLength: 0, inline };
    }
    const blockId = new Uint8Array(this.chance(20) ? 3 : 32).fill(this.#random.below(4));
    const blockLength = this.chance(4) ? this.u32() : BLOCK_SIZE_BYTES_MAX;
    const length = Math.min(wanted, BLOCK_SIZE_BYTES_MAX);
    return {
      offset,
      length,
      blockId,
      blockOffset: this.chance(3) ? this.u32() : 0,
      blockLength,
      inline: EMPTY_BYTES,
    };
  }
}
