import { existsSync } from 'node:fs';
import { type Command, type CommandUnknownOpts, InvalidArgumentError, Option } from 'commander';
import { assert, defined } from '../base/assert.ts';
import { CliError } from './cli-error.ts';
import { flagText, readConfig } from './config-file.ts';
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
export function settingsOf<S extends Settings>(settings: S, command: CommandUnknownOpts): Values<S> {
  const { config } = command.opts() as { readonly config?: string };
  if (config !== undefined) mergeConfig(settings, command, config);
  return command.opts() as Values<S>;
}

function mergeConfig(settings: Settings, command: CommandUnknownOpts, file: string): void {
  const byName = new Map(Object.values(settings).map((each) => [each.option.name(), each]));
  for (const [name, { written, typed }] of readConfig(file, [...byName.keys()])) {
    const { option, parse } = defined(byName.get(name), 'a known key');
    const key = option.attributeName();
    const source = command.getOptionValueSource(key);
    if (source === 'cli' || (source === 'env' && option.envVar !== KEY_VARIABLE)) continue;
    const where = `${file}: ${name}`;
    const [text, numeric] = [flagText(written, where), flagText(typed, where)];
    // The server would otherwise begin in an empty directory beside its data.
    if (name === 'data' && numeric !== text && existsSync(numeric)) {
      throw new CliError(
        `${where}: ${text} may mean the directory ${numeric}, as an earlier RingFS read it`,
        `write the right one in quotes, such as data: "${numeric}"`,
      );
    }
    // `1e9` and `3.0` are valid only as numbers of YAML.
    const value = ifValid(text, parse) ?? ifValid(numeric, parse) ?? parseNamed(where, text, parse);
    command.setOptionValueWithSource(key, value, 'config');
  }
}

function ifValid(text: string, parse: (text: string) => unknown): unknown {
  try {
    return parse(text);
  } catch (error) {
    if (error instanceof InvalidArgumentError) return undefined;
    throw error;
  }
}

export const BACKUP_PASSWORD_VARIABLE = 'RINGFS_BACKUP_PASSWORD';
