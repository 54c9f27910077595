import { OWNER_ID_MAX } from '../base/limits.ts';
import type { Owner } from '../gen/ringfs/v1/namespace.ts';
import { type Database, entryOf, idOf } from '../io/os/owner-names.ts';
import { CliError, usageError } from '../text/cli-error.ts';
import { printable } from '../text/terminal-text.ts';

/** Users and groups by the names that this machine knows. */

/** Throws CliError. */
export function ownerId(database: Database, text: string): number {
  if (/^\d+$/.test(text)) return Number(text);
  const id = idOf(database, text);
  if (id !== undefined) return id;
  const kind = database === 'passwd' ? 'user' : 'group';
  throw new CliError(`this machine knows no ${kind} '${printable(text)}'`, `write the number of the ${kind}`);
}

/** The uid of an account, and the gid of its login group. */
export function accountOf(user: string): Owner | undefined {
  const entry = entryOf('passwd', user);
  return entry && { uid: Number(entry[2]), gid: Number(entry[3]) };
}

/** `USER`, `USER:GROUP`, `:GROUP`, or `USER:` with the login group. Throws CliError. */
export function ownerOfText(text: string): Partial<Owner> {
  const [user = '', group, ...more] = text.split(':');
  if (more.length > 0 || (user === '' && !group)) {
    throw usageError(
      `'${printable(text)}' is no owner`,
      'write USER, USER:GROUP or :GROUP, as names or numbers',
    );
  }
  const uid = user === '' ? undefined : ownerId('passwd', user);
  const gid = group === '' ? accountOf(user)?.gid : group === undefined ? undefined : ownerId('group', group);
  if (group === '' && gid === undefined) {
    throw new CliError(`this machine knows no login group of ${printable(user)}`, 'write UID:GID');
  }
  if (Math.max(uid ?? 0, gid ?? 0) > OWNER_ID_MAX) {
    throw usageError(`a uid or gid is at most ${OWNER_ID_MAX}`);
  }
  return { ...(uid !== undefined && { uid }), ...(gid !== undefined && { gid }) };
}
