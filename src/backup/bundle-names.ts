import type { ObjectStore } from '../ports/object-store.ts';
import { KeyTable } from './scratch/key-table.ts';
import type { Scratch } from './scratch/scratch.ts';

export const BUNDLE_NAME = /^data\/[0-9a-f]{2}\/[0-9a-f]{30}$/;
export const BUNDLE_KEY_BYTES = 16;

/** The digits of a name. */
export const keyOfBundle = (name: string): string => name.slice(5, 7) + name.slice(8);

export const bundleOfKey = (key: string): string => `data/${key.slice(0, 2)}/${key.slice(2)}`;

/** Throws ObjectStoreError. */
export async function* listBundles(store: ObjectStore): AsyncGenerator<string, void> {
  for await (const name of store.list('data/')) if (BUNDLE_NAME.test(name)) yield name;
}

/** Names of bundles in a scratch, in their order. */
export class BundleList {
  readonly #table: KeyTable;

  constructor(scratch: Scratch) {
    this.#table = new KeyTable(scratch, BUNDLE_KEY_BYTES, 0);
  }

  push(name: string): void {
    this.#table.append(keyOfBundle(name));
  }

  *[Symbol.iterator](): Generator<string, void> {
    for (let row = 0; row < this.#table.size; row++) yield bundleOfKey(this.#table.keyOf(row));
  }
}

/** A million ranges take 4 MiB. In a place of 100 TB, each has about six bundles. */
const RANGE_DIGITS = 5;
const DIGEST_DIGITS = 8;

/** Adds a name to the digest of a set, or removes it. Names are random, so they need no hash. */
export const toggled = (digest: number, name: string): number =>
  (digest ^ (Number.parseInt(name.slice(-DIGEST_DIGITS), 16) | 1)) >>> 0;

/**
 * Compares two sets of names of bundles without sorting them. Each name of both sets is toggled
 * once.
 */
export class NameDigests {
  readonly #ranges = new Uint32Array(16 ** RANGE_DIGITS);

  toggle(name: string): void {
    const range = rangeOf(name);
    this.#ranges[range] = toggled(this.#ranges[range]!, name);
  }

  /** Whether the sets differ in the range of this name. It misses one difference in 2^31. */
  differAt(name: string): boolean {
    return this.#ranges[rangeOf(name)] !== 0;
  }
}

const rangeOf = (name: string): number => Number.parseInt(keyOfBundle(name).slice(0, RANGE_DIGITS), 16);
