/** The kinds of records. Other folders get their types from here, and no codec. */
import { type Codec, encode } from '../../core/encode.ts';
import * as client from '../../gen/ringfs/v1/intents.ts';
import * as kernel from '../../gen/ringfs/v1/kernel_intents.ts';

export type * from '../../gen/ringfs/v1/intents.ts';
export type * from '../../gen/ringfs/v1/kernel_intents.ts';

export type Kind = Exclude<keyof typeof client.IntentKind, 'UNSPECIFIED'>;

const kind = <T>(codec: Codec<T>): Codec<T> => codec;

const CODECS = {
  CLIENT: kind(client.ClientIntent),
  SESSION: kind(client.SessionIntent),
  WINDOW: kind(client.WindowIntent),
  COMMIT: kind(client.CommitIntent),
  CHANGE: kind(client.ChangeIntent),
  BATCH: kind(client.BatchIntent),
  STRANDED: kind(client.StrandedIntent),
  REPLAY: kind(client.ReplayIntent),
  SWAP: kind(client.SwapIntent),
  DELEGATED_LOCKS: kind(client.DelegatedLocksIntent),
  RESULT: kind(client.ResultIntent),
  HANDLE: kind(client.HandleIntent),
  WRITE: kind(client.WriteIntent),
  LOSSES: kind(client.LossesIntent),
  LOCK_OWNER: kind(client.LockOwnerIntent),
  LOST_TENURES: kind(client.LostTenuresIntent),
  CONNECTION: kind(kernel.ConnectionIntent),
  INBOX: kind(kernel.InboxIntent),
  REQUEST: kind(kernel.RequestIntent),
  DIRECT_HANDLE: kind(kernel.DirectHandleIntent),
  ALIAS: kind(kernel.AliasIntent),
  PINNED: kind(kernel.PinnedIntent),
  COOKIES: kind(kernel.CookiesIntent),
  LISTING: kind(kernel.ListingIntent),
  EXPOSED: kind(kernel.ExposedIntent),
  PAST_PLACE: kind(kernel.PastPlaceIntent),
  PAST_HANDLE: kind(kernel.PastHandleIntent),
  INODE: kind(client.InodeIntent),
  OVERDRAFT: kind(client.OverdraftIntent),
} satisfies Record<Kind, Codec<unknown>>;

/** The message of a record. */
export type Intent<K extends Kind> = ReturnType<(typeof CODECS)[K]['decode']>;

/**
 * A worker refuses a log with an unknown kind below this one. A later kind is stored as the result
 * of no call, which a worker that lacks the kind frees.
 */
export const OPTIONAL_KIND_MIN = 64;

export const carrying = <T>(kind: number, codec: Codec<T>): Codec<T> => ({
  encode: (value, writer) =>
    CODECS.RESULT.encode({ call: 0, step: '', carried: { kind, message: encode(codec, value) } }, writer),
  decode: (input) => codec.decode(CODECS.RESULT.decode(input).carried!.message),
});

export const codecOf = <K extends Kind>(name: K): Codec<Intent<K>> => CODECS[name] as Codec<Intent<K>>;
