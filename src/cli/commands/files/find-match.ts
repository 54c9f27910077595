import picomatch from 'picomatch';
import type { FileInfo } from '../../../client/files/file-info.ts';
import type { FindFlags } from '../../definitions/files.ts';

const MINUTE_MS = 60_000;
const DAY_MS = 24 * 60 * MINUTE_MS;

/**
 * As fnmatch(3): only `*`, `?` and `[...]` are special, and a leading dot is like any character.
 * The empty pattern matches no name.
 */
const pattern = (glob: string, nocase: boolean): ((name: string) => boolean) =>
  glob === ''
    ? () => false
    : picomatch(glob, {
        nocase,
        dot: true,
        nobrace: true,
        noextglob: true,
        noglobstar: true,
        nonegate: true,
      });

/** Whether a file passes all tests. `newerThan`: it was modified after this time. */
export function matcher(
  tests: FindFlags,
  now: Date,
  newerThan: Date | undefined,
): (file: FileInfo & { readonly name: string }) => boolean {
  const { type, size, mtime, mmin } = tests;
  const name = tests.name === undefined ? undefined : pattern(tests.name, false);
  const iname = tests.iname === undefined ? undefined : pattern(tests.iname, true);
  const age = (file: FileInfo, unitMs: number): number =>
    Math.floor((now.getTime() - file.modified.getTime()) / unitMs);
  return (file) =>
    (type?.includes(file.type) ?? true) &&
    (name?.(file.name) ?? true) &&
    (iname?.(file.name) ?? true) &&
    (size?.(file.size) ?? true) &&
    (mtime?.(age(file, DAY_MS)) ?? true) &&
    (mmin?.(age(file, MINUTE_MS)) ?? true) &&
    (newerThan === undefined || file.modified > newerThan) &&
    (tests.empty !== true || (file.size === 0 && (file.type === 'file' || file.type === 'directory')));
}
