import type { Principal } from '../core/rules/access.ts';

/** What one side of a TLS connection shows and trusts, as PEM texts. */
export interface TlsIdentity {
  readonly privateKey: string;
  /** The own certificate, and those that lead from it to an authority. */
  readonly certificates: string;
  /** The authorities whose certificates are accepted. */
  readonly authorities: string;
  /** End of the own certificate, in milliseconds of Unix time. */
  readonly expiresMs: number;
}

/** Encrypts the content of files. */
export interface ContentKey {
  /** Names the key without revealing it. */
  readonly id: string;
  readonly secret: Uint8Array;
}

/** The keys of connections. They can change while a process runs, by renewal or rotation. */
export interface TlsKeys {
  /** The same object until the keys change. */
  identity(): TlsIdentity;
  /** Calls `listener` after each change. Returns a function that ends this. */
  onChange(listener: () => void): () => void;
}

/** The keys of a process. */
export interface TransportKeys extends TlsKeys {
  readonly principal: Principal;
  /** Names the key of the cluster without revealing it. */
  readonly fingerprint: string;
  /** Undefined: the key file has none. */
  readonly contentKey: ContentKey | undefined;
}

/** Authenticated encryption of a short secret with one key. */
export interface KeyWrap {
  wrap(secret: Uint8Array): Uint8Array;
  /** Throws if `wrapped` was changed, or was made with another key. */
  unwrap(wrapped: Uint8Array): Uint8Array;
}
