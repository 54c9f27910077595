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
