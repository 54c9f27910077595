import type { Attr, NamesIn } from '../../gen/ringfs/v1/namespace.ts';
import { DIRECTORIES_OF_FILE_MAX } from './limits.ts';

/**
 * The directories in which a file has names. They decide which clients with a path may use it.
 *
 * `Attr.parent` says it for most files. Only a file with parent 0 has a list (`Attr.names`). The
 * list has no directory without a name of the file, and no count that is too high. It may lack
 * directories, if there are more than DIRECTORIES_OF_FILE_MAX. So it never gives a right too many.
 *
 * The last name of a file leaves its directory in the list, with count 0. So a client can go on
 * using a deleted file that it has open.
 */

type Named = Pick<Attr, 'nlink' | 'parent' | 'names'>;

/** The directories of a file. Of a directory: its parent. */
export function directoriesOf({ nlink, parent, names }: Named): readonly NamesIn[] {
  return parent === 0 ? (names?.directories ?? []) : [{ ino: parent, count: nlink }];
}

/** Whether the file has names in directories that its list lacks. */
export const hasUnlistedNames = (file: Named): boolean =>
  directoriesOf(file).reduce((sum, { count }) => sum + count, 0) < file.nlink;

/** `names` of a file whose names are in several directories, after it got one in `directory`. */
export function withName(file: Named, directory: number): Attr['names'] {
  const before = directoriesOf(file).filter(({ count }) => count > 0);
  const known = before.find(({ ino }) => ino === directory);
  const others = before.filter((entry) => entry !== known);
  if (known === undefined && others.length >= DIRECTORIES_OF_FILE_MAX) return { directories: [...before] };
  return { directories: [...others, { ino: directory, count: (known?.count ?? 0) + 1 }] };
}

/** `names` of a file with parent 0, after it lost one in `directory`. */
export function withoutName(file: Named, directory: number): Attr['names'] {
  const directories = directoriesOf(file)
    .map((entry) => (entry.ino === directory ? { ino: directory, count: entry.count - 1 } : entry))
    .filter(({ count }) => count > 0);
  return { directories };
}

/**
 * `names` with a home: the directory whose delegation covers the file. The home of `file` stays as
 * long as it has a name there.
 */
export function withHome(file: Named, names: Attr['names']): Attr['names'] {
  const directories = names?.directories ?? [];
  const before = file.parent || file.names?.home;
  const home = directories.some(({ ino }) => ino === before) ? before : directories[0]?.ino;
  return { directories, home };
}

/** `names` of a file without a name. `directory` had its last one, or is where it was made. */
export const lastIn = (directory: number): Attr['names'] => ({
  directories: [{ ino: directory, count: 0 }],
});
