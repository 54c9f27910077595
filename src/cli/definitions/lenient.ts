import type { CommandUnknownOpts } from 'commander';
import { parseLocalPath } from '../../text/local-path.ts';
import { KEY_VARIABLE } from '../../text/settings.ts';

/** What all commands accept beyond their declarations. */

const withSubcommands = (command: CommandUnknownOpts): readonly CommandUnknownOpts[] => [
  command,
  ...command.commands.flatMap(withSubcommands),
];

/** Placeholders for paths of this machine. One for a path of the tree has a parser of its own. */
const LOCAL_PATHS = ['file', 'dir', 'local'];

/** Lets each option and argument that names a local path expand `~`. */
export function expandHomeIn(root: CommandUnknownOpts): void {
  for (const command of withSubcommands(root)) {
    for (const option of command.options) {
      const isPath = LOCAL_PATHS.some((name) => option.flags.endsWith(`<${name}>`));
      if (isPath && option.parseArg === undefined) option.argParser(parseLocalPath);
    }
    for (const argument of command.registeredArguments) {
      const isPath = LOCAL_PATHS.includes(argument.name()) && !argument.variadic;
      if (isPath && argument.parseArg === undefined) argument.argParser(parseLocalPath);
    }
  }
}

/** The variable has many readers, and child processes inherit it. */
export function expandHomeInKeyVariable(): void {
  const file = process.env[KEY_VARIABLE];
  if (file !== undefined) process.env[KEY_VARIABLE] = parseLocalPath(file);
}

/** `args` with `--log-level` for `--log_level`. Values stay, and so does all after `--`. */
export function withDashes(root: CommandUnknownOpts, args: readonly string[]): string[] {
  const result: string[] = [];
  let command = root;
  let isValue = false;
  for (const [at, arg] of args.entries()) {
    if (arg === '--' && !isValue) return [...result, ...args.slice(at)];
    const [name = ''] = arg.split('=', 1);
    const dashed = name.replaceAll('_', '-');
    const option: CommandUnknownOpts['options'][number] | undefined =
      isValue || !name.startsWith('-')
        ? undefined
        : command.options.find(({ long, short }) => long === dashed || short === name);
    if (!isValue) command = command.commands.find((each) => each.name() === arg) ?? command;
    result.push(option === undefined ? arg : dashed + arg.slice(name.length));
    isValue = option?.required === true && name === arg;
  }
  return result;
}
