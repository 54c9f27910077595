import { CHUNK_SIZE_BYTES } from '../../../src/base/limits.ts';
import { isDirectory } from '../../../src/base/posix.ts';
import type { Random } from '../../../src/base/random.ts';
import { RELATIVE_INO_MAX } from '../../../src/core/namespace/limits.ts';
import type { Attr, Extent, Op } from '../../../src/gen/ringfs/v1/namespace.ts';
import * as op from './namespace-ops.ts';

/**
 * One to three operations on the tree with these inodes. Many are refused. Files have at most two
 * chunks, and there are few names, so that operations meet. With `wholes`, some operations
 * replace all content of a file.
 */
export function randomCommit(random: Random, inodes: readonly Attr[], { wholes = false } = {}): Op[] {
  const pick = <T>(list: readonly T[]): T => list[random.below(list.length)]!;
  const directories = inodes.filter((attr) => isDirectory(attr) && attr.nlink > 0).map(({ ino }) => ino);
  const files = inodes.filter((attr) => !isDirectory(attr)).map(({ ino }) => ino);
  const directory = (): number => pick(directories.slice(0, 3));
  const file = (): number => pick(files.length === 0 ? directories : files.slice(-4));
  const name = (): string => pick(['a', 'b', 'c']);
  const offset = (): number => pick([0, random.below(12), CHUNK_SIZE_BYTES - random.below(12)]);
  const length = (): number => 1 + random.below(12);
  const extent = (at: number): Extent =>
    random.below(2) === 0
      ? op.inline(at, random.bytes(length()))
      : op.block(at, length(), random.below(3), random.below(12), 24);
  const kinds: (() => Op)[] = [
    () => op.mkfile(directory(), name()),
    () => op.mkdir(directory(), name()),
    () => op.mktemp(directory()),
    () => op.link(file(), directory(), name()),
    () => op.unlink(directory(), name()),
    () => op.rmdir(directory(), name()),
    () => op.rename(directory(), name(), directory(), name(), random.below(3)),
    () => op.write(file(), [extent(offset())], { keepSize: random.below(4) === 0 }),
    () => op.append(file(), [extent(0)]),
    () => op.truncate(file(), offset()),
    () => op.punch(file(), offset(), length()),
    () => op.copyRange(file(), offset(), file(), offset(), length()),
    () => op.setAttr(file(), { mode: random.below(0o777) }),
    () => op.setXattr(file(), `user.${name()}`, random.bytes(random.below(4))),
    () => op.removeXattr(file(), `user.${name()}`),
  ];
  if (wholes) {
    kinds.push(
      () => op.write(file(), random.below(4) === 0 ? [] : [extent(offset())], { whole: true }),
      () => op.copyRange(file(), 0, file(), 0, 0, { whole: true }),
    );
  }
  const ops: Op[] = [];
  for (let left = pick([1, 1, 2, 3]); left > 0; left--) {
    const next = pick(kinds)();
    const made = next.body?.$case === 'makeNode' ? next.body.value : undefined;
    if (made !== undefined) (isDirectory(made) ? directories : files).push(RELATIVE_INO_MAX - ops.length);
    ops.push(next);
  }
  return ops;
}
