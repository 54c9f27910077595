import { toBinary } from '../../../base/bytes.ts';
import { FsError } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import {
  F_RDLCK,
  F_UNLCK,
  isDirectory,
  S_IFDIR,
  S_ISGID,
  S_ISVTX,
  withoutSuidSgid,
} from '../../../base/posix.ts';
import {
  Attr,
  type MakeNode,
  type Op,
  type Precondition,
  type Rename,
  type SetAttr,
  type SetLock,
  type SetXattr,
} from '../../../gen/ringfs/v1/namespace.ts';
import { R_OK, W_OK, X_OK } from '../../access/permission.ts';
import type { Rights } from '../../access/rights.ts';
import { RELATIVE_INO_MAX } from '../../namespace/limits.ts';
import type { NamedEntry } from '../../namespace/operation.ts';
import { denied, type KeyRights, NO_ID } from './key-rights.ts';

type Body = NonNullable<Op['body']>;

/** What the checks of one command need beside the tree. */
export interface ChangeSource {
  /** No earlier batch of the session is on its way into the rows. */
  readonly isSettled: boolean;
  /** Whether only this session can make the inode, and has not made it yet. */
  isReserved(ino: number): boolean;
  /** The inode of a name. */
  lookup(entry: NamedEntry): Promise<Attr | undefined>;
}

const BLANK = Attr.decode(new Uint8Array());

const keyOf = ({ parent, name }: NamedEntry): string => `${parent}/${toBinary(name)}`;

/**
 * Checks the changes of one commit or batch, in their order. An earlier change may still fail in
 * the state machine. So no check trusts an effect that would give the key a further right.
 */
export class ChangeChecks {
  readonly #key: KeyRights;
  readonly #source: ChangeSource;
  readonly #rights: Rights;
  /** The inodes that were read, and those that the command makes. */
  readonly #attrs = new Map<number, Attr>();
  readonly #made = new Set<number>();
  /** The groups that earlier operations have given to inodes. All are groups of the key. */
  readonly #regrouped = new Map<number, number>();
  /** Names that the key was allowed to remove. Their rows tell nothing about later operations. */
  readonly #removed = new Set<string>();
  /** Whether the running operation moves an inode to another directory. */
  #isMove = false;

