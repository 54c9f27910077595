import { readFileSync, statSync } from 'node:fs';
import { decodeTextFile, NotTextError, TextFileError, UNDECODED } from '../../base/text-file.ts';
import { CliError } from '../../text/cli-error.ts';
import { warn } from '../../text/terminal-text.ts';

/**
 * The passwords that the first line of `file` stands for. Blanks are part of a password. Throws
 * CliError.
 *
 * Earlier releases read each file as UTF-8, with its byte order mark. Clients may do the same, so
 * that reading stays valid beside the decoded one.
 */
export function passwordsIn(file: string): readonly string[] {
  const bytes = privateBytes(file);
  const [undecoded = ''] = bytes.toString('utf8').split(/\r?\n/, 1);
  const decoded = firstLineOf(file, bytes);
  const password = decoded ?? undecoded;
  if (password === '') throw new CliError(`${file} has no password in its first line`, 'write one there');
  if (password.trim() !== password) {
    warn(`the password in ${file} begins or ends with a blank, which is part of it`);
  }
  // Read as UTF-8, a line of UTF-16 may end at a half of a character, and be easy to guess.
  return [...new Set([password, ...(undecoded.length > password.length ? [undecoded] : [])])];
}

function privateBytes(file: string): Buffer {
  try {
    if ((statSync(file).mode & 0o077) === 0) return readFileSync(file);
  } catch (error) {
    throw new CliError(
      `cannot read the password file: ${(error as Error).message}`,
      'correct --redis-password-file',
    );
  }
  throw new CliError(`other users may read the password in ${file}`, `run: chmod 600 ${file}`);
}

/** Undefined, after a warning, if the line cannot be decoded. */
function firstLineOf(file: string, bytes: Uint8Array): string | undefined {
  try {
    const [line = ''] = decodeTextFile(bytes, () => true).split('\n', 1);
    if (!line.includes(UNDECODED)) return line;
    warn(`clients may fail to give the password in ${file}: it is not UTF-8; save it as plain text in UTF-8`);
  } catch (error) {
    // The first line of a document is the same in all documents of its kind.
    if (error instanceof NotTextError) throw new CliError(`no password in ${file}: ${error.message}`);
    if (!(error instanceof TextFileError)) throw error;
    warn(`clients may fail to give the password in ${file}: ${error.message}`);
  }
  return undefined;
}
