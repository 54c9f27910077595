/** A directory that is silent for this long counts as down. */
export const DIRECTORY_SILENCE_MS = 5_000;

/** The LDAP server or the OpenID provider has given no usable answer. The message has no secret. */
export class DirectoryError extends Error {
  override readonly name = 'DirectoryError';
}
