import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import path from 'node:path';
import { ownHome } from '../io/os/own-account.ts';
import { warn } from './terminal-text.ts';

/** Paths of this machine. No shell expands `~` in a config file, a unit, or after `--data=`. */

/** getent(1) also knows the users of a directory service. Undefined: there is no such user. */
function homeOf(user: string): string | undefined {
  if (user === '') return ownHome();
  const { status, stdout } = spawnSync('getent', ['passwd', user], { encoding: 'utf8' });
  return status === 0 ? stdout.split(':')[5] : undefined;
}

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
