import { BinaryReader } from '@bufbuild/protobuf/wire';
import { Descent } from '../../gen/ringfs/v1/descent.ts';
import { AuthorRow, JournalRow } from '../../gen/ringfs/v1/journal.ts';
import { LastBackups } from '../../gen/ringfs/v1/last_backups.ts';
import { RefreshToken } from '../../gen/ringfs/v1/login.ts';
import { MirrorRow } from '../../gen/ringfs/v1/mirror.ts';
import {
  Attr,
  Chunk,
  ClientList,
  CommitResult,
  Dentry,
  InvitationList,
  Moment,
  Schedule,
  SharedLinkList,
  Snapshot,
} from '../../gen/ringfs/v1/namespace.ts';
import {
  BitmapRow,
  BlockNodeRow,
  BlockRow,
  ClusterRow,
  CondemnedRow,
  CountersRow,
  DelegationRow,
  EndedQuotaRow,
  GuardRow,
  HistoryRow,
  HoldRow,
  LockedInodesRow,
  LockRow,
  LockWaiterRow,
  NonceRow,
  OrphanRow,
  ReclaimRow,
  RestoredRow,
  RetentionsRow,
  SessionGrantsRow,
  SessionRow,
  SparsePackRow,
  Stamp,
  XattrNamesRow,
  XattrRow,
} from '../../gen/ringfs/v1/rows.ts';
import { Setting } from '../../gen/ringfs/v1/settings.ts';
import { Form, TiersRow } from '../../gen/ringfs/v1/tiers.ts';
import { DirectoryUsageRow, Quota, Usage, UsageQueueRow, UsageStateRow } from '../../gen/ringfs/v1/usage.ts';
import { type Codec, encodeWith } from '../encode.ts';
import { withStamp } from './stamp.ts';
import type { RowCodec } from './types.ts';

/**
 * The codec of each table. The generated decoder refuses integers above 2^53 - 1, and a row that
 * cannot be read stops every replica. So larger integers are written as 2^53 - 1, and larger ones
 * in rows of earlier versions are read as 2^53 - 1.
 */

const readable = (value: number): number => Math.min(value, Number.MAX_SAFE_INTEGER);

class SaturatingReader extends BinaryReader {
  override uint64(): bigint {
    return BigInt(readable(Number(super.uint64())));
  }
}

function decodeRow<T>(message: Codec<T>, bytes: Uint8Array, reader = new BinaryReader(bytes)): T {
  try {
    return message.decode(reader);
  } catch {
    return message.decode(new SaturatingReader(bytes));
  }
}

function codec<T>(message: Codec<T>): RowCodec<T> {
  return {
    encode: (value) => encodeWith((writer) => message.encode(value, writer), true),
    decode: (bytes) => decodeRow(message, bytes),
  };
}

/** A row with its stamp, if it has one. The stamp is in no message, so clients never get it. */
export type Stamped<T> = T & Partial<Stamp>;

/** The first byte of the tag of `Stamp.born`. No field of a stamped message has it. */
const STAMP_BYTE = 0xa0;

/** `born` of an encoded row, or 0. It is the first field, so the rest is not decoded. */
export function bornOfStamped(bytes: Uint8Array): number {
  if (bytes[0] !== STAMP_BYTE) return 0;
  const reader = new BinaryReader(bytes);
  reader.uint32();
  return Number(reader.uint64());
}

/** The stamp has the fields from this number on. All of them are varints. */
const STAMP_FIELD_MIN = 100;

/** The bytes of the stamp at the start of a row. The reader stays at the start. */
function stampLength(reader: BinaryReader): number {
  let length = 0;
  while (length < reader.len && reader.uint32() >>> 3 >= STAMP_FIELD_MIN) {
    reader.uint32();
    length = reader.pos;
  }
  reader.pos = 0;
  return length;
}

function stampedCodec<T extends object>(
  message: Codec<T>,
  addStamp: (value: T, stamp: Stamp) => Stamped<T> = Object.assign,
): RowCodec<Stamped<T>> {
  return {
    encode(value) {
      const { born, kept = 0, noted, notedAttributes } = value;
      return encodeWith((writer) => {
        if (born !== undefined) Stamp.encode({ born, kept, noted, notedAttributes }, writer);
        message.encode(value, writer);
      }, true);
    },
    decode(bytes) {
      if (bytes[0] !== STAMP_BYTE) return decodeRow(message, bytes) as Stamped<T>;
      // A decoder makes a view of each field that it passes over. So each gets only its own part.
      const reader = new BinaryReader(bytes);
      const stamp = Stamp.decode(reader, stampLength(reader));
      return addStamp(decodeRow(message, bytes, reader), stamp);
    },
  };
}

