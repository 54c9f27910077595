import { readFileSync } from 'node:fs';
import { decodeTextFile } from '../base/text-file.ts';
import { CliError } from './cli-error.ts';

/** The text of the file that `flag` names, without its last line break. Throws CliError. */
export function readPassword(file: string, flag = '--password-file'): string {
  try {
    return decodeTextFile(readFileSync(file)).replace(/\r?\n$/, '');
  } catch (error) {
    throw new CliError(`cannot read ${file}: ${(error as Error).message}`, `correct ${flag}`);
  }
}
