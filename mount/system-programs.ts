import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, isAbsolute, join } from 'node:path';

/**
 * How a mount process finds mount(8) and similar programs. A folder of PATH may lie in the mount
 * itself. The event loop stands still until a child has found its program, so it could not answer
 * the lookups of that search.
 */

/** The search path of execvp(3) without PATH, which mount(8) may not pass to its helpers. */
const PATH_DEFAULT = '/usr/bin:/bin';

const isSystemFolder = (folder: string): boolean => /^(\/usr)?\/s?bin\/?$/.test(folder);

/** The folders of PATH, with those of the system first. */
function programFolders(): string[] {
  const folders = (process.env['PATH'] ?? PATH_DEFAULT).split(delimiter);
  return [...folders.filter(isSystemFolder), ...folders.filter((folder) => !isSystemFolder(folder))];
}

/** LD_LIBRARY_PATH may lead into the mount too. losetup(8) runs before the mount answers. */
export function programEnvironment(): NodeJS.ProcessEnv {
  return { ...process.env, PATH: programFolders().join(delimiter), LD_LIBRARY_PATH: undefined, LC_ALL: 'C' };
}

/**
 * The path of the setuid program that mounts and unmounts for ordinary users: `fusermount3` of
 * libfuse 3, or `fusermount`, which libfuse 2 runs. Undefined if it is not installed.
 */
export function findFusermount(name: 'fusermount3' | 'fusermount'): string | undefined {
  const folders = programFolders().filter((each) => isAbsolute(each));
  return folders.map((folder) => join(folder, name)).find(isProgram);
}

function isProgram(file: string): boolean {
  try {
    accessSync(file, constants.X_OK);
    return statSync(file).isFile();
  } catch {
    return false;
  }
}
