import { readFileSync } from 'node:fs';
import { type Command, Option } from 'commander';
import { parse as parseYaml } from 'yaml';
import { assert } from '../base/assert.ts';
import { CliError, usageError } from './cli-error.ts';
import { parseNamed } from './values.ts';

/** Names the key file of every kind of process. */
export const KEY_VARIABLE = 'RINGFS_KEY_FILE';

/** A flag that is also a RINGFS_* variable and a key of the config file, all of the same name. */
export interface Setting<T> {
  readonly option: Option;
  readonly parse: (text: string) => T;
}

type Settings = Readonly<Record<string, Setting<unknown>>>;
export type Values<S extends Settings> = {
  readonly [K in keyof S]: S[K] extends Setting<infer T> ? T : never;
};

/** `variable` replaces the usual name of the environment variable. */
export function setting<T>(
  flags: string,
  description: string,
  parse: (text: string) => T,
  variable?: string,
): Setting<T | undefined> {
  const option = new Option(flags, description).argParser(parse);
  option.env(variable ?? `RINGFS_${option.name().toUpperCase().replaceAll('-', '_')}`);
  if (option.optional) option.preset('yes');
  return { option, parse };
}

/** `shown` is the default as a user would write it. */
export function withDefault<T>(base: Setting<T | undefined>, value: T, shown = String(value)): Setting<T> {
  base.option.default(value, shown);
  return base as Setting<T>;
}

export function addSettings(command: Command, settings: Settings): Command {
  for (const [key, { option }] of Object.entries(settings)) {
    assert(option.attributeName() === key, `commander stores the value of ${option.long} under another name`);
    command.addOption(option);
  }
  const config = new Option('--config <file>', 'YAML or JSON file with the same settings');
  return command.addOption(config.env('RINGFS_CONFIG'));
}

/**
 * Flag, else variable, else config file, else default. Throws CliError.
 *
 * The key of a config file wins over its variable. A shell exports that one for all commands, often
 * with the key of an administrator.
 */
export function settingsOf<S extends Settings>(settings: S, command: Command): Values<S> {
  const { config } = command.opts<{ readonly config?: string }>();
  if (config !== undefined) mergeConfig(settings, command, config);
  return command.opts<Values<S>>();
}

function mergeConfig(settings: Settings, command: Command, file: string): void {
  const byName = new Map(Object.values(settings).map((each) => [each.option.name(), each]));
  for (const [name, value] of Object.entries(readConfig(file))) {
    const found = byName.get(name);
    if (found === undefined) {
      throw usageError(`${file}: unknown key '${name}'`, `known keys: ${[...byName.keys()].join(', ')}`);
    }
    const key = found.option.attributeName();
    const source = command.getOptionValueSource(key);
    if (source === 'cli' || (source === 'env' && found.option.envVar !== KEY_VARIABLE)) continue;
    const where = `${file}: ${name}`;
    const parsed = parseNamed(where, configText(value, where), found.parse);
    command.setOptionValueWithSource(key, parsed, 'config');
  }
}

function readConfig(file: string): object {
  let parsed: unknown;
  try {
    parsed = parseYaml(readFileSync(file, 'utf8'));
  } catch (error) {
    throw new CliError(
      `cannot read the config file ${file}: ${(error as Error).message}`,
      'check the path and the YAML syntax',
    );
  }
  if (typeof parsed === 'object' && !Array.isArray(parsed)) return parsed ?? {};
  if (parsed === undefined) return {};
  throw usageError(`${file} has no settings`, "write lines of the form 'name: value'");
}

/** Lists and maps become the text that the flag would have. */
function configText(value: unknown, where: string): string {
  if (typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean') {
    return String(value);
  }
  if (Array.isArray(value)) return value.map((item) => configText(item, where)).join(',');
  if (typeof value === 'object' && value !== null) {
    return Object.entries(value)
      .map(([key, item]) => `${key}=${configText(item, where)}`)
      .join(',');
  }
  throw usageError(`${where} has no value`, 'write one, or delete the key');
}
