import { EMPTY_BYTES } from '../../../base/bytes.ts';
import type { Reply } from '../resp/reply.ts';
import { type Args, textOf } from './arguments.ts';
import type { Scope } from './scope.ts';

/** Positions among the arguments, from 0. `last` -1: up to the end. */
interface KeyRange {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

/** `counted`: the second argument is the number of keys, which follow it. */
export type KeyPositions = KeyRange | 'counted';

/** A command on keys. It can be part of a transaction. */
export interface KeyCommand {
  /** Number of arguments with the name. Negative: at least so many. As in COMMAND INFO. */
  readonly arity: number;
  readonly keys: KeyPositions;
  readonly writes: boolean;
  /**
   * The arguments can be divided among several commands, whose replies are added. So the number of
   * keys has no limit. Beyond one commit, they are not atomic.
   */
  readonly divisible?: boolean;
  /** Arguments become values as they are. So large ones can be stored ahead. */
  readonly storesArguments?: boolean;
  /** Throws ReplyError; its changes are then undone. */
  run(scope: Scope, args: Args): Promise<Reply>;
}

export const NO_KEYS: KeyRange = { first: 0, last: 0, step: 0 };
export const ONE: KeyPositions = { first: 0, last: 0, step: 1 };
export const TWO: KeyPositions = { first: 0, last: 1, step: 1 };
export const ALL: KeyPositions = { first: 0, last: -1, step: 1 };
export const PAIRS: KeyPositions = { first: 0, last: -1, step: 2 };

export function keysAmong(args: Args, keys: KeyPositions): Uint8Array[] {
  if (keys === 'counted') return args.slice(2, 2 + Math.max(0, Number(textOf(args[1] ?? EMPTY_BYTES)) || 0));
  const { first, last, step } = keys;
  if (step === 0) return [];
  const end = last < 0 ? args.length - 1 : last;
  return args.filter((_, i) => i >= first && i <= end && (i - first) % step === 0);
}

export const acceptsCount = (arity: number, count: number): boolean =>
  arity < 0 ? count >= -arity : count === arity;

type Run = KeyCommand['run'];

const defining =
  (writes: boolean) =>
  (arity: number, keys: KeyPositions, run: Run): KeyCommand => ({ arity, keys, writes, run });

export const reads = defining(false);
export const writes = defining(true);
/** A command whose arguments become values as they are. */
export const stores = (arity: number, keys: KeyPositions, run: Run): KeyCommand => ({
  ...writes(arity, keys, run),
  storesArguments: true,
});
