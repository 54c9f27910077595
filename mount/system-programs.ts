import { delimiter } from 'node:path';

/**
 * How a mount process finds mount(8) and similar programs. A folder of PATH may lie in the mount
 * itself. The event loop stands still until a child has found its program, so it could not answer
 * the lookups of that search.
 */

/** The search path of execvp(3) without PATH, which mount(8) may not pass to its helpers. */
const PATH_DEFAULT = '/usr/bin:/bin';

const isSystemFolder = (folder: string): boolean => /^(\/usr)?\/s?bin\/?$/.test(folder);

/** The folders of PATH, with those of the system first. */
export function programFolders(): string[] {
  const folders = (process.env['PATH'] ?? PATH_DEFAULT).split(delimiter);
  return [...folders.filter(isSystemFolder), ...folders.filter((folder) => !isSystemFolder(folder))];
}

/** LD_LIBRARY_PATH may lead into the mount too. losetup(8) runs before the mount answers. */
export function programEnvironment(): NodeJS.ProcessEnv {
  return { ...process.env, PATH: programFolders().join(delimiter), LD_LIBRARY_PATH: undefined, LC_ALL: 'C' };
}
