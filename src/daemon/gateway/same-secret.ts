import { createHash, timingSafeEqual } from 'node:crypto';

const hashOf = (secret: Uint8Array | string): Buffer => createHash('sha256').update(secret).digest();

/** Hashes have equal lengths, so the time of the comparison tells nothing. */
export const sameSecret = (a: Uint8Array | string, b: Uint8Array | string): boolean =>
  timingSafeEqual(hashOf(a), hashOf(b));
