import type { Command } from 'commander';

const PATHS_HELP = `
A path that leads into a RingFS mount of this machine means the file there. Any other path is one of
the tree, whose root is /. So is a path that begins with two slashes.`;

const taking = new WeakSet<Command>();

/** The first argument of the command may lead into a mount, and then names its cluster too. */
export function takingMountPath(command: Command): Command {
  taking.add(command);
  return command.addHelpText('after', PATHS_HELP);
}

/** The mount point into which the first argument leads, if the command takes such paths. */
export async function mountNamedBy(command: Command): Promise<string | undefined> {
  const [typed] = command.processedArgs;
  if (!taking.has(command) || typed === undefined) return undefined;
  const { mountPathOf } = await import('../mount-paths.ts');
  return (await mountPathOf(typed))?.mount.mountPoint;
}
