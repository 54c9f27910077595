import { toBinary } from '../../../base/bytes.ts';
import { OPS_PER_COMMIT_MAX } from '../../../base/limits.ts';
import { RENAME_EXCHANGE } from '../../../base/posix.ts';
import { RELATIVE_INO_MAX } from '../../../core/namespace/limits.ts';
import {
  type BodyOf,
  contentChangedBy,
  entriesNamedBy,
  hasSubject,
} from '../../../core/namespace/operations.ts';
import type { DirEntry } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, CommitOk, Op } from '../../../gen/ringfs/v1/namespace.ts';
import { INO_FIELDS } from '../connection/renumbering.ts';
import type { TreeChange } from '../write-behind/log/pending-change.ts';

/** A name in a directory. */
export interface Place {
  readonly parent: number;
  readonly name: Uint8Array;
}

export type OpBody = NonNullable<Op['body']>;
export type InodeOp = BodyOf<'inode'>;
export type NameOp = BodyOf<'names'>;

/** One operation on names. `ino` is the inode that it made, linked, removed or moved. */
export interface NameStep {
  readonly kind: 'name';
  readonly change: TreeChange;
  readonly op: NameOp;
  readonly ino: number;
  /** The inode that had the new name of a rename. 0: none. */
  readonly replaced: number;
}

/** Operations on the content and the attributes of one inode. They take effect together. */
export interface InodeStep {
  readonly kind: 'inode';
  readonly change: TreeChange;
  readonly ops: InodeOp[];
  readonly ino: number;
}

export const placeKey = ({ parent, name }: Place): string => `${parent}/${toBinary(name)}`;

export const changesContent = (body: OpBody): boolean => contentChangedBy({ body }) !== undefined;

/** The inode as the answer to the change has shown it. Undefined if the change did not touch it. */
export const answeredAttr = ({ ok }: TreeChange, ino: number): Attr | undefined =>
  ok.touched.find(({ attr }) => attr?.ino === ino)?.attr;

const isNameOp = (op: OpBody): op is NameOp => hasSubject(op, 'names');

const namesReadBy = ({ entries }: TreeChange): Map<string, number> =>
  new Map(entries.map((entry) => [placeKey(entry), entry.ino]));

/** The entries that a change has edited. A removed one has `ino` 0, and a new one has `since`. */
export function entryEditsOf(change: TreeChange): (Place & Pick<DirEntry, 'ino' | 'since'>)[] {
  const [before, after] = [namesReadBy(change), namesReadBy(change)];
  const ops = stepsOf(change, after).flatMap((step) => (step.kind === 'name' ? { body: step.op } : []));
  return ops.flatMap(entriesNamedBy).flatMap(({ parent, name }) => {
    const [was = 0, ino = 0] = [before, after].map((names) => names.get(placeKey({ parent, name })));
    const version = change.ok.touched.find(({ attr }) => attr?.ino === parent)?.previousVersion ?? 0;
    return was === ino ? [] : { parent, name, ino, since: was === 0 ? version + 1 : undefined };
  });
}

/** Divides a change into the parts that a replay commits one by one. `names` follow the change. */
export function stepsOf(change: TreeChange, names = namesReadBy(change)): (NameStep | InodeStep)[] {
  const { ok } = change;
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
  for (const field of INO_FIELDS) {
    const made = RELATIVE_INO_MAX - Number(fields[field] ?? 0);
    if (made < OPS_PER_COMMIT_MAX) fields[field] = results[made]!.ino;
  }
  if ($case === 'copyRange') Object.assign(fields, { length: results[at]!.length });
  return { $case, value: fields } as unknown as OpBody;
}
