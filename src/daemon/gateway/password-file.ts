import { readFileSync, statSync } from 'node:fs';
import { decodeTextFile, UNDECODED } from '../../base/text-file.ts';
import { CliError } from '../../text/cli-error.ts';
import { warn } from '../../text/terminal-text.ts';

/** The first line of these documents is the same in all of their kind, so others can guess it. */
const DOCUMENT = /^(\{\\rtf|%PDF-)/;

/** The first line of `file`. Blanks are part of a password. Throws CliError. */
export function passwordIn(file: string): string {
  const [password = ''] = privateText(file).split('\n', 1);
  if (password === '') throw new CliError(`${file} has no password in its first line`, 'write one there');
  if (password.includes(UNDECODED) || DOCUMENT.test(password)) {
    const cause = DOCUMENT.test(password) ? 'rich text or PDF' : 'not UTF-8';
    throw new CliError(`no password in ${file}: it is ${cause}`, 'save it as plain text in UTF-8');
  }
  if (password.trim() !== password) {
    warn(`the password in ${file} begins or ends with a blank, which is part of it`);
  }
  return password;
}

function privateText(file: string): string {
  try {
    if ((statSync(file).mode & 0o077) === 0) return decodeTextFile(readFileSync(file), () => true);
  } catch (error) {
    throw new CliError(
      `cannot read the password file: ${(error as Error).message}`,
      'correct --redis-password-file',
    );
  }
  throw new CliError(`other users may read the password in ${file}`, `run: chmod 600 ${file}`);
}
