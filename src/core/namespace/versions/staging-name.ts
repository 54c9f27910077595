/** A restore builds its copy in a directory whose name begins so. That is no file of a user. */
export const STAGING_PREFIX = '.ringfs-restore-';

export const isStagingName = (name: Uint8Array): boolean =>
  name[0] === STAGING_PREFIX.charCodeAt(0) &&
  [...STAGING_PREFIX].every((char, at) => name[at] === char.charCodeAt(0));
