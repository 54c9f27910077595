import { hash } from 'node:crypto';
import { equalBytes } from '../base/bytes.ts';
import type { BlockId } from '../base/ids.ts';
import { BLOCK_LEAF_BYTES } from '../base/limits.ts';
import { finish, type Steps } from '../base/steps.ts';
import type { HashedBlock } from '../ports/block-store.ts';

/**
 * The identifier of a block is the SHA-256 of a tag, of the length of the block (u32, big-endian),
 * and of the SHA-256 of each leaf. So a reader can check a leaf without the rest of the block.
 */
const TAG = Buffer.from('ringfs.block');
const HEAD_BYTES = TAG.length + 4;
const HASH_BYTES = 32;
/** Leaves that are hashed in one step. */
const STEP_LEAVES = 8;

/** Bytes of the list of leaf hashes. A block with a single leaf needs none. */
export function leafHashesBytes(length: number): number {
  return length > BLOCK_LEAF_BYTES ? Math.ceil(length / BLOCK_LEAF_BYTES) * HASH_BYTES : 0;
}

/** A view of leaf number `leaf`. The last leaf may be short. */
export function leafOf(data: Uint8Array, leaf: number): Uint8Array {
  return data.subarray(leaf * BLOCK_LEAF_BYTES, (leaf + 1) * BLOCK_LEAF_BYTES);
}

function sha256(data: Uint8Array): Uint8Array {
  return hash('sha256', data, 'buffer');
}

/** The SHA-256 of each leaf of `data`, one after another. */
export const hashLeaves = (data: Uint8Array): Uint8Array => finish(hashing(data));

/** `hashLeaves` in steps. */
export function* hashing(data: Uint8Array): Steps<Uint8Array> {
  const leaves = Math.ceil(data.length / BLOCK_LEAF_BYTES);
  const hashes = new Uint8Array(leaves * HASH_BYTES);
  for (let leaf = 0; leaf < leaves; leaf++) {
    if (leaf > 0 && leaf % STEP_LEAVES === 0) yield;
    hashes.set(sha256(leafOf(data, leaf)), leaf * HASH_BYTES);
  }
  return hashes;
}

function identify(length: number, leafHashes: Uint8Array): BlockId {
  const input = Buffer.allocUnsafe(HEAD_BYTES + leafHashes.length);
  input.set(TAG, 0);
  input.writeUInt32BE(length, TAG.length);
  input.set(leafHashes, HEAD_BYTES);
  return hash('sha256', input, 'hex') as BlockId;
}

/** Hashes every byte of `data`, without copying them. */
export const hashBlock = (data: Uint8Array): HashedBlock =>
  blockWith(data, data.length <= BLOCK_LEAF_BYTES ? sha256(data) : hashLeaves(data));

/** The block whose leaves have these hashes. */
export function blockWith(data: Uint8Array, hashes: Uint8Array): HashedBlock {
  const { length } = data;
  // An empty block has one empty leaf.
  const id = identify(length, length === 0 ? sha256(data) : hashes);
  return { id, data, leafHashes: length <= BLOCK_LEAF_BYTES ? new Uint8Array(0) : hashes };
}

/** Whether these are the leaf hashes of the block, which has several leaves. */
export function provesBlock(id: BlockId, length: number, leafHashes: Uint8Array): boolean {
  return leafHashes.length === leafHashesBytes(length) && identify(length, leafHashes) === id;
}

/** Whether `hashes` are those of the block's leaves from number `first` on. */
export function matchesHashes(leafHashes: Uint8Array, first: number, hashes: Uint8Array): boolean {
  return equalBytes(hashes, leafHashes.subarray(first * HASH_BYTES, first * HASH_BYTES + hashes.length));
}

/** Whether `data` begins with leaf number `first`, and has no byte that differs from its leaf. */
export const matchesLeaves = (leafHashes: Uint8Array, first: number, data: Uint8Array): boolean =>
  matchesHashes(leafHashes, first, hashLeaves(data));
