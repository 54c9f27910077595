import { OPS_PER_COMMIT_MAX } from '../../base/limits.ts';
import { fileType, RENAME_EXCHANGE } from '../../base/posix.ts';
import { RELATIVE_INO_MAX } from '../../core/namespace/limits.ts';
import type { NamedEntry } from '../../core/namespace/operation.ts';
import { operationOf } from '../../core/namespace/operations.ts';
import type { Attr, CommitOk, Op, Rename } from '../../gen/ringfs/v1/namespace.ts';
import type { CachedEntry, EntryChange } from './directory-cache.ts';

/** The changes of a commit in each directory, in order. Undefined: they are not known. */
export function entryChanges(
  ops: readonly Op[],
  ok: CommitOk,
): ReadonlyMap<number, readonly EntryChange[] | undefined> {
  const effects = new Effects(ok);
  ops.forEach((op, i) => {
    effects.apply(op, i, ops.length === 1);
  });
  return effects.entries;
}

/**
 * Existing inodes that the operations may change. Undefined if `entry` does not know one of the
 * entries that they name: then any inode may change.
 */
export function changedBy(
  ops: readonly Op[],
  entry: (parent: number, name: Uint8Array) => CachedEntry | null | undefined,
): ReadonlySet<number> | undefined {
  const inos = new Set<number>();
  for (const { body } of ops) {
    if (body === undefined) continue;
    const operation = operationOf(body);
    for (const ino of operation.changes(body.value)) inos.add(ino);
    if (operation.changesTargets !== true) continue;
    for (const { parent, name } of operation.entries(body.value)) {
      const found = entry(parent, name);
      if (found === undefined) return undefined;
      if (found !== null) inos.add(found.ino);
    }
  }
  return inos;
}

/** The directory entries that the operations name. */
export function entriesIn(ops: readonly Op[]): NamedEntry[] {
  return ops.flatMap(({ body }) => (body === undefined ? [] : operationOf(body).entries(body.value)));
}

class Effects {
  readonly entries = new Map<number, EntryChange[] | undefined>();
  readonly #attrs = new Map<number, Attr>();
  readonly #ok: CommitOk;

  constructor(ok: CommitOk) {
    this.#ok = ok;
    for (const { attr } of ok.touched) if (attr !== undefined) this.#attrs.set(attr.ino, attr);
  }

  apply(op: Op, position: number, alone: boolean): void {
    const body = op.body;
    if (body === undefined) return;
    const ino = this.#ok.results[position]?.ino ?? 0;
    switch (body.$case) {
      case 'makeNode':
        if (body.value.unnamed === undefined) {
          const entry = { ino, type: fileType(body.value) };
          this.#add(this.#resolve(body.value.parent), body.value.name, entry);
        }
        return;
      case 'link':
        this.#link(this.#resolve(body.value.parent), body.value.name, ino);
        return;
      case 'unlink':
      case 'removeDir':
        this.#change(this.#resolve(body.value.parent), { type: 'remove', name: body.value.name });
        return;
      case 'rename':
        this.#rename(body.value, ino, alone);
        return;
      case 'setAttr':
      case 'writeExtents':
      case 'fallocate':
      case 'appendExtents':
      case 'copyRange':
      case 'setXattr':
      case 'removeXattr':
      case 'setLock':
      case 'cancelLock':
        return;
    }
  }

  /**
   * The number of an inode. Resolves the relative numbers of inodes that the commit itself has
   * created.
   */
  #resolve(ino: number): number {
    const position = RELATIVE_INO_MAX - ino;
    return position < OPS_PER_COMMIT_MAX ? (this.#ok.results[position]?.ino ?? 0) : ino;
  }

  #change(parent: number, change: EntryChange): void {
    if (!this.entries.has(parent)) this.entries.set(parent, []);
    this.entries.get(parent)?.push(change);
  }

  #add(parent: number, name: Uint8Array, entry: CachedEntry): void {
    if (entry.ino === 0) this.entries.set(parent, undefined);
    else this.#change(parent, { type: 'add', name, entry });
  }

  #link(parent: number, name: Uint8Array, ino: number): void {
    const attr = this.#attrs.get(ino);
    this.#add(parent, name, attr === undefined ? { ino: 0, type: 0 } : { ino, type: fileType(attr) });
  }

  /**
   * Renaming a hard link onto another link of the same file changes nothing (rename(2)). If the
   * rename is the only operation, the commit then touches no directory. So the changes that are
   * recorded here are not used.
   */
  #rename(op: Rename, ino: number, alone: boolean): void {
    const parent = this.#resolve(op.parent);
    const newParent = this.#resolve(op.newParent);
    const attr = this.#attrs.get(ino);
    if (!alone || (op.flags & RENAME_EXCHANGE) !== 0 || attr === undefined) {
      this.entries.set(parent, undefined);
      this.entries.set(newParent, undefined);
      return;
    }
    this.#change(parent, { type: 'remove', name: op.name });
    this.#change(newParent, { type: 'add', name: op.newName, entry: { ino, type: fileType(attr) } });
  }
}
