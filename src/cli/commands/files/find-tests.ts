import { InvalidArgumentError } from 'commander';
import type { FileType } from '../../../client/files/file-info.ts';

/** Values of the tests of `ringfs find`, which are those of find(1). */

const TYPES: Readonly<Record<string, FileType>> = {
  f: 'file',
  d: 'directory',
  l: 'symlink',
  p: 'fifo',
  s: 'socket',
  c: 'character-device',
  b: 'block-device',
};

export function parseType(text: string): readonly FileType[] {
  return text.split(',').map((letter) => {
    const type = TYPES[letter];
    if (type !== undefined) return type;
    throw new InvalidArgumentError(`Write one of ${Object.keys(TYPES).join(', ')}, such as f for files.`);
  });
}

/** `+n` is more than n, `-n` less than n, and `n` exactly n. */
export type Compare = (value: number) => boolean;

function comparing(sign: string, limit: number): Compare {
  if (sign === '+') return (value) => value > limit;
  return sign === '-' ? (value) => value < limit : (value) => value === limit;
}

const UNIT_BYTES: Readonly<Record<string, number>> = {
  '': 512,
  b: 512,
  c: 1,
  k: 2 ** 10,
  M: 2 ** 20,
  G: 2 ** 30,
  T: 2 ** 40,
};

/** Sizes are rounded up to whole units, so `-1M` finds only empty files. */
export function parseSizeTest(text: string): Compare {
  const [, sign = '', count, unit = ''] = /^([+-]?)(\d+)([bckMGT]?)$/.exec(text) ?? [];
  const unitBytes = UNIT_BYTES[unit];
  if (count === undefined || unitBytes === undefined) {
    throw new InvalidArgumentError('Write a number with c, k, M or G, such as +100M for more than 100 MiB.');
  }
  const compare = comparing(sign, Number(count));
  return (bytes) => compare(Math.ceil(bytes / unitBytes));
}

/** A test of a time in the past, in whole units. */
export function parseAge(text: string): Compare {
  const [, sign = '', count] = /^([+-]?)(\d+)$/.exec(text) ?? [];
  if (count !== undefined) return comparing(sign, Number(count));
  throw new InvalidArgumentError('Write a number, such as -7 for less than 7.');
}