export const ATTR: RowCodec<Stamped<Attr>> = stampedCodec(Attr, withStamp);
export const DENTRY: RowCodec<Stamped<Dentry>> = stampedCodec(Dentry);
export const CHUNK: RowCodec<Stamped<Chunk>> = stampedCodec(Chunk);
export const HISTORY: RowCodec<HistoryRow> = codec(HistoryRow);
export const SNAPSHOT: RowCodec<Snapshot> = codec(Snapshot);
export const SCHEDULE: RowCodec<Schedule> = codec(Schedule);
export const MOMENT: RowCodec<Moment> = codec(Moment);
export const RETENTIONS: RowCodec<RetentionsRow> = codec(RetentionsRow);
export const JOURNAL: RowCodec<JournalRow> = codec(JournalRow);
export const AUTHOR: RowCodec<AuthorRow> = codec(AuthorRow);
export const HOLD: RowCodec<HoldRow> = codec(HoldRow);
export const GUARD: RowCodec<GuardRow> = codec(GuardRow);
export const ENDED_QUOTA: RowCodec<EndedQuotaRow> = codec(EndedQuotaRow);
export const RESTORED: RowCodec<RestoredRow> = codec(RestoredRow);
export const ANSWER: RowCodec<CommitResult> = codec(CommitResult);
export const CLUSTER: RowCodec<ClusterRow> = codec(ClusterRow);
export const COUNTERS: RowCodec<CountersRow> = codec(CountersRow);
export const XATTR_NAMES: RowCodec<XattrNamesRow> = codec(XattrNamesRow);
export const XATTR: RowCodec<XattrRow> = codec(XattrRow);
export const BITMAP: RowCodec<BitmapRow> = codec(BitmapRow);
export const BLOCK: RowCodec<BlockRow> = codec(BlockRow);
export const CONDEMNED: RowCodec<CondemnedRow> = codec(CondemnedRow);
export const SPARSE_PACK: RowCodec<SparsePackRow> = codec(SparsePackRow);
export const RECLAIM: RowCodec<ReclaimRow> = codec(ReclaimRow);
export const SESSION: RowCodec<SessionRow> = codec(SessionRow);
export const NONCE: RowCodec<NonceRow> = codec(NonceRow);
export const ORPHAN: RowCodec<OrphanRow> = codec(OrphanRow);
export const BLOCK_NODE: RowCodec<BlockNodeRow> = codec(BlockNodeRow);
export const CLIENTS: RowCodec<ClientList> = codec(ClientList);
export const INVITATIONS: RowCodec<InvitationList> = codec(InvitationList);
export const LINKS: RowCodec<SharedLinkList> = codec(SharedLinkList);
export const LOCK: RowCodec<LockRow> = codec(LockRow);
export const LOCKED_INODES: RowCodec<LockedInodesRow> = codec(LockedInodesRow);
export const DELEGATION: RowCodec<DelegationRow> = codec(DelegationRow);
export const SESSION_GRANTS: RowCodec<SessionGrantsRow> = codec(SessionGrantsRow);
export const LOCK_WAITER: RowCodec<LockWaiterRow> = codec(LockWaiterRow);
export const USAGE_STATE: RowCodec<UsageStateRow> = codec(UsageStateRow);
export const DIRECTORY_USAGE: RowCodec<DirectoryUsageRow> = codec(DirectoryUsageRow);
export const USAGE_QUEUE: RowCodec<UsageQueueRow> = codec(UsageQueueRow);
export const QUOTA: RowCodec<Quota> = codec(Quota);
export const OWNER_USAGE: RowCodec<Usage> = codec(Usage);
export const TIERS: RowCodec<TiersRow> = codec(TiersRow);
export const FORM: RowCodec<Form> = codec(Form);
export const MIRROR: RowCodec<MirrorRow> = codec(MirrorRow);
export const REFRESH_TOKEN: RowCodec<RefreshToken> = codec(RefreshToken);
export const SETTING: RowCodec<Setting> = codec(Setting);
export const LAST_BACKUPS: RowCodec<LastBackups> = codec(LastBackups);
export const DESCENT: RowCodec<Descent> = codec(Descent);
