import { posix } from 'node:path';
import { Option } from 'commander';
import { usageError } from '../../text/cli-error.ts';
import { printable } from '../../text/terminal-text.ts';
import { sharedOptions } from './common.ts';

/** Guards of the commands that restore or destroy, against arguments that are likely slips. */

export const dryRun = () => new Option('--dry-run', 'only show what would be done');

/** Arguments by their names, and options by their long flags. */
interface Guarded {
  /** Paths that may lead into a mount. */
  readonly paths?: readonly string[];
  /** Paths of the tree, wherever the command runs. */
  readonly treePaths?: readonly string[];
  /** Durations beyond which data is deleted. */
  readonly durations?: readonly string[];
  /** For the help: another check that the command omits with `--lenient`. */
  readonly waives?: string;
}

/** Refuses a path that names the root by accident, and a duration without a unit. */
export const guarded = sharedOptions(
  (command, { paths = [], treePaths = [], durations = [], waives }: Guarded) => {
    const flags = new Map<string, string>();
    for (const flag of [...paths, ...treePaths, ...durations].filter((name) => name.startsWith('--'))) {
      command.on(`option:${flag.slice(2)}`, (text: string) => flags.set(flag, text));
    }
    const typed = (name: string): string[] => {
      const text =
        flags.get(name) ??
        command.args[command.registeredArguments.findIndex((each) => each.name() === name)];
      return text === undefined ? [] : [text];
    };
    const taken = [
      ...(paths.length + treePaths.length > 0 ? ["'' and . for the root of the tree"] : []),
      ...(durations.length > 0 ? ['a number without a unit for seconds'] : []),
    ];
    const help = `take ${taken.join(', and ')}${waives === undefined ? '' : `; ${waives}`}`;
    return command.option('--lenient', help).hook('preAction', () => {
      if (command.getOptionValue('lenient') === true) return undefined;
      for (const text of durations.flatMap(typed)) checkUnit(text.trim());
      const ofTree = treePaths.flatMap(typed).find(impliesRoot);
      if (ofTree !== undefined) throw rootError(ofTree);
      const doubtful = paths.flatMap(typed).filter(impliesRoot);
      return doubtful.length === 0 ? undefined : requireMounts(doubtful);
    });
  },
);

function checkUnit(text: string): void {
  if (!/^\d+$/.test(text) || Number(text) === 0) return;
  throw usageError(`the time ${text} has no unit`, `write ${text}d for days, or ${text}s for seconds`);
}

const impliesRoot = (text: string): boolean => !text.startsWith('/') && posix.resolve('/', text) === '/';

async function requireMounts(paths: readonly string[]): Promise<void> {
  const { mountPathOf } = await import('../mount-paths.ts');
  for (const text of paths) if (text === '' || (await mountPathOf(text)) === undefined) throw rootError(text);
}

const rootError = (text: string): Error =>
  usageError(
    text === '' ? 'the path is empty' : printable(`'${text}' would mean the whole tree here`),
    'write a path of the tree, such as /project; for the whole tree, write /',
  );
