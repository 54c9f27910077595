import path from 'node:path';
import { usageError } from '../../../text/cli-error.ts';
import { printable } from '../../../text/terminal-text.ts';
import { describeMount, directoryOf, ringfsMountOf } from '../../local-mounts.ts';

/**
 * Guards the commands that change files. Their relative paths begin at the root of the tree, but a
 * user in a mount may mean the current directory. Throws a usage error in the file system of a
 * subdirectory. Other mounts only get a warning, because scripts for 0.2.0 may run there.
 */
export async function checkRelativePaths(paths: readonly string[]): Promise<void> {
  const typed = paths.find((each) => !path.isAbsolute(each));
  if (typed === undefined) return;
  const mount = ringfsMountOf(process.cwd());
  if (mount === undefined) return;
  const told = await describeMount(mount);
  const here = path.join(directoryOf(mount, told), path.relative(mount.mountPoint, process.cwd()));
  if (here === '/') return;
  const message = printable(`${typed} means ${path.join('/', typed)}, not ${path.join(here, typed)}`);
  const hint = 'write the path from the root of the tree, with a slash at its start';
  const servesSubdirectory = directoryOf({ ...mount, root: '/' }, told) !== '/';
  if (servesSubdirectory) throw usageError(message, hint);
  process.stderr.write(`ringfs: warning: ${message}\n  ${hint}\n`);
}
