/**
 * Security identifiers of Active Directory ([MS-DTYP] 2.4.2), and the uids and gids that SSSD gives
 * them with its default ranges (sssd-ad(5), "ID Mapping").
 */

const RANGE_MIN = 200_000;
const RANGE_SIZE = 200_000;
const SLICES = 10_000;
const SEED = 0xdeadbeef;
const OF_DOMAIN = /^(S-1-5-21-\d+-\d+-\d+)-(\d+)$/;

/** Undefined if the bytes are no SID. */
export function textOfSid(bytes: Uint8Array): string | undefined {
  const count = bytes[1] ?? 0;
  if (bytes.length !== 8 + 4 * count) return undefined;
  const view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  const authority = view.getUint16(2) * 2 ** 32 + view.getUint32(4);
  const parts = Array.from({ length: count }, (_, at) => view.getUint32(8 + 4 * at, true));
  return ['S', bytes[0], authority, ...parts].join('-');
}

/** The SID with the relative id `rid` in the domain of `sid`. */
export const siblingSid = (sid: string, rid: number): string => sid.replace(/\d+$/, `${rid}`);

/** Undefined for a SID of no domain, such as that of a built-in group. */
export function idOfSid(sid: string): number | undefined {
  const [, domain, digits] = OF_DOMAIN.exec(sid) ?? [];
  if (domain === undefined) return undefined;
  const offset = Number(digits) % RANGE_SIZE;
  const firstRid = Number(digits) - offset;
  const slice = murmurHash3(firstRid === 0 ? domain : `${domain}-${firstRid}`) % SLICES;
  return RANGE_MIN + slice * RANGE_SIZE + offset;
}

const rotated = (word: number, bits: number): number => (word << bits) | (word >>> (32 - bits));

/** MurmurHash3_x86_32 of ASCII text. */
function murmurHash3(text: string): number {
  let hash = SEED;
  for (let at = 0; at < text.length; at += 4) {
    let word = 0;
    for (let byte = Math.min(3, text.length - at - 1); byte >= 0; byte--) {
      word = (word << 8) | text.charCodeAt(at + byte);
    }
    hash ^= Math.imul(rotated(Math.imul(word, 0xcc9e2d51), 15), 0x1b873593);
    if (at + 4 <= text.length) hash = Math.imul(rotated(hash, 13), 5) + 0xe6546b64;
  }
  hash ^= text.length;
  hash = Math.imul(hash ^ (hash >>> 16), 0x85ebca6b);
  hash = Math.imul(hash ^ (hash >>> 13), 0xc2b2ae35);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** The inverse of `textOfSid`. */
export function bytesOfSid(sid: string): Uint8Array {
  const [revision = 0, authority = 0, ...parts] = sid.split('-').slice(1).map(Number);
  const view = new DataView(new ArrayBuffer(8 + 4 * parts.length));
  view.setBigUint64(0, BigInt(authority));
  view.setUint8(0, revision);
  view.setUint8(1, parts.length);
  for (const [at, part] of parts.entries()) view.setUint32(8 + 4 * at, part, true);
  return new Uint8Array(view.buffer);
}
