/**
 * Seeded pseudo-random numbers for tests, simulations and jitter. They must not be used for
 * secrets.
 */
export interface Random {
  /** A number in [0, 1), uniformly distributed. */
  next(): number;
  /** An integer in [0, bound), uniformly distributed. */
  below(bound: number): number;
  bytes(length: number): Uint8Array;
}

/**
 * xoshiro128** (Blackman and Vigna, 2018), seeded through splitmix32. The same seed gives the same
 * sequence.
 */
export function seededRandom(seed: number): Random {
  let s = seed >>> 0;
  const split = (): number => {
    s = (s + 0x9e3779b9) >>> 0;
    let z = s;
    z = Math.imul(z ^ (z >>> 16), 0x21f0aaad);
    z = Math.imul(z ^ (z >>> 15), 0x735a2d97);
    return (z ^ (z >>> 15)) >>> 0;
  };
  // In variables, V8 would allocate a number for each new word of the state.
  const state = Int32Array.of(split(), split(), split(), split());
  const u32 = (): number => advance(state) >>> 0;
  return {
    next: () => u32() / 0x1_0000_0000,
    below: (bound) => Math.floor((u32() / 0x1_0000_0000) * bound),
    bytes: (length) => {
      const out = new Uint8Array(length);
      for (let i = 0; i < length; i++) out[i] = advance(state) & 0xff;
      return out;
    },
  };
}

const rotl = (x: number, k: number): number => (x << k) | (x >>> (32 - k));

/** One step of xoshiro128**. Returns 32 bits as a signed integer. */
function advance(state: Int32Array): number {
  const a = state[0]!;
  const b = state[1]!;
  const c = state[2]! ^ a;
  const d = state[3]! ^ b;
  state[0] = a ^ d;
  state[1] = b ^ c;
  state[2] = c ^ (b << 9);
  state[3] = rotl(d, 11);
  return Math.imul(rotl(Math.imul(b, 5), 7), 9);
}
