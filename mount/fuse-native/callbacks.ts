import { errnoName } from '../../src/base/errno.ts';
import type { Profiler } from '../profile/profiler.ts';
import { millisecondsOf } from './binding.ts';
import type { Listing, PathOperations } from './operations.ts';

/** `result` is 0 or a negated errno, or for `read` and `write` a number of bytes. */
type Done = (result: number, ...values: unknown[]) => void;
/** It gets the arguments of the package, without the last one, which is `Done`. */
type Operation = (...args: never[]) => Promise<unknown>;

const TWO_32 = 2 ** 32;

/** The package passes times as unsigned numbers, so a time before 1970 is a huge one. */
const timeOf = (ms: number): number => millisecondsOf(ms % TWO_32, Math.floor(ms / TWO_32));
const nothing = (): Promise<void> => Promise.resolve();

const tableOf = (operations: PathOperations): Record<string, Operation> => ({
  init: nothing,
  getattr: (path: string) => operations.getattr(path),
  // libfuse sends only requests that have a callback. correctedFuse() answers these three.
  fgetattr: nothing,
  getxattr: nothing,
  listxattr: nothing,
  statfs: (path: string) => operations.statfs(path),
  chmod: (path: string, mode: number) => operations.chmod(path, mode),
  chown: (path: string, uid: number, gid: number) => operations.chown(path, uid, gid),
  utimens: (path: string, atime: number, mtime: number) =>
    operations.utimens(path, timeOf(atime), timeOf(mtime)),
  truncate: (path: string, size: number) => operations.truncate(path, size),
  ftruncate: (_path: string, fd: number, size: number) => operations.ftruncate(fd, size),
  mknod: (path: string, mode: number, rdev: number) => operations.mknod(path, mode, rdev),
  mkdir: (path: string, mode: number) => operations.mkdir(path, mode),
  symlink: (target: string, path: string) => operations.symlink(target, path),
  readlink: (path: string) => operations.readlink(path),
  link: (existing: string, path: string) => operations.link(existing, path),
  unlink: (path: string) => operations.unlink(path),
  rmdir: (path: string) => operations.rmdir(path),
  rename: (from: string, to: string) => operations.rename(from, to),
  open: (path: string, flags: number) => operations.open(path, flags),
  create: (path: string, mode: number) => operations.create(path, mode),
  read: (_path: string, fd: number, buffer: Buffer, length: number, offset: number) =>
    operations.read(fd, buffer, length, offset),
  write: (_path: string, fd: number, buffer: Buffer, length: number, offset: number) =>
    operations.write(fd, buffer.subarray(0, length), offset),
  flush: (_path: string, fd: number) => operations.flush(fd),
  fsync: (_path: string, dataOnly: number, fd: number) => operations.fsync(fd, dataOnly !== 0),
  release: (_path: string, fd: number) => operations.release(fd),
  opendir: (path: string) => operations.opendir(path),
  readdir: (path: string) => operations.readdir(path),
  releasedir: (_path: string, fd: number) => operations.releasedir(fd),
  fsyncdir: (_path: string, _dataOnly: number, fd: number) => operations.fsyncdir(fd),
  setxattr: (path: string, name: string, bytes: Buffer, _position: number, flags: number) =>
    operations.setxattr(path, name, bytes, flags),
  removexattr: (path: string, name: string) => operations.removexattr(path, name),
});

function replyOf(operation: string, value: unknown): Parameters<Done> {
  if (operation === 'read' || operation === 'write') return [value as number];
  return operation === 'readdir' ? [0, (value as Listing).names, (value as Listing).stats] : [0, value];
}

/** The callbacks for fuse-native. They are timed while `profiler` is watched, without a sender. */
export function nativeCallbacks(
  operations: PathOperations,
  errnoOf: (error: unknown) => number,
  profiler?: Profiler,
): Record<string, (...args: unknown[]) => void> {
  const callback =
    (operation: string, run: Operation) =>
    (...args: unknown[]): void => {
      const done = args.pop() as Done;
      const end = profiler?.watched === true ? profiler.begin({ operation }) : undefined;
      const answer: Done = (result, ...values) => {
        end?.(result < 0 ? { errno: errnoName(-result) } : { bytes: result });
        done(result, ...values);
      };
      run(...(args as never[])).then(
        (value) => answer(...replyOf(operation, value)),
        (error: unknown) => answer(errnoOf(error)),
      );
    };
  return Object.fromEntries(
    Object.entries(tableOf(operations)).map(([name, run]) => [name, callback(name, run)]),
  );
}
