import type { Command, CommandUnknownOpts, OptionValues } from 'commander';

const PATHS_HELP = `
A path that leads into a RingFS mount of this machine means the file there. Any other path is one of
the tree, whose root is /. So is a path that begins with two slashes. A path that can mean two files
is refused.`;

const taking = new WeakSet<CommandUnknownOpts>();

/** The first argument of the command may lead into a mount, and then names its cluster too. */
export function takingMountPath<C extends CommandUnknownOpts>(command: C): C {
  taking.add(command);
  return command.addHelpText('after', PATHS_HELP);
}

/** Gives the operands of a command that are paths of the tree. */
export type TreePathsOf<Flags = OptionValues> = (
  operands: string[],
  flags: Flags,
) => readonly (string | undefined)[];

const declared = new WeakMap<
  CommandUnknownOpts,
  { readonly pathsOf: TreePathsOf; readonly connects: boolean }
>();

/**
 * The command takes only paths of the tree, and refuses one that means another file on a mount.
 * `connects`: the paths are those of the cluster that its options name.
 */
export function takingTreePaths<Args extends unknown[], Flags extends OptionValues>(
  command: Command<Args, Flags>,
  pathsOf: TreePathsOf<NoInfer<Flags>>,
  { connects = true } = {},
): Command<Args, Flags> {
  declared.set(command, { pathsOf: pathsOf as TreePathsOf, connects });
  return command;
}

/** Runs after the cluster of the command is chosen. Throws CliError. */
export async function checkTreePaths(_root: CommandUnknownOpts, command: CommandUnknownOpts): Promise<void> {
  const { pathsOf, connects } = declared.get(command) ?? {};
  const flags = command.opts();
  const paths =
    pathsOf?.(command.processedArgs.flat() as string[], flags).filter((each) => each !== undefined) ?? [];
  if (paths.length === 0) return;
  await (await import('../ambiguous-paths.ts')).refuseAmbiguous(paths);
  if (!connects || paths.every((each) => each.startsWith('/'))) return;
  await (await import('../commands/files/path-argument.ts')).checkTreeHere(flags);
}

export const pathOption: TreePathsOf = (_, { path }) => [path as string | undefined];

/** The mount point into which the first argument leads, if the command takes such paths. */
export async function mountNamedBy(command: CommandUnknownOpts): Promise<string | undefined> {
  const [typed] = command.processedArgs;
  if (!taking.has(command) || typeof typed !== 'string') return undefined;
  const { mountPathOf } = await import('../mount-paths.ts');
  return (await mountPathOf(typed))?.mount.mountPoint;
}
