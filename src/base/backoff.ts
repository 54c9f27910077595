import type { Random } from './random.ts';

/** A failure that is part of normal operation. The caller tries again later. */
export class TransientError extends Error {}

export interface BackoffOptions {
  readonly minMs: number;
  readonly maxMs: number;
}

/** The pause after so many earlier ones. It begins at `minMs`, and doubles up to `maxMs`. */
export const backoffMs = ({ minMs, maxMs }: BackoffOptions, earlier: number): number =>
  Math.min(maxMs, minMs * 2 ** Math.min(earlier, 30));

/**
 * Counts the pauses for `backoffMs`. With `random`, each pause is shortened by up to a half, so
 * that clients do not retry together.
 */
export class Backoff {
  readonly #options: BackoffOptions;
  readonly #random: Random | undefined;
  #tries = 0;

  constructor(options: BackoffOptions, random?: Random) {
    this.#options = options;
    this.#random = random;
  }

  nextMs(maxMs = this.#options.maxMs): number {
    const ceiling = Math.min(maxMs, backoffMs(this.#options, this.#tries++));
    if (this.#random === undefined) return ceiling;
    return Math.max(this.#options.minMs / 2, ceiling * (0.5 + this.#random.next() / 2));
  }

  reset(): void {
    this.#tries = 0;
  }
}
