import { numberOfKey, TABLE } from '../keys.ts';
import {
  ATTR,
  bornOfStamped,
  CHUNK,
  DENTRY,
  ENDED_QUOTA,
  GUARD,
  HOLD,
  RESTORED,
  XATTR,
  XATTR_NAMES,
} from '../rows.ts';
import type { RowCodec } from '../types.ts';
import { diedOfCopyKey, liveKeyOf } from './keys.ts';

/** A row of the past serves the moments between these two log indexes. */
export interface Lifetime {
  readonly ino: number;
  readonly born: number;
  readonly died: number;
}

export const covers = ({ born, died }: Pick<Lifetime, 'born' | 'died'>, moment: number): boolean =>
  born < moment && moment < died;

/** What all rows with a past have in common. */
interface Dated {
  readonly born?: number;
  readonly version?: number;
}

const CODECS: ReadonlyMap<number, unknown> = new Map<number, unknown>([
  [TABLE.inode, ATTR],
  [TABLE.dentry, DENTRY],
  [TABLE.chunk, CHUNK],
  [TABLE.xattr, XATTR],
  [TABLE.xattrNames, XATTR_NAMES],
]);

/** The codec of a live row with a past, and of its copies. */
export const codecOf = (liveKey: Uint8Array): RowCodec<Dated> => CODECS.get(liveKey[0]!) as RowCodec<Dated>;

/** Rows of extended attributes need no stamp, because their version is a log index. */
export const isStamped = (key: Uint8Array): boolean => key[0] !== TABLE.xattr && key[0] !== TABLE.xattrNames;

/** The log index that wrote a row. 0: it is older than every snapshot. */
export const bornOf = (liveKey: Uint8Array, row: Dated): number =>
  (isStamped(liveKey) ? row.born : row.version) ?? 0;

export const bornOfBytes = (liveKey: Uint8Array, value: Uint8Array): number =>
  isStamped(liveKey) ? bornOfStamped(value) : bornOf(liveKey, codecOf(liveKey).decode(value));

/** Of a row in one of PAST_TABLES. */
export function lifetimeOf(key: Uint8Array, value: Uint8Array): Lifetime {
  const ino = numberOfKey(key);
  if (key[0] === TABLE.hold) return { ino, ...HOLD.decode(value) };
  if (key[0] === TABLE.guard) return { ino, born: 0, died: GUARD.decode(value).died };
  if (key[0] === TABLE.endedQuota) return { ino, born: 0, died: ENDED_QUOTA.decode(value).died };
  if (key[0] === TABLE.restored) return { ino, born: 0, died: RESTORED.decode(value).died };
  return { ino, born: bornOfBytes(liveKeyOf(key), value), died: diedOfCopyKey(key) };
}
