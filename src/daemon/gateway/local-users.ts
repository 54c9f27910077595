import { spawnSync } from 'node:child_process';
import { InvalidArgumentError } from 'commander';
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
export const parseUser = (user: string): number => (/^\d+$/.test(user) ? parseUserId(user) : uidOf(user));

/** id(1) also knows the users of a directory service. */
function uidOf(name: string): number {
  const { status, stdout } = spawnSync('id', ['-u', '--', name], { encoding: 'utf8' });
  if (name !== '' && status === 0) return parseUserId(stdout.trim());
  throw new InvalidArgumentError(`There is no user '${name}'. Write a name or a number.`);
}

const names = new Map<number, string>();

/** The number itself for a user without a name. */
export function userName(uid: number): string {
  const known = names.get(uid);
  if (known !== undefined) return known;
  const { status, stdout } = spawnSync('id', ['-nu', '--', String(uid)], { encoding: 'utf8' });
  const name = status === 0 ? stdout.trim() : String(uid);
  names.set(uid, name);
  return name;
}
