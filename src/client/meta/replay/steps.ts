import { toBinary } from '../../../base/bytes.ts';
import { OPS_PER_COMMIT_MAX } from '../../../base/limits.ts';
import { RENAME_EXCHANGE } from '../../../base/posix.ts';
import { RELATIVE_INO_MAX } from '../../../core/namespace/limits.ts';
import { type BodyOf, contentChangedBy, hasSubject } from '../../../core/namespace/operations.ts';
import type { Attr, Chunk, CommitOk, Op, Time } from '../../../gen/ringfs/v1/namespace.ts';
import type { KeptBlocks } from '../../../ports/meta-service.ts';
import type { Xattrs } from '../cache/xattr-cache.ts';

/** A name in a directory. */
export interface Place {
  readonly parent: number;
  readonly name: Uint8Array;
}

/** A file before a change of its content. A conflict copy begins with it. */
export interface Base {
  readonly attr: Attr;
  /** The rows that were in the cache. */
  readonly chunks: readonly Chunk[];
  /** The file had no other rows. */
  readonly complete: boolean;
}

/** The rows on which the answer to a change was based. A replay compares the cluster with them. */
export interface Footprint {
  readonly attrs: readonly Attr[];
  /** `ino` is 0 if the name did not exist. */
  readonly entries: readonly (Place & { readonly ino: number })[];
  readonly xattrs: Xattrs | undefined;
  /** Only the first change of a file in each batch keeps it. */
  bases: readonly Base[];
  /** The rows that copy_file_range(2) has written. */
  readonly copied: readonly Chunk[] | undefined;
  readonly ok: CommitOk;
  /** The program had an exclusive lock in the file. */
  readonly underLock: boolean;
  /** The files of the same directory in which the program had exclusive locks. */
  readonly lockedFiles?: readonly Attr[] | undefined;
}

/** A change of the tree that this client has answered. */
export interface AnsweredChange {
  readonly time: Time;
  readonly ops: readonly Op[];
  readonly uploadedAt: number | undefined;
  readonly uid?: number | undefined;
  readonly blocks: KeptBlocks | undefined;
  readonly footprint: Footprint;
}

export type OpBody = NonNullable<Op['body']>;
export type InodeOp = BodyOf<'inode'>;
export type NameOp = BodyOf<'names'>;

/** One operation on names. `ino` is the inode that it made, linked, removed or moved. */
export interface NameStep {
  readonly kind: 'name';
  readonly change: AnsweredChange;
  readonly op: NameOp;
  readonly ino: number;
  /** The inode that had the new name of a rename. 0: none. */
  readonly replaced: number;
}

/** Operations on the content and the attributes of one inode. They take effect together. */
export interface InodeStep {
  readonly kind: 'inode';
  readonly change: AnsweredChange;
  readonly ops: InodeOp[];
  readonly ino: number;
}

export const placeKey = ({ parent, name }: Place): string => `${parent}/${toBinary(name)}`;

export const changesContent = (body: OpBody): boolean => contentChangedBy({ body }) !== undefined;

/** The inode as the answer to the change has shown it. Undefined if the change did not touch it. */
export const answeredAttr = ({ footprint }: AnsweredChange, ino: number): Attr | undefined =>
  footprint.ok.touched.find(({ attr }) => attr?.ino === ino)?.attr;

const isNameOp = (op: OpBody): op is NameOp => hasSubject(op, 'names');

/** Divides a change into the parts that a replay commits one by one. */
export function stepsOf(change: AnsweredChange): (NameStep | InodeStep)[] {
  const { entries, ok } = change.footprint;
  const names = new Map(entries.map((entry) => [placeKey(entry), entry.ino]));
  const steps: (NameStep | InodeStep)[] = [];
  for (const [at, { body }] of change.ops.entries()) {
    const op = withNumbers(body!, ok, at);
    const { ino } = ok.results[at]!;
    const last = steps.at(-1);
    if (hasSubject(op, 'locks')) continue; // never replayed
    if (isNameOp(op)) steps.push({ kind: 'name', change, op, ino, replaced: follow(names, op, ino) });
    else if (last?.kind === 'inode' && last.ino === ino) last.ops.push(op);
    else steps.push({ kind: 'inode', change, ops: [op], ino });
  }
  return steps;
}

/** Applies `op` to `names`. Returns the inode that had the new name of a rename. */
function follow(names: Map<string, number>, op: NameOp, ino: number): number {
  const key = placeKey(op.value);
  switch (op.$case) {
    case 'makeNode':
    case 'link':
      names.set(key, ino);
      return 0;
    case 'unlink':
    case 'removeDir':
      names.set(key, 0);
      return 0;
    case 'rename': {
      const target = placeKey({ parent: op.value.newParent, name: op.value.newName });
      const replaced = names.get(target) ?? 0;
      const left = op.value.flags === RENAME_EXCHANGE ? replaced : 0;
      if (replaced !== ino) names.set(key, left).set(target, ino);
      return replaced;
    }
  }
}

/** Resolves numbers that refer to earlier operations. A copy gets the length that it has copied. */
function withNumbers({ $case, value }: OpBody, { results }: CommitOk, at: number): OpBody {
  const fields: Record<string, unknown> = { ...value };
  for (const field of ['ino', 'parent', 'newParent', 'source']) {
    const made = RELATIVE_INO_MAX - Number(fields[field] ?? 0);
    if (made < OPS_PER_COMMIT_MAX) fields[field] = results[made]!.ino;
  }
  if ($case === 'copyRange') Object.assign(fields, { length: results[at]!.length });
  return { $case, value: fields } as unknown as OpBody;
}
