import { reasonOf } from '../../../admin/file-session.ts';
import { FsError } from '../../../base/errno.ts';
import { textOf } from '../../../client/files/file-info.ts';
import type { FilePath } from '../../../client/files/files.ts';
import { KeyRefused } from '../../../ports/key-refused.ts';
import { CliError, usageError } from '../../../text/cli-error.ts';
import { printable, warn } from '../../../text/terminal-text.ts';

/** The paths that commands take, and their failures. */

export const PATHS = 'paths begin at the root of the RingFS tree; see: ringfs ls /';

const HINTS: Readonly<Record<string, string>> = {
  ENOENT: PATHS,
  EISDIR: 'for a directory with its content, add -r',
  ENOTEMPTY: 'to remove it with its content, add -r',
};
export const NEEDS_KEY =
  'this needs the key of the cluster; run it as root on a server, or name its file with --key';

const encoder = new TextEncoder();
const bytesOf = (path: FilePath): Uint8Array => (typeof path === 'string' ? encoder.encode(path) : path);

export const joinPath = (path: FilePath, below: FilePath): Uint8Array =>
  Buffer.concat([bytesOf(path), bytesOf(below)]);

/** `/a/b`, for people and for JSON. */
export const treePathText = (path: FilePath): string => `/${textOf(bytesOf(path)).replace(/^\/+/, '')}`;

/** The last name of a path. Empty for a root. */
export const baseName = (path: string): string => /([^/]*)\/*$/.exec(path)?.[1] ?? '';

/** A copy or a move of one source to one exact path. */
export interface Errand {
  readonly from: string;
  readonly to: string;
}

/** A directory below the root of a copy meets a symbolic link, which may lead anywhere. */
export const linkInTheWay = (target: Uint8Array): CliError =>
  new CliError(
    printable(`${textOf(target)} is a symbolic link, but its source is a directory`),
    'remove the link, and run the command again',
  );

/** Why a source must not replace what `earlier`, a source of the same command, has become. */
export const nameTaken = (earlier: string): string => `${earlier} has the same name, and would be replaced`;

/**
 * The exact target of each source, as cp(1) chooses it: a source goes into an existing directory,
 * and otherwise gets the name of the target. `nameOf` is the name of a source in a directory.
 * Throws CliError.
 */
export function errandsOf(
  sources: readonly string[],
  target: string,
  targetIsDirectory: boolean,
  nameOf: (source: string) => string = baseName,
): readonly Errand[] {
  if (!targetIsDirectory) {
    if (sources.length > 1) {
      throw usageError(`${printable(target)} is not a directory`, 'several sources need one');
    }
    if (target.endsWith('/')) {
      throw new CliError(`${printable(target)} is not a directory`, 'make it, or leave out the last /');
    }
    return sources.map((from) => ({ from, to: target }));
  }
  const directory = target.replace(/\/*$/, '');
  return sources.map((from) => {
    const name = nameOf(from);
    return { from, to: name === '' ? target : `${directory}/${name}` };
  });
}

/**
 * A failure with `path`, or with a file of the local disk, for the user. Errors that are no fault
 * of a path stay as they are.
 */
export function pathError(path: string, error: unknown): unknown {
  if (!(error instanceof FsError)) {
    const { syscall, path: local = path } = error as NodeJS.ErrnoException;
    return syscall === undefined ? error : new CliError(printable(`${local}: ${reasonOf(error)}`));
  }
  if (error.code === 'ETIMEDOUT' || error instanceof KeyRefused) return error;
  return new CliError(printable(`${path}: ${reasonOf(error)}`), HINTS[error.code]);
}

/** Settles as `work` does. A failure names `path`. */
export const atPath = <T>(path: string, work: Promise<T>): Promise<T> =>
  work.catch((error: unknown) => {
    throw pathError(path, error);
  });

/**
 * Runs `task` for each path. After a failure it goes on with the next one, as rm(1) does, and
 * throws CliError in the end.
 */
export async function forEachPath(
  paths: readonly string[],
  task: (path: string) => Promise<void>,
): Promise<void> {
  let failed = 0;
  for (const path of paths) {
    try {
      await task(path);
    } catch (thrown) {
      const error = pathError(path, thrown);
      if (paths.length === 1 || !(error instanceof CliError)) throw error;
      failed++;
      warn(error.message);
    }
  }
  if (failed > 0) throw new CliError(`${failed} of ${paths.length} paths failed`);
}
