import { accessSync, constants, statSync } from 'node:fs';
import { isAbsolute, join } from 'node:path';
import { programFolders } from './system-programs.ts';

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
