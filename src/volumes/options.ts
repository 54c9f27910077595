import { integer, parseNamed, parseOctalMode, parseUserId } from '../text/values.ts';
import { invalid } from './volume-error.ts';

/** The parameters of a StorageClass, and options of `docker volume create`. */
const PARSERS = {
  files: integer(1, Number.MAX_SAFE_INTEGER),
  uid: parseUserId,
  gid: parseUserId,
  mode: parseOctalMode,
} as const;

export type VolumeOptions = Partial<Record<keyof typeof PARSERS, number>>;

/** `others` are options that the caller has taken out. Throws VolumeError, CliError. */
export function parseOptions(
  texts: Readonly<Record<string, string>>,
  others: readonly string[] = [],
): VolumeOptions {
  const options: VolumeOptions = {};
  for (const [name, text] of Object.entries(texts)) {
    if (!Object.hasOwn(PARSERS, name)) {
      const known = [...others, ...Object.keys(PARSERS)].join(', ');
      throw invalid(`the parameter '${name}' is unknown`, `use only these: ${known}`);
    }
    const key = name as keyof typeof PARSERS;
    options[key] = parseNamed(`the parameter ${name}`, text, PARSERS[key]);
  }
  return options;
}
