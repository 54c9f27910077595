import { existsSync } from 'node:fs';
import path from 'node:path';
import { ownHome } from '../io/os/own-account.ts';
import { entryOf } from '../io/os/owner-names.ts';
import { CliError } from './cli-error.ts';

/** Paths of this machine. No shell expands `~` in a config file, a unit, or after `--data=`. */

/** Undefined: there is no such user. */
const homeOf = (user: string): string | undefined => (user === '' ? ownHome() : entryOf('passwd', user)?.[5]);

/**
 * Expands `~` and `~user` at the start. Throws CliError if the path also exists as it is written,
 * because RingFS before 0.4.0 may have stored data there.
 */
export function parseLocalPath(text: string): string {
  const [, user, rest = ''] = /^~([A-Za-z_][\w.-]*|)(\/.*)?$/s.exec(text) ?? [];
  const home = user === undefined ? undefined : homeOf(user);
  if (home === undefined) return text;
  const expanded = path.join(home, rest);
  if (!existsSync(text)) return expanded;
  throw new CliError(
    `${text} can mean ${expanded} or ${path.resolve(text)}, which exists`,
    'write the right one as an absolute path',
  );
}
