import { FsError } from '../../base/errno.ts';
import { bytesOfNames } from '../../base/path-bytes.ts';
import { checkName } from '../../base/posix.ts';
import { textOf } from './file-info.ts';

/**
 * `/a/b` or `a/b`, from the root of the tree. Text stands for its UTF-8 bytes. `..` is refused.
 */
export type FilePath = string | Uint8Array;

/** The path for people. Invalid UTF-8 becomes U+FFFD. */
export const pathText = (path: FilePath): string => (typeof path === 'string' ? path : textOf(path));

/** A path from the root of the tree. */
export interface TreePath {
  readonly names: readonly Uint8Array[];
  /** The path ends with a slash, so it must lead to a directory. */
  readonly directory: boolean;
}

const SLASH = 0x2f;
const encoder = new TextEncoder();

/**
 * The path that a program writes as `/a/b` or `a/b`. Both start at the root of the tree. Several
 * slashes count as one, and `.` as nothing (path_resolution(7)). Names are bytes; text becomes
 * UTF-8. Throws EINVAL for `..`, because its meaning would depend on symbolic links.
 */
export function treePath(path: FilePath): TreePath {
  const bytes = typeof path === 'string' ? encoder.encode(path) : path;
  const names = splitNames(bytes).filter((name) => !isDots(name, 1));
  for (const name of names) {
    if (isDots(name, 2)) throw new FsError('EINVAL', 'a path must not contain ..');
    checkName(name);
  }
  return { names, directory: bytes.length === 0 || bytes.at(-1) === SLASH };
}

/** `/a/b`, without redundant slashes and dots, as a walk tells it. Empty for the root. */
export const rootedPath = (path: FilePath): Uint8Array => bytesOfNames(treePath(path).names);

/** Whether a name is `.` (with count 1) or `..` (with count 2). */
export function isDots(name: Uint8Array, count: number): boolean {
  return name.length === count && name.every((byte) => byte === 0x2e);
}

/** The names between the slashes of a path or of the target of a symbolic link. */
export function splitNames(path: Uint8Array): Uint8Array[] {
  const names: Uint8Array[] = [];
  let start = 0;
  for (let i = 0; i <= path.length; i++) {
    if (i < path.length && path[i] !== SLASH) continue;
    if (i > start) names.push(path.slice(start, i));
    start = i + 1;
  }
  return names;
}