  constructor(key: KeyRights, source: ChangeSource) {
    this.#key = key;
    this.#source = source;
    this.#rights = key.checks(
      (ino) => this.#attr(ino),
      (parent, name) => this.#lookup({ parent, name }),
    );
  }

  /**
   * Returns the operations that the key gets: `ops` itself, unless Linux would clear a set-ID bit
   * that they keep. Throws FsError EACCES, EPERM, and ESTALE for an inode that does not exist.
   */
  async allowed(ops: Op[], preconditions: readonly Precondition[] = []): Promise<Op[]> {
    for (const { body } of preconditions) {
      if (body?.$case === 'dentry') await this.#rights.access(body.value.parent as Ino, X_OK);
      else if (body !== undefined) await this.#rights.access(body.value.ino as Ino, 0);
    }
    let allowed = ops;
    try {
      for (const [at, { body }] of ops.entries()) {
        const value = body && (await this.#check(body, at));
        if (body === undefined || value === undefined) continue;
        allowed = allowed.with(at, { body: { $case: body.$case, value } as Body });
      }
    } finally {
      // Relative numbers hold only within one change.
      for (const [at, op] of ops.entries()) {
        if (op.body?.$case === 'makeNode') this.#forget(RELATIVE_INO_MAX - at);
      }
    }
    return allowed;
  }

  /** Returns the message that takes the place of the operation. Undefined: it stays. */
  async #check({ $case, value }: Body, at: number): Promise<Body['value'] | undefined> {
    const rights = this.#rights;
    this.#isMove = $case === 'rename' && value.parent !== value.newParent;
    switch ($case) {
      case 'makeNode':
        return await this.#make(value, at);
      case 'link':
        return void (await rights.link(value.ino as Ino, value.parent as Ino));
      case 'unlink':
      case 'removeDir':
        await rights.remove({ parent: value.parent as Ino, name: value.name });
        return void this.#removed.add(keyOf(value));
      case 'rename':
        return void (await this.#rename(value));
      case 'setAttr':
        return await this.#setAttr(value);
      case 'writeExtents':
      case 'appendExtents':
      case 'fallocate':
        return await this.#write(value);
      case 'copyRange': {
        const source = await this.#attr(value.source);
        if (!(await this.#key.mayRead(source))) throw denied();
        return await this.#write(value);
      }
      case 'setXattr':
        return await this.#setXattr(value);
      case 'removeXattr':
        return void (await rights.removexattr(value.ino as Ino, value.name));
      case 'setLock':
        return void (await this.#lock(value));
      case 'cancelLock':
        return undefined;
    }
  }

  async #make(op: MakeNode, at: number): Promise<MakeNode | undefined> {
    const { users, tree } = this.#key;
    // A file that can get no name only carries new content to a file that the key may write.
    const isCarrier = op.unnamed?.linkable === false;
    if (isCarrier) await this.#rights.access(op.parent as Ino, X_OK);
    let mode = isCarrier ? op.mode : await this.#rights.make(op.parent as Ino, op.mode, op.rdev);
    const parent = await this.#attr(op.parent);
    const inherits = (parent.mode & S_ISGID) !== 0;
    const isOwnGroup = users.identity.isInGroup(op.gid) || (inherits && op.gid === parent.gid);
    if (!users.has(op.uid) || !isOwnGroup) throw new FsError('EPERM', 'only root gives files away');
    const gid = inherits ? parent.gid : op.gid;
    // An access list could make such a file executable later.
    if (!isDirectory(op) && !users.identity.isInGroup(gid)) mode &= ~S_ISGID;
    const inherited = inherits && isDirectory(op) ? S_ISGID : 0;
    const attr = { ...BLANK, mode: mode | inherited, uid: op.uid, gid, nlink: 1, parent: tree.root };
    const regrouped = inherits ? this.#regrouped.get(op.parent) : undefined;
    this.#note({ ...attr, ino: RELATIVE_INO_MAX - at }, regrouped);
    if (op.ino !== undefined && this.#source.isSettled && this.#source.isReserved(op.ino)) {
      // It is not known which of two operations gets the number.
      if (this.#made.has(op.ino)) this.#note(this.#unborn(op.ino), undefined);
      else this.#note({ ...attr, ino: op.ino }, regrouped);
    }
    return mode === op.mode ? undefined : { ...op, mode };
  }

  async #rename({ parent, name, newParent, newName, flags }: Rename): Promise<void> {
    const from = { parent: parent as Ino, name };
    const to = { parent: newParent as Ino, name: newName };
    await this.#rights.rename(from, to, flags);
    this.#removed.add(keyOf(from)).add(keyOf(to));
  }

  async #setAttr(op: SetAttr): Promise<SetAttr | undefined> {
    const { identity, has } = this.#key.users;
    const attr = await this.#attr(op.ino);
    // A machine could have made its new inode with this owner.
    const keepsOwner = op.uid === attr.uid || (this.#made.has(op.ino) && has(op.uid ?? 0));
    if (op.uid !== undefined && !keepsOwner) throw new FsError('EPERM', 'only root gives files away');
    // The operation does not tell the present time from another one, and a write sets any time.
    const clearsBits = op.clearSuidSgid && withoutSuidSgid(attr.mode) !== attr.mode;
    const time = clearsBits || (op.atime ?? op.mtime ?? op.ctime) !== undefined ? 'now' : undefined;
    // The bit needs the earlier chgrp, so the operation repeats it.
    const setsBit = ((op.mode ?? 0) & S_ISGID) !== 0 && !identity.isInGroup(attr.gid);
    const wanted = op.gid ?? (setsBit ? this.#regrouped.get(op.ino) : undefined);
    const { mode } = await this.#rights.setattr(
      op.ino as Ino,
      {
        ...(op.mode !== undefined && { mode: op.mode }),
        ...(op.uid !== undefined && { uid: identity.uid }),
        ...(wanted !== undefined && { gid: wanted }),
        ...(op.size !== undefined && { size: op.size }),
        ...(time !== undefined && { atime: time, mtime: time }),
      },
      false,
    );
    // The present group of the inode must not undo an earlier chgrp.
    const gid = wanted !== undefined && identity.isInGroup(wanted) ? wanted : undefined;
    if (gid !== undefined) this.#regrouped.set(op.ino, gid);
    const clearSuidSgid =
      op.clearSuidSgid || (op.size !== undefined && mode === undefined && this.#losesBits(attr));
    const isSame = mode === op.mode && gid === op.gid && clearSuidSgid === op.clearSuidSgid;
    return isSame ? undefined : { ...op, mode, gid, clearSuidSgid };
  }

  async #write<T extends { readonly ino: number; readonly clearSuidSgid: boolean }>(
    op: T,
  ): Promise<T | undefined> {
    const attr = await this.#attr(op.ino);
    if (!(await this.#key.may(attr, W_OK))) throw denied();
    return op.clearSuidSgid || !this.#losesBits(attr) ? undefined : { ...op, clearSuidSgid: true };
  }

  /** Whether a write must clear set-ID bits, because the key could not set them again. */
  #losesBits(attr: Attr): boolean {
    const { identity, has } = this.#key.users;
    const bits = attr.mode ^ withoutSuidSgid(attr.mode);
    return has(attr.uid) ? (bits & S_ISGID) !== 0 && !identity.isInGroup(attr.gid) : bits !== 0;
  }

  async #setXattr(op: SetXattr): Promise<SetXattr | undefined> {
    const clears = await this.#rights.setxattr(op.ino as Ino, op.name);
    const attr = await this.#attr(op.ino);
    const mustClear = clears && !isDirectory(attr) && (attr.mode & S_ISGID) !== 0;
    return mustClear && !op.clearSgid ? { ...op, clearSgid: true } : undefined;
  }

  /** A session can always release its locks. See fcntl(2) and flock(2). */
  async #lock({ ino, type, flock }: SetLock): Promise<void> {
    if (type === F_UNLCK) return;
    const attr = await this.#attr(ino);
    const key = this.#key;
    if (!(await (flock ? key.mayOpen(attr) : key.may(attr, type === F_RDLCK ? R_OK : W_OK)))) {
      throw denied();
    }
  }

  async #attr(ino: number): Promise<Attr> {
    let attr = this.#attrs.get(ino);
    if (attr !== undefined) return attr;
    const isReserved = this.#source.isReserved(ino);
    attr = isReserved ? this.#unborn(ino) : await this.#key.tree.find(ino);
    if (attr === undefined) throw new FsError('ESTALE', 'no such inode');
    this.#attrs.set(ino, attr);
    if (isReserved && !this.#source.isSettled) this.#made.add(ino);
    return attr;
  }

  /**
   * An inode that only a checked operation of this session can make. So it belongs to the key, and
   * is within reach. It may have inherited any group, and may hand that down.
   */
  #unborn(ino: number): Attr {
    const { users, tree } = this.#key;
    const { uid } = users.identity;
    return { ...BLANK, ino, mode: S_IFDIR | S_ISGID, uid, gid: NO_ID, nlink: 1, parent: tree.root };
  }

  #note(attr: Attr, regrouped: number | undefined): void {
    this.#forget(attr.ino);
    this.#attrs.set(attr.ino, attr);
    this.#made.add(attr.ino);
    if (regrouped !== undefined) this.#regrouped.set(attr.ino, regrouped);
  }

  #forget(ino: number): void {
    this.#attrs.delete(ino);
    this.#made.delete(ino);
    this.#regrouped.delete(ino);
  }

  /** Only the sticky bit and the move of a directory make the inode of a name matter. */
  async #lookup(entry: NamedEntry): Promise<Attr | undefined> {
    const { mode, uid } = await this.#attr(entry.parent);
    const matters = this.#isMove || ((mode & S_ISVTX) !== 0 && !this.#key.users.has(uid));
    if (!matters || this.#made.has(entry.parent) || this.#removed.has(keyOf(entry))) return undefined;
    return await this.#source.lookup(entry);
  }
}
