import type { CommandUnknownOpts as Command } from 'commander';

/** Every command below `parent` that does something, by the words that call it. */
export const allCommands = (parent: Command, words: readonly string[] = []): [string, Command][] =>
  parent.commands.flatMap((command): [string, Command][] => {
    const own = [...words, command.name()];
    return command.commands.length === 0 ? [[own.join(' '), command]] : allCommands(command, own);
  });

export const hasFlag = (command: Command, flag: string): boolean =>
  command.options.some(({ long }) => long === flag);

/** Words for the required arguments and options of a command. Each is `word`, or valid like it. */
export function requiredWords(command: Command, word = 'x'): string[] {
  const values: Readonly<Record<string, string>> = {
    member: 'x=127.0.0.1:1',
    addresses: '127.0.0.1:1',
    shell: 'bash',
    id: 'x',
    name: 'x',
    owner: '0',
    mode: '644',
    session: '1',
    time: '1h',
    way: 'mail',
    kind: 'ldap',
  };
  const ofOptions: Readonly<Record<string, string>> = {
    '--peers': 'x=127.0.0.1:1',
    '--id': 'x',
    '--every': '1h',
    '--keep': '1',
    '--after': '1h',
    '--to': '127.0.0.1:1',
  };
  return [
    ...command.registeredArguments
      .filter(({ required }) => required)
      .map((each) => values[each.name()] ?? word),
    ...(command.name() === 'mount' ? [word] : []),
    ...command.options
      .filter(({ mandatory, long }) => mandatory && long !== '--data')
      .flatMap(({ long = '' }) => [long, ofOptions[long] ?? `${word}.out`]),
  ];
}
