import { InvalidArgumentError } from 'commander';
import { entryOf } from '../../io/os/owner-names.ts';
import { parseUserId } from '../../text/values.ts';

/** The users of this machine whom a port without a login serves, besides root and its own user. */
export type LocalUsers = 'all' | readonly number[];

export const LOCAL_USERS_FLAG = '--local-users <all|user,...>';
export const LOCAL_USERS_HELP =
  'users of this machine who may do everything at ports without a login (default: only root and the user of this process)';

/** `all`, or names and numbers of users. */
export const parseLocalUsers = (text: string): LocalUsers =>
  text === 'all' ? text : text.split(',').map(parseUser);

/** The id of a user, from a name or a number. */
export function parseUser(user: string): number {
  const uid = /^\d+$/.test(user) ? user : entryOf('passwd', user)?.[2];
  if (uid !== undefined) return parseUserId(uid);
  throw new InvalidArgumentError(`There is no user '${user}'. Write a name or a number.`);
}
