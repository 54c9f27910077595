import { existsSync } from 'node:fs';
import path from 'node:path';
import { ownHome } from '../io/os/own-account.ts';
import { entryOf } from '../io/os/owner-names.ts';
import { warn } from './terminal-text.ts';

/** Paths of this machine. No shell expands `~` in a config file, a unit, or after `--data=`. */

/** Undefined: there is no such user. */
const homeOf = (user: string): string | undefined => (user === '' ? ownHome() : entryOf('passwd', user)?.[5]);

/**
 * Expands `~` and `~user` at the start. Earlier releases took them for a folder in the working
 * directory, and may have stored data there. So a path that exists as it is written stays.
 */
export function parseLocalPath(text: string): string {
  const [, user, rest = ''] = /^~([A-Za-z_][\w.-]*|)(\/.*)?$/s.exec(text) ?? [];
  const home = user === undefined ? undefined : homeOf(user);
  if (home === undefined) return text;
  const expanded = path.join(home, rest);
  if (!existsSync(text)) return expanded;
  const literal = path.resolve(text);
  warn(
    `${text} means ${literal} here, because that exists\n  to use ${expanded}, stop RingFS and move it there`,
  );
  return literal;
}
