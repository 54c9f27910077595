import { $ZodError, toDotPath } from 'zod/v4/core';
import { type ReadableVersions, versionRefusal } from '../base/format-version.ts';
import { CliError } from './cli-error.ts';

/**
 * Throws CliError if a JSON file has an unknown format version. Called before its other fields are
 * checked, since those may differ between versions.
 */
export function refuseVersion(file: string, raw: unknown, versions: ReadableVersions): void {
  const format = (raw as { format?: unknown } | null)?.format;
  if (typeof format !== 'number') return;
  const wrong = versionRefusal(format, versions);
  if (wrong !== undefined) throw new CliError(`${file} ${wrong.problem}`, wrong.advice);
}

/** Why the content of a file could not be parsed, or does not fit its schema, in one line. */
export function problemsOf(error: unknown): string {
  // A SyntaxError quotes the text, with its line breaks.
  if (!(error instanceof $ZodError)) return (error as Error).message.replaceAll(/\s+/g, ' ');
  return error.issues.map(({ path, message }) => `${toDotPath(path) || 'the file'}: ${message}`).join('; ');
}
