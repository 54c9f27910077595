import { assert } from '../../base/assert.ts';
import { F_UNLCK } from '../../base/posix.ts';
import type { Extent, MakeNode, Op, SetLock } from '../../gen/ringfs/v1/namespace.ts';
import { type NamedEntry, NONE, type Operation } from './operation.ts';
import { copyRange } from './ops/copy-range.ts';
import { fallocate } from './ops/fallocate.ts';
import { link } from './ops/link.ts';
import { cancelLock, setLock } from './ops/lock.ts';
import { makeNode } from './ops/make-node.ts';
import { removeDir } from './ops/remove-dir.ts';
import { rename } from './ops/rename.ts';
import { setAttr } from './ops/set-attr.ts';
import { unlink } from './ops/unlink.ts';
import { appendExtents, writeExtents } from './ops/write-extents.ts';
import { removeXattr, setXattr } from './ops/xattr.ts';

type Body = NonNullable<Op['body']>;

/**
 * All operations by their names on the wire. A new message in `Op` does not compile until it has a
 * definition here.
 */
const OPERATIONS = {
  makeNode,
  link,
  unlink,
  removeDir,
  rename,
  setAttr,
  writeExtents,
  appendExtents,
  fallocate,
  copyRange,
  setXattr,
  removeXattr,
  setLock,
  cancelLock,
} satisfies {
  readonly [Case in Body['$case']]: Operation<Extract<Body, { readonly $case: Case }>['value']>;
};

type Subject = Operation<never>['subject'];

/** The operations of one subject. A switch over them must have a case for each new one. */
export type BodyOf<S extends Subject> = {
  [Case in Body['$case']]: (typeof OPERATIONS)[Case]['subject'] extends S
    ? Extract<Body, { $case: Case }>
    : never;
}[Body['$case']];

/** The definition of the operation in `body`. Its functions take `body.value`. */
export function operationOf(body: Body): Operation<Body['value']> {
  return OPERATIONS[body.$case] as Operation<Body['value']>;
}

export function hasSubject<S extends Subject>(body: Op['body'], subject: S): body is BodyOf<S> {
  return body !== undefined && operationOf(body).subject === subject;
}

/** The extents that an operation carries. */
export function extentsSentBy({ body }: Op): readonly Extent[] {
  const operation = body && operationOf(body);
  return operation?.subject === 'inode' ? operation.extents(body!.value) : NONE;
}

/** The same operations, in which `change` has replaced the extents that each one carries. */
export const withExtents = (ops: readonly Op[], change: (extents: Extent[]) => Extent[]): Op[] =>
  ops.map((op) => {
    const { body } = op;
    if (body === undefined || extentsSentBy(op).length === 0) return op;
    assert('extents' in body.value, 'an operation carries its extents in the field `extents`');
    return { body: { ...body, value: { ...body.value, extents: change(body.value.extents) } } } as Op;
  });

/** The entries that an operation adds, removes or replaces. */
export function entriesNamedBy({ body }: Op): readonly NamedEntry[] {
  const operation = body && operationOf(body);
  return operation?.subject === 'names' ? operation.entries(body!.value) : NONE;
}

/** The two ends, if an operation moves an inode from one directory to another. */
export function moveBy(op: Op): { readonly from: NamedEntry; readonly to: NamedEntry } | undefined {
  const [from, to] = entriesNamedBy(op);
  return from && to && from.parent !== to.parent ? { from, to } : undefined;
}

/** Where an operation changes the content of a file. Undefined if it does not. */
export function contentChangedBy({ body }: Op): 'end' | 'offsets' | undefined {
  const operation = body && operationOf(body);
  return operation?.subject === 'inode' ? operation.content(body!.value) : undefined;
}

export function nodeMadeBy({ body }: Op): MakeNode | undefined {
  const operation = body && operationOf(body);
  return operation?.subject === 'names' ? operation.makes(body!.value) : undefined;
}

export function lockRequestedBy({ body }: Op): SetLock | undefined {
  const operation = body && operationOf(body);
  return operation?.subject === 'locks' ? operation.request(body!.value) : undefined;
}

/** The inode whose content or attributes an operation changes, or in which it asks for a lock. */
export function inodeUsedBy(op: Op): number | undefined {
  const lock = lockRequestedBy(op);
  if (lock !== undefined) return lock.type === F_UNLCK ? undefined : lock.ino;
  const operation = op.body && operationOf(op.body);
  return operation?.subject === 'inode' ? operation.changes(op.body!.value)[0] : undefined;
}
