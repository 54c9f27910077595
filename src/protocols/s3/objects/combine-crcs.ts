/** The polynomials of the CRCs, with the coefficient of x^0 in the highest bit. */
const POLYNOMIALS: Readonly<Record<string, { readonly bits: number; readonly polynomial: bigint }>> = {
  crc32: { bits: 32, polynomial: 0xedb88320n },
  crc32c: { bits: 32, polynomial: 0x82f63b78n },
  crc64nvme: { bits: 64, polynomial: 0x9a6c9329ac4bc9b5n },
};

export const isCrc = (algorithm: string): boolean => Object.hasOwn(POLYNOMIALS, algorithm);

/**
 * The CRC of parts in a row, from their CRCs in base64 and their sizes. No byte is read:
 * crc(A B) = crc(A) * x^(bits of B) + crc(B), modulo the polynomial.
 */
export function combineCrcs(
  algorithm: string,
  parts: readonly { readonly size: number; readonly checksum: string }[],
): string {
  const { bits, polynomial } = POLYNOMIALS[algorithm]!;
  const one = 1n << BigInt(bits - 1);
  const multiply = (a: bigint, b: bigint): bigint => {
    let product = 0n;
    for (let bit = one, term = b; bit !== 0n; bit >>= 1n) {
      if ((a & bit) !== 0n) product ^= term;
      term = (term & 1n) === 0n ? term >> 1n : (term >> 1n) ^ polynomial;
    }
    return product;
  };
  // Entry i is x^(8 * 2^i), the factor for 2^i bytes.
  const squares = [one >> 8n];
  const factors = new Map<number, bigint>();
  const factorOf = (size: number): bigint => {
    let factor = one;
    for (let i = 0, left = size; left > 0; i++, left = Math.floor(left / 2)) {
      squares[i] ??= multiply(squares[i - 1]!, squares[i - 1]!);
      if (left % 2 === 1) factor = multiply(factor, squares[i]!);
    }
    factors.set(size, factor);
    return factor;
  };
  let crc = 0n;
  for (const { size, checksum } of parts) {
    const own = BigInt(`0x0${Buffer.from(checksum, 'base64').toString('hex')}`);
    crc = multiply(crc, factors.get(size) ?? factorOf(size)) ^ own;
  }
  return Buffer.from(crc.toString(16).padStart(bits / 4, '0'), 'hex').toString('base64');
}
