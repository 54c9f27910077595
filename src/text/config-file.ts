import { readFileSync } from 'node:fs';
import { CliError, usageError } from './cli-error.ts';
import { adviceFor, spelledAs } from './spelling.ts';
import { parseYamlFile, type YamlContent } from './yaml-file.ts';

/** The values of a config file, by the names of `known`. Throws CliError. */
export function readConfig(file: string, known: readonly string[]): ReadonlyMap<string, YamlContent> {
  const { written, typed } = contentOf(file);
  if (typeof written !== 'object' || Array.isArray(written)) {
    throw usageError(
      `${file} has no settings`,
      "write lines of the form 'name: value', with a space after the colon",
    );
  }
  const values = new Map<string, YamlContent>();
  for (const [key, value] of Object.entries(written ?? {})) {
    const name = spelledAs(key, known);
    if (name === undefined) throw usageError(`${file}: unknown key '${key}'`, adviceFor(key, known, 'keys'));
    if (values.has(name)) throw usageError(`${file} has the key ${name} twice`, 'remove one of them');
    values.set(name, { written: value, typed: (typed as Record<string, unknown>)[key] });
  }
  return values;
}

function contentOf(file: string): YamlContent {
  try {
    return parseYamlFile(readFileSync(file));
  } catch (error) {
    throw new CliError(`cannot read the config file ${file}: ${(error as Error).message}`);
  }
}

/** The text that the flag would have for a scalar, a list or a map. Throws CliError. */
export function flagText(value: unknown, where: string): string {
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean') {
    return String(value);
  }
  if (Array.isArray(value)) return value.map((item) => flagText(item, where)).join(',');
  if (typeof value === 'object' && value !== null) {
    return Object.entries(value)
      .map(([key, item]) => `${key}=${flagText(item, where)}`)
      .join(',');
  }
  throw usageError(`${where} has no value`, 'write one, or delete the key; ~ and null need quotes');
}
