/** A directory that is silent for this long counts as down. */
export const DIRECTORY_SILENCE_MS = 5_000;

/** The LDAP server or the OpenID provider has given no usable answer. The message has no secret. */
export class DirectoryError extends Error {
  override readonly name = 'DirectoryError';

  /** Node.js adds advice for its own flags to an untrusted certificate. RingFS has `--ca-file`. */
  constructor(message: string) {
    super(message.replace(/; if the root CA is installed locally[^;]*--use-system-ca/g, ''));
  }
}
