/** Becomes dist/cli/keeper.cjs, which has no client and no commands. */
import { parseArgs } from 'node:util';
import { leadingOptions } from '../base/leading-options.ts';
import { parseOneOption } from '../daemon/mount/options/parse.ts';
import { CliError } from '../text/cli-error.ts';

export { runKeeper } from '../../mount/keeper/main.ts';

const FLAGS = {
  foreground: { type: 'boolean', short: 'f' },
  options: { type: 'string', short: 'o', multiple: true },
} as const;

/** Whether a command line of ringfs begins as a keeper, which passes it on to its first worker. */
export function wantsKeeper(args: readonly string[]): boolean {
  const [command, ...words] = args.slice(leadingOptions(args));
  const { values } = parseArgs({ args: words, options: FLAGS, strict: false });
  if (command !== 'mount' || values.foreground !== true) return false;
  if (values['replace'] === true) return true;
  const text = values.options?.join(',') ?? '';
  try {
    return parseOneOption(text, 'intentLog') && parseOneOption(text, 'driver') !== 'fuse-native';
  } catch (error) {
    if (error instanceof CliError) return false; // the command reports it
    throw error;
  }
}
