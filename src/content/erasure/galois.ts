import { assert } from '../../base/assert.ts';

/** Arithmetic in GF(256), modulo x^8 + x^4 + x^3 + x^2 + 1. A sum is an exclusive or. */

const POLYNOMIAL = 0x11d;
const POWERS = new Uint8Array(510);
const LOGARITHMS = new Uint8Array(256);
for (let exponent = 0, power = 1; exponent < 255; exponent++) {
  POWERS[exponent] = power;
  POWERS[exponent + 255] = power;
  LOGARITHMS[power] = exponent;
  power = power < 128 ? power * 2 : (power * 2) ^ POLYNOMIAL;
}

export const multiply = (a: number, b: number): number =>
  a === 0 || b === 0 ? 0 : POWERS[LOGARITHMS[a]! + LOGARITHMS[b]!]!;

export function inverse(a: number): number {
  assert(a !== 0, 'only 0 has no inverse');
  return POWERS[255 - LOGARITHMS[a]!]!;
}

/** Gauss-Jordan elimination. The matrix must be square and regular. */
export function invert(matrix: readonly (readonly number[])[]): number[][] {
  const size = matrix.length;
  const rows = matrix.map((row, at) => [...row, ...row.map((_, column) => Number(column === at))]);
  for (let column = 0; column < size; column++) {
    const found = rows.findIndex((row, at) => at >= column && row[column] !== 0);
    assert(found >= 0, 'the matrix is regular');
    const scale = inverse(rows[found]![column]!);
    const pivot = rows[found]!.map((value) => multiply(value, scale));
    rows[found] = rows[column]!;
    rows[column] = pivot;
    for (const row of rows) {
      const factor = row[column]!;
      if (row === pivot || factor === 0) continue;
      for (let at = 0; at < row.length; at++) row[at]! ^= multiply(factor, pivot[at]!);
    }
  }
  return rows.map((row) => row.slice(size));
}
