import { FsError } from '../../../base/errno.ts';
import { DIRECTORY_WALK_MAX } from '../../../base/limits.ts';
import { isDirectory, isRegular } from '../../../base/posix.ts';
import type { Withdrawn } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import { permits, R_OK, W_OK, X_OK } from '../../access/permission.ts';
import { ANONYMOUS_ID, type Identity, identityOf, identityOfClient } from '../../access/person.ts';
import { type Inodes, Rights } from '../../access/rights.ts';
import { directoriesOf, hasUnlistedNames } from '../../namespace/names.ts';
import { ACL_TAG, type Acl } from '../../namespace/posix-acl.ts';

/** The users as whom a key may act. See docs/internals/permissions.md. */
export interface KeyUsers {
  /** Stands for all of them in the checks of `Rights`. */
  readonly identity: Identity;
  has(uid: number): boolean;
  /** Those of them whose rights to an inode of another owner may differ. */
  triedFor(attr: Attr, acl: Acl | undefined): readonly Identity[];
}

/** No inode and no access list has this user or group. */
export const NO_ID = -1;

const STRANGER = identityOf(NO_ID, NO_ID);

/** The kernel of a machine vouches for each user and each group but those of root. */
const ORDINARY_USERS: KeyUsers = {
  identity: { uid: ANONYMOUS_ID, gid: ANONYMOUS_ID, isInGroup: (gid) => gid > 0 },
  has: (uid) => uid !== 0,
  triedFor({ gid }, acl = []) {
    const tried = gid === 0 ? [STRANGER] : [STRANGER, identityOf(NO_ID, gid)];
    for (const { tag, id } of acl) {
      if (tag === ACL_TAG.USER && id !== 0) tried.push(identityOf(id, NO_ID));
      if (tag === ACL_TAG.GROUP && id !== 0) tried.push(identityOf(NO_ID, id));
    }
    return tried;
  },
};

/** Undefined: the key is root. */
export function usersOf(rights: ClientRights): KeyUsers | undefined {
  const identity = identityOfClient(rights);
  if (identity === undefined) return undefined;
  if (rights.squash === undefined) return ORDINARY_USERS;
  const alone = [identity];
  return { identity, has: (uid) => uid === identity.uid, triedFor: () => alone };
}

/** The tree of the present, or of one moment of the past. None of its reads is checked. */
export interface CheckedTree {
  /** The directory at which the paths of the key begin. */
  readonly root: number;
  find(ino: number): Promise<Attr | undefined>;
  /** `find` for a directory above the inode in question. Many requests need the same ones. */
  findAbove(ino: number): Promise<Attr | undefined>;
  accessList(attr: Attr): Promise<Acl | undefined>;
  /** Is told of each inode that the key may write, and to which a path leads. */
  readonly noteWritable?: ((attr: Attr) => void) | undefined;
  /** Whether an inode stays within reach, although no path leads to it any more. */
  readonly keeps?: ((attr: Attr) => boolean) | undefined;
  /** A further condition for each use of an inode that needs a permission. */
  admits?(attr: Attr): Promise<boolean>;
  /** The parts of an inode that the key may not read, because they were taken back since. */
  hidden?(attr: Attr): Promise<Withdrawn | undefined>;
}

/** `unknown`: a directory on the way is gone, so its rights are not known any more. */
type Way = 'open' | 'closed' | 'unknown';

/** What a squashed key may do in a tree, for one request. */
export class KeyRights {
  readonly users: KeyUsers;
  readonly tree: CheckedTree;
  /** Whether the key may search a directory and all above it. */
  readonly #ways = new Map<number, Way>();

  constructor(users: KeyUsers, tree: CheckedTree) {
    this.users = users;
    this.tree = tree;
  }

  /**
   * The rights to the inode itself. An owner has all of them: she may have opened the file before a
   * chmod, and could give herself each right anyway.
   */
  async permits(attr: Attr, wanted: number): Promise<boolean> {
    if (wanted === 0 || this.users.has(attr.uid)) return true;
    const acl = attr.hasAccessAcl ? await this.tree.accessList(attr) : undefined;
    return this.users.triedFor(attr, acl).some((user) => permits(user, attr, acl, wanted));
  }

