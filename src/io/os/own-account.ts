import { homedir, userInfo } from 'node:os';
import { ifReadable } from './if-readable.ts';

/** Containers often run under a uid that passwd(5) lacks. The functions of node:os throw there. */

/** Undefined if the uid of this process has no name. */
export const ownUserName = (): string | undefined => ifReadable(() => userInfo().username);

/** Undefined if neither HOME nor passwd(5) names a directory. */
export const ownHome = (): string | undefined => ifReadable(homedir) || undefined;

/** The home of users without one, by convention. */
export const NO_HOME = '/nonexistent';
