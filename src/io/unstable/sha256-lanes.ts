import { hash, randomBytes } from 'node:crypto';
import { assert } from '../../base/assert.ts';
import { equalBytes } from '../../base/bytes.ts';
import { BLOCK_LEAF_BYTES, MIB } from '../../base/limits.ts';
import { type LeafHasher, leafOf, useLeafHasher } from '../../content/block-hash.ts';
import { readProc } from '../os/if-readable.ts';
import { ownFunction } from '../os/own-functions.ts';
import { isEnabled } from './switches.ts';

/**
 * Hashing is the largest cost of content. The OpenSSL in Node.js can hash messages side by side:
 * eight in the lanes of AVX2, or two with SHA instructions (`sha256-mb-x86_64.pl`). The leaves of a
 * block are such messages. node:crypto lacks that function, so koffi calls it.
 */

const LANES = 8;
/** Lanes work in groups of four. A group takes as long as two single leaves. */
const GROUP_LANES = 4;
const LEAVES_MIN = 3;
const INPUT_BYTES = 64;
/** FIPS 180-4, 5.3.3. */
const INITIAL_WORDS = [
  0x6a09e667, 0xbb67ae85, 0x3c6ef372, 0xa54ff53a, 0x510e527f, 0x9b05688c, 0x1f83d9ab, 0x5be0cd19,
] as const;
const WORDS = INITIAL_WORDS.length;
/** koffi is loaded after so many bytes. Hashing them costs as much. */
const START_BYTES = 8 * MIB;

interface Lane {
  readonly data: Uint8Array | null;
  /** The length of `data`, in units of INPUT_BYTES. */
  readonly inputs: number;
}

/** `state` has the first word of all lanes, then the second one, and so on. */
type Compress = (state: Uint32Array, lanes: readonly Lane[], groups: number) => void;

function hasherOf(compress: Compress): LeafHasher {
  const state = new Uint32Array(WORDS * LANES);
  // FIPS 180-4, 5.1.1.
  const padding = Buffer.alloc(INPUT_BYTES);
  padding[0] = 0x80;
  padding.writeUInt32BE(BLOCK_LEAF_BYTES * 8, INPUT_BYTES - 4);
  const feed = (count: number, dataOf: (lane: number) => Uint8Array): void => {
    const lanes = Array.from({ length: LANES }, (_, lane): Lane => {
      const data = lane < count ? dataOf(lane) : null;
      return { data, inputs: (data?.length ?? 0) / INPUT_BYTES };
    });
    compress(state, lanes, Math.ceil(count / GROUP_LANES));
  };
  return (data, hashes) => {
    const leaves = Math.floor(data.length / BLOCK_LEAF_BYTES);
    assert(hashes.length >= leaves * WORDS * 4, 'each leaf has room for its hash');
    const out = new DataView(hashes.buffer, hashes.byteOffset, hashes.length);
    let done = 0;
    while (leaves - done >= LEAVES_MIN) {
      const count = Math.min(LANES, leaves - done);
      for (const [at, word] of INITIAL_WORDS.entries()) state.fill(word, at * LANES, (at + 1) * LANES);
      feed(count, (lane) => leafOf(data, done + lane));
      feed(count, () => padding);
      for (let lane = 0; lane < count; lane++, done++) {
        for (let at = 0; at < WORDS; at++) out.setUint32((done * WORDS + at) * 4, state[at * LANES + lane]!);
      }
    }
    return done;
  };
}

/** Whether the hasher agrees with node:crypto, with two groups of lanes and with one. */
export function isRight(hasher: LeafHasher): boolean {
  const leaves = LANES + LEAVES_MIN;
  const data = randomBytes(leaves * BLOCK_LEAF_BYTES);
  const expected = Array.from({ length: leaves }, (_, leaf) => hash('sha256', leafOf(data, leaf), 'buffer'));
  const hashes = new Uint8Array(leaves * WORDS * 4);
  return hasher(data, hashes) === leaves && equalBytes(hashes, Buffer.concat(expected));
}

/** Undefined without koffi, with a shared OpenSSL, and where the arguments are not known. */
export function loadLanes(): LeafHasher | undefined {
  if (process.arch !== 'x64' || !process.versions.openssl.startsWith('3.')) return undefined;
  const compress = ownFunction('sha256_multi_block', 'void', (koffi) => [
    'void *',
    koffi.pointer(koffi.struct({ data: 'void *', inputs: 'int' })),
    'int',
  ]);
  const hasher = compress && hasherOf(compress);
  return hasher && isRight(hasher) ? hasher : undefined;
}

const areLanesFaster = (): boolean => /\bavx2\b/.test(readProc('cpuinfo'));

/** Undefined if node:crypto is faster here, or the only way. */
export const fasterLanes = (): LeafHasher | undefined =>
  isEnabled('sha256-lanes') && areLanesFaster() ? loadLanes() : undefined;

let bytesUntilStart = START_BYTES;
let loaded: LeafHasher | undefined;

/** This thread uses `fasterLanes` once it has hashed enough to pay for them. */
export function hashInLanes(): void {
  useLeafHasher((data, hashes) => {
    if (bytesUntilStart > 0) {
      bytesUntilStart -= data.length;
      if (bytesUntilStart <= 0) loaded = fasterLanes();
    }
    return loaded?.(data, hashes) ?? 0;
  });
}
