/** Decides who may use the key-value store. */
export interface Authenticator {
  /** False: every client that connects may do everything. */
  readonly required: boolean;
  check(user: string, password: Uint8Array): boolean;
}

export const NO_AUTHENTICATION: Authenticator = { required: false, check: () => false };
