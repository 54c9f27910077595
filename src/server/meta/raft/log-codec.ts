import type { ServerId } from '../../../base/ids.ts';
import { crc32 } from '../../../content/checksum.ts';
import { encode } from '../../../core/encode.ts';
import { numberKey, putU32, readU32, readU64 } from '../../../core/namespace/keys.ts';
import type { HardState } from '../../../core/raft/types.ts';
import { RaftAdmission, RaftEntry, RaftSnapshotMeta } from '../../../gen/ringfs/v1/raft.ts';
import type { KvWrite } from '../../../ports/kv-store.ts';

/**
 * Rows of the log store (FORMAT.md). Each value starts with a CRC-32 of its key and its content. So
 * a value under a wrong key is detected in the same way as a flipped bit.
 */

export class ChecksumError extends Error {
  override readonly name = 'ChecksumError';
}

/** The server to which a data directory belongs, and its format version. */
export interface Identity {
  readonly clusterId: string;
  readonly serverId: ServerId;
  readonly formatVersion: number;
}

const TEXT = new TextEncoder();
export const IDENTITY_KEY = TEXT.encode('i');
export const HARD_STATE_KEY = TEXT.encode('h');
export const SNAPSHOT_META_KEY = TEXT.encode('s');
export const ADMISSION_KEY = TEXT.encode('a');
const ENTRY_PREFIX = 0x65; // 'e'

export function entryKey(index: number): Uint8Array {
  return numberKey(ENTRY_PREFIX, index);
}

/** Keys of all entries from `first` on. */
export function entryRange(first: number): { gte: Uint8Array; lt: Uint8Array } {
  return { gte: entryKey(first), lt: Uint8Array.of(ENTRY_PREFIX + 1) };
}

export function indexOfKey(key: Uint8Array): number {
  return readU64(key, 1);
}

export function seal(key: Uint8Array, content: Uint8Array): Uint8Array {
  const sealed = new Uint8Array(4 + content.length);
  sealed.set(content, 4);
  putU32(sealed, 0, crc32(key, content));
  return sealed;
}

export type SealedPut = Extract<KvWrite, { type: 'put' }>;

export function putSealed(key: Uint8Array, content: Uint8Array): SealedPut {
  return { type: 'put', key, value: seal(key, content) };
}

/** The content of a sealed value. Throws ChecksumError. */
export function unseal(key: Uint8Array, sealed: Uint8Array): Uint8Array {
  if (sealed.length < 4) throw new ChecksumError('value too short');
  const content = sealed.subarray(4);
  if (readU32(sealed, 0) !== crc32(key, content)) throw new ChecksumError('checksum mismatch');
  return content;
}

export function encodeEntry(entry: RaftEntry): Uint8Array {
  return encode(RaftEntry, entry);
}

export function decodeEntry(content: Uint8Array): RaftEntry {
  return RaftEntry.decode(content);
}

export function encodeSnapshotMeta(meta: RaftSnapshotMeta): Uint8Array {
  return encode(RaftSnapshotMeta, meta);
}

export function decodeSnapshotMeta(content: Uint8Array): RaftSnapshotMeta {
  return RaftSnapshotMeta.decode(content);
}

export function encodeAdmission(admission: RaftAdmission): Uint8Array {
  return encode(RaftAdmission, admission);
}

export function decodeAdmission(content: Uint8Array): RaftAdmission {
  return RaftAdmission.decode(content);
}

export function encodeHardState(state: HardState): Uint8Array {
  const { term, votedFor, commit } = state;
  return TEXT.encode(JSON.stringify({ term, votedFor: votedFor ?? '', commit }));
}

export function decodeHardState(content: Uint8Array): HardState {
  const { term, votedFor, commit } = JSON.parse(new TextDecoder().decode(content)) as HardState;
  return { term, votedFor: votedFor === '' ? undefined : votedFor, commit };
}

export function encodeIdentity(identity: Identity): Uint8Array {
  const { clusterId, serverId, formatVersion } = identity;
  return TEXT.encode(JSON.stringify({ clusterId, serverId, formatVersion }));
}

export function decodeIdentity(content: Uint8Array): Identity {
  return JSON.parse(new TextDecoder().decode(content)) as Identity;
}
