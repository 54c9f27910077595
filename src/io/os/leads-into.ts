import { readlinkSync } from 'node:fs';
import { dirname, isAbsolute, join } from 'node:path';
import { ifReadable } from './if-readable.ts';

/** Linux follows so many symbolic links in one lookup (path_resolution(7)). */
const LINKS_MAX = 40;

/**
 * Whether the lookup of `path` enters one of `directories`, which have no symbolic links. It
 * accesses nothing in them, so the process that serves them may ask. The path need not exist.
 */
export function leadsInto(path: string, directories: readonly string[]): boolean {
  const names = (isAbsolute(path) ? path : `${process.cwd()}/${path}`).split('/');
  let [at, links] = ['/', 0];
  for (let name = names.shift(); name !== undefined && links <= LINKS_MAX; name = names.shift()) {
    at = join(at, name);
    if (directories.includes(at)) return true;
    const target = ifReadable(() => readlinkSync(at));
    if (target === undefined) continue;
    links++;
    at = isAbsolute(target) ? '/' : dirname(at);
    names.unshift(...target.split('/'));
  }
  return false;
}
