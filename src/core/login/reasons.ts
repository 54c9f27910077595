import { WAY_NAMES, type Way } from './binding.ts';

/** The reasons for a bar that several parts must know. */

export const UNBOUND = 'the name waits for a new login of its owner';
export const REMOVED = 'the directory has no such account';
export const ENDED = 'the provider has ended the login; a new one restores everything';
export const LOST =
  'the provider has ended the login after a check with an unknown outcome, which may have used up its token; a new login restores everything';

export const offReason = (way: Way): string => `the login by ${WAY_NAMES[way]} is off`;
