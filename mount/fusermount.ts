import { accessSync, constants, statSync } from 'node:fs';
import { delimiter, isAbsolute, join } from 'node:path';

/** The search path of execvp(3) without PATH, which mount(8) may not pass to its helpers. */
const PATH_DEFAULT = '/usr/bin:/bin';

/**
 * The path of the setuid program that mounts and unmounts for ordinary users: `fusermount3` of
 * libfuse 3, or `fusermount`, which libfuse 2 runs. Undefined if it is not installed.
 */
export function findFusermount(name: 'fusermount3' | 'fusermount'): string | undefined {
  const folders = (process.env['PATH'] ?? PATH_DEFAULT).split(delimiter).filter((each) => isAbsolute(each));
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
