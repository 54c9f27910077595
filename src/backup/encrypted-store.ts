import { createCipheriv, createHmac, scrypt } from 'node:crypto';
import { MIB } from '../base/limits.ts';
import type { ByteRange, ObjectStore, PutOptions } from '../ports/object-store.ts';
import { HASHED_NAME } from './catalog.ts';

/** What a marker says of its password. Both are hexadecimal. */
export interface PasswordCheck {
  readonly salt: string;
  readonly check: string;
}

/** One of the sets that OWASP recommends. It takes 32 MiB. */
const SCRYPT = { N: 2 ** 15, r: 8, p: 3, maxmem: 64 * MIB };
const KEY_BYTES = 32;
const AES_BLOCK_BYTES = 16;

const macOf = (key: Uint8Array, text: string): Buffer => createHmac('sha256', key).update(text).digest();

/**
 * A place whose bundles, indexes and manifests are encrypted with a password. Each object has a key
 * of its own, from its name, and no name ever gets other content. So AES-CTR repeats no key stream.
 *
 * An object keeps its length, and a damaged byte harms only its own block. The readers check all
 * that they get against hashes, from the name of a manifest down. That also exposes a forgery.
 */
export class EncryptedStore implements ObjectStore {
  readonly password: PasswordCheck;
  readonly #inner: ObjectStore;
  readonly #key: Uint8Array;

  private constructor(inner: ObjectStore, key: Uint8Array, salt: string) {
    this.#inner = inner;
    this.#key = key;
    this.password = { salt, check: macOf(key, 'check').toString('hex') };
  }

  /** The caller must compare `password` with that of the marker. */
  static async over(inner: ObjectStore, password: string, salt: string): Promise<EncryptedStore> {
    const key = await new Promise<Buffer>((resolve, reject) => {
      scrypt(password.normalize('NFC'), Buffer.from(salt, 'hex'), KEY_BYTES, SCRYPT, (error, derived) =>
        error === null ? resolve(derived) : reject(error),
      );
    });
    return new EncryptedStore(inner, key, salt);
  }

  put(name: string, bytes: Uint8Array, options?: PutOptions): Promise<void> {
    return this.#inner.put(name, this.#toggled(name, bytes, 0), options);
  }

  async get(name: string, range?: ByteRange): Promise<Uint8Array | undefined> {
    const bytes = await this.#inner.get(name, range);
    return bytes && this.#toggled(name, bytes, range?.offset ?? 0);
  }

  /** Encrypts or decrypts the bytes of an object from `offset` on. */
  #toggled(name: string, bytes: Uint8Array, offset: number): Uint8Array {
    // Locks, receipts and the catalog tell nothing of the files, and some are written again.
    if (!name.startsWith('data/') && (!HASHED_NAME.test(name) || name.startsWith('receipts/'))) return bytes;
    const counter = Buffer.alloc(AES_BLOCK_BYTES);
    counter.writeUIntBE(Math.floor(offset / AES_BLOCK_BYTES), AES_BLOCK_BYTES - 6, 6);
    const cipher = createCipheriv('aes-256-ctr', macOf(this.#key, name), counter);
    cipher.update(Buffer.alloc(offset % AES_BLOCK_BYTES));
    return cipher.update(bytes);
  }

  delete(names: readonly string[]): Promise<void> {
    return this.#inner.delete(names);
  }

  list(prefix: string, after?: string): AsyncIterable<string> {
    return this.#inner.list(prefix, after);
  }

  async warnings(): Promise<string[]> {
    return (await this.#inner.warnings?.()) ?? [];
  }

  close(): void {
    this.#inner.close();
  }
}