  async reaches(attr: Attr): Promise<boolean> {
    return (await this.#hasPath(attr)) || this.tree.keeps?.(attr) === true;
  }

  /** Whether a path that the key may search leads to the inode, or led to it last. */
  async #hasPath(attr: Attr): Promise<boolean> {
    if (attr.ino === this.tree.root) return true;
    let isUnknown = !isDirectory(attr) && hasUnlistedNames(attr);
    for (const { ino } of directoriesOf(attr)) {
      const way = this.#ways.get(ino) ?? (await this.#wayThrough(ino));
      if (way === 'open') return true;
      isUnknown ||= way === 'unknown';
    }
    return isUnknown && this.users.has(attr.uid);
  }

  async #wayThrough(directory: number): Promise<Way> {
    const walked: number[] = [];
    let way: Way | undefined;
    for (let ino = directory; way === undefined; way ??= this.#ways.get(ino)) {
      const attr = walked.push(ino) > DIRECTORY_WALK_MAX ? undefined : await this.tree.findAbove(ino);
      if (attr === undefined) way = 'unknown';
      else if (!(await this.permits(attr, X_OK))) way = 'closed';
      else if (ino === this.tree.root) way = 'open';
      else if (attr.parent === ino) way = 'closed';
      else ino = attr.parent;
    }
    for (const ino of walked) this.#ways.set(ino, way);
    return way;
  }

  /** `wanted` has the bits of access(2). With 0, the inode only has to be within reach. */
  async may(attr: Attr, wanted: number): Promise<boolean> {
    if (!(await this.permits(attr, wanted))) return false;
    if (!(await this.#hasPath(attr))) return this.tree.keeps?.(attr) === true;
    if ((wanted & W_OK) !== 0) this.tree.noteWritable?.(attr);
    return wanted === 0 || this.tree.admits === undefined || (await this.tree.admits(attr));
  }

  /** A kernel reads a program in order to run it. */
  async mayRead(attr: Attr): Promise<boolean> {
    const may = (await this.may(attr, R_OK)) || (isRegular(attr) && (await this.may(attr, X_OK)));
    return may && (await this.tree.hidden?.(attr))?.content !== true;
  }

  /** Whether the key may have a descriptor of the inode, which is all that flock(2) needs. */
  async mayOpen(attr: Attr): Promise<boolean> {
    return (await this.may(attr, R_OK)) || (!isDirectory(attr) && (await this.may(attr, W_OK)));
  }

  /**
   * Linux's checks for this key. They throw EACCES for an inode out of reach. `lookup` gives the
   * inode of a name that is to be removed.
   */
  checks(find: (ino: number) => Promise<Attr>, lookup?: Inodes['lookup']): Rights {
    const { identity, has } = this.users;
    const shown = (attr: Attr): Attr =>
      attr.uid !== identity.uid && has(attr.uid) ? { ...attr, uid: identity.uid } : attr;
    const inodes: Inodes = {
      getattr: async (ino) => {
        const attr = await find(ino);
        if (!(await this.reaches(attr))) throw denied();
        return shown(attr);
      },
      lookup: async (parent, name) => {
        const attr = await lookup?.(parent, name);
        return attr && shown(attr);
      },
      accessList: () => Promise.resolve(undefined),
    };
    return new ChecksOfKey(inodes, this);
  }
}

class ChecksOfKey extends Rights {
  readonly #key: KeyRights;

  constructor(inodes: Inodes, key: KeyRights) {
    super(inodes, key.users.identity);
    this.#key = key;
  }

  override permits(attr: Attr, wanted: number): Promise<boolean> {
    return this.#key.may(attr, wanted);
  }
}

export const denied = (): FsError => new FsError('EACCES', 'permission denied');

/** Whether an error is the verdict of a check, and not a failure to read the tree. */
export const isDenial = (error: unknown): error is FsError =>
  error instanceof FsError && (error.code === 'EACCES' || error.code === 'EPERM');
