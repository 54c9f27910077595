/** Authenticated encryption of a short secret with one key. */
export interface KeyWrap {
  wrap(secret: Uint8Array): Uint8Array;
  /** Throws if `wrapped` was changed, or was made with another key. */
  unwrap(wrapped: Uint8Array): Uint8Array;
}
