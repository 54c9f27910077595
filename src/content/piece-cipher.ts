import { createCipheriv, createDecipheriv, createHmac, hkdfSync } from 'node:crypto';
import { assert } from '../base/assert.ts';
import { FsError } from '../base/errno.ts';
import { INLINE_BYTES_MAX, SEAL_BYTES } from '../base/limits.ts';

/**
 * Encrypts the content of a small file as **sealed pieces**. Each piece can be decrypted and
 * checked wherever it lies. So servers without the key can keep it inline, or move it to a pack.
 *
 * A piece is a salt, its number, the ciphertext of AES-256-GCM, and the tag. The salt is an HMAC of
 * the whole content, the key is an HMAC of the salt, and the nonce is the number. So a key and a
 * nonce repeat only for the same bytes, and only equal files have equal pieces.
 */

const CIPHER = 'aes-256-gcm';
const SALT_BYTES = 16;
const HEAD_BYTES = SALT_BYTES + 1;
const TAG_BYTES = SEAL_BYTES - HEAD_BYTES;
const NONCE_BYTES = 12;
/** The number of a piece is one byte. */
const PIECES_MAX = 256;

export class PieceCipher {
  readonly #saltKey: Uint8Array;
  readonly #pieceKey: Uint8Array;

  /** `secret`: the content key. */
  constructor(secret: Uint8Array) {
    const derive = (purpose: string): Uint8Array =>
      new Uint8Array(hkdfSync('sha256', secret, 'ringfs', purpose, 32));
    this.#saltKey = derive('salts of pieces');
    this.#pieceKey = derive('keys of pieces');
  }

  /** One piece for each INLINE_BYTES_MAX of `content`. */
  seal(content: Uint8Array): Uint8Array[] {
    const count = Math.ceil(content.length / INLINE_BYTES_MAX);
    assert(count <= PIECES_MAX, 'each piece has a nonce of its own');
    const salt = mac(this.#saltKey, content).subarray(0, SALT_BYTES);
    const key = mac(this.#pieceKey, salt);
    return Array.from({ length: count }, (_, number) => {
      const part = content.subarray(number * INLINE_BYTES_MAX, (number + 1) * INLINE_BYTES_MAX);
      const cipher = createCipheriv(CIPHER, key, nonceOf(number), { authTagLength: TAG_BYTES });
      const piece = new Uint8Array(part.length + SEAL_BYTES);
      piece.set(salt);
      piece[SALT_BYTES] = number;
      piece.set(cipher.update(part), HEAD_BYTES);
      cipher.final();
      piece.set(cipher.getAuthTag(), HEAD_BYTES + part.length);
      return piece;
    });
  }

  /** The content of a piece. Throws FsError EIO if the piece was changed, or has another key. */
  open(piece: Uint8Array): Uint8Array {
    try {
      if (piece.length <= SEAL_BYTES) throw new Error('the piece is too short');
      const key = mac(this.#pieceKey, piece.subarray(0, SALT_BYTES));
      const cipher = createDecipheriv(CIPHER, key, nonceOf(piece[SALT_BYTES]!), { authTagLength: TAG_BYTES });
      cipher.setAuthTag(piece.subarray(-TAG_BYTES));
      const content = cipher.update(piece.subarray(HEAD_BYTES, -TAG_BYTES));
      cipher.final();
      return new Uint8Array(content.buffer, content.byteOffset, content.length);
    } catch (cause) {
      throw new FsError('EIO', 'the encrypted content of a small file is damaged', { cause });
    }
  }
}

const mac = (key: Uint8Array, data: Uint8Array): Uint8Array =>
  createHmac('sha256', key).update(data).digest();

const nonceOf = (number: number): Uint8Array => new Uint8Array(NONCE_BYTES).fill(number, -1);
