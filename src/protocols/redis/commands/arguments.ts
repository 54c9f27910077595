import { EMPTY_BYTES } from '../../../base/bytes.ts';
import { ReplyError } from '../resp/reply.ts';

const INTEGER = /^(?:0|-?[1-9]\d{0,18})$/;
const INT64_MAX = 2n ** 63n - 1n;

/** The arguments of a command, without its name. */
export type Args = readonly Uint8Array[];

export const at = (args: Args, i: number): Uint8Array => args[i] ?? EMPTY_BYTES;

export const textOf = (arg: Uint8Array): string => Buffer.from(arg).toString('latin1');

/** The argument as an option name. */
export const wordOf = (arg: Uint8Array | undefined): string =>
  arg === undefined ? '' : textOf(arg).toUpperCase();

export const syntaxError = (): ReplyError => new ReplyError('ERR syntax error');
export const notInteger = (): ReplyError => new ReplyError('ERR value is not an integer or out of range');

/** Throws ReplyError unless the text is a number of 64 bits, written as Redis writes it. */
export function integerOf(arg: Uint8Array | undefined): bigint {
  const text = arg === undefined ? '' : textOf(arg);
  const value = INTEGER.test(text) ? BigInt(text) : undefined;
  if (value === undefined || !isInt64(value)) throw notInteger();
  return value;
}

export const isInt64 = (value: bigint): boolean => value <= INT64_MAX && value >= -INT64_MAX - 1n;

/** An offset or count as a number. Beyond 2^53 it is rounded, and larger than any value. */
export const numberOf = (arg: Uint8Array | undefined): number => Number(integerOf(arg));
