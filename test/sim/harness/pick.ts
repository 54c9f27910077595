import type { Random } from '../../../src/base/random.ts';

/** One element of `from`, which must not be empty. */
export const pick = <T>(random: Random, from: readonly T[]): T => from[random.below(from.length)]!;
