/** `IntentKind` is the table of kinds. Other folders get the types from here, and no codec. */
import { type Codec, encode } from '../../core/encode.ts';
import * as client from '../../gen/ringfs/v1/intents.ts';
import * as kernel from '../../gen/ringfs/v1/kernel_intents.ts';

export type * from '../../gen/ringfs/v1/intents.ts';
export type * from '../../gen/ringfs/v1/kernel_intents.ts';

export type Kind = Exclude<keyof typeof client.IntentKind, 'UNSPECIFIED'>;

/** As `messageName` below: the kind LOCK_OWNER has the message LockOwnerIntent. */
type PascalCase<S extends string> = S extends `${infer First}_${infer Rest}`
  ? `${PascalCase<First>}${PascalCase<Rest>}`
  : Capitalize<Lowercase<S>>;
type Codecs = { [K in Kind]: (typeof client & typeof kernel)[`${PascalCase<K>}Intent`] };

/** The message of a record. */
export type Intent<K extends Kind> = ReturnType<Codecs[K]['decode']>;

const messageName = (kind: string): string =>
  `${kind.replace(/([A-Z])([A-Z]*)_?/g, (_, first: string, rest: string) => first + rest.toLowerCase())}Intent`;

const MESSAGES: Record<string, unknown> = { ...client, ...kernel };
const CODECS = Object.fromEntries(
  Object.keys(client.IntentKind).map((kind) => [kind, MESSAGES[messageName(kind)]]),
);

/**
 * A worker refuses a log with an unknown kind below this one. A later kind is stored as the result
 * of no call, which a worker that lacks the kind frees.
 */
export const OPTIONAL_KIND_MIN = 64;

export const carrying = <T>(kind: number, codec: Codec<T>): Codec<T> => ({
  encode: (value, writer) =>
    client.ResultIntent.encode(
      { call: 0, step: '', carried: { kind, message: encode(codec, value) } },
      writer,
    ),
  decode: (input) => codec.decode(client.ResultIntent.decode(input).carried!.message),
});

export const codecOf = <K extends Kind>(name: K): Codec<Intent<K>> => CODECS[name] as Codec<Intent<K>>;
