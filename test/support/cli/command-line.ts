import assert from 'node:assert/strict';
import { type CommandUnknownOpts as Command, CommanderError } from 'commander';
import { defined } from '../../../src/base/assert.ts';
import { program } from '../../../src/cli/program.ts';
import type { UpFlags } from '../../../src/daemon/local-cluster/up-options.ts';
import { SERVER_SETTINGS, type ServerValues } from '../../../src/daemon/server/server-settings.ts';
import { settingsOf } from '../../../src/text/settings.ts';

/** Parses a ringfs command line with these environment variables, without running the command. */
function parse(args: readonly string[], env: Readonly<Record<string, string>>): Command {
  const root = program();
  const command = defined(
    root.commands.find((each) => each.name() === args[0]),
    'the command',
  );
  command.configureOutput({ writeErr: () => {} }).action(() => {});
  for (const name of Object.keys(env)) assert.equal(process.env[name], undefined, name);
  Object.assign(process.env, env);
  try {
    root.parse([...args], { from: 'user' });
  } finally {
    for (const name of Object.keys(env)) delete process.env[name];
  }
  return command;
}

export const flagsOf = <F>(...args: readonly string[]): F => parse(args, {}).opts() as F;

export const upFlags = (...args: readonly string[]): UpFlags => flagsOf<UpFlags>('up', ...args);

export const serverValues = (
  args: readonly string[],
  env: Readonly<Record<string, string>> = {},
): ServerValues => settingsOf(SERVER_SETTINGS, parse(['server', ...args], env));

/** For assert.throws: expects that commander refuses the command line with this message. */
export const refusedLine =
  (pattern: RegExp) =>
  (error: unknown): boolean => {
    assert.ok(error instanceof CommanderError, String(error));
    assert.match(error.message, pattern);
    return true;
  };
