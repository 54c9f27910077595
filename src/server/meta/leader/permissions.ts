import { toHex } from '../../../base/bytes.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { View } from '../../../core/namespace/history/view.ts';
import { CLUSTER_KEY, inodeKey, xattrKey } from '../../../core/namespace/keys.ts';
import { LEVEL, levelOf } from '../../../core/namespace/level.ts';
import { lastVersionOf } from '../../../core/namespace/paths/places.ts';
import { ACL_ACCESS_NAME, type Acl, parseAcl } from '../../../core/namespace/posix-acl.ts';
import { ATTR, CLUSTER, XATTR } from '../../../core/namespace/rows.ts';
import type { RowCodec, RowSource } from '../../../core/namespace/types.ts';
import {
  type CheckedTree,
  KeyRights,
  type KeyUsers,
  usersOf,
} from '../../../core/rules/permissions/key-rights.ts';
import { mayReadPack } from '../../../core/rules/permissions/packs.ts';
import type { Attr, ClientRights } from '../../../gen/ringfs/v1/namespace.ts';
import { ACCESS_LISTS_MAX, PACK_VERDICTS_MAX } from '../limits.ts';
import type { DirectoryParents } from '../replica/directory-parents.ts';

interface PermissionsComponents {
  readonly state: RowSource;
  readonly parents: Pick<DirectoryParents, 'attrOf'>;
  /** Resolves when reads of the rows see all entries that the leader has noticed. */
  readonly untilReadable: () => Promise<void>;
}

/** The state machine has the rows of busy inodes in memory, so those cost no read. */
export async function hotRow<T extends object>(
  source: RowSource,
  key: Uint8Array,
  codec: RowCodec<T>,
): Promise<T | undefined> {
  const decoded = source.decoded?.(key, codec);
  if (decoded !== undefined) return decoded;
  const bytes = await source.get(key);
  return bytes && codec.decode(bytes);
}

export async function accessListIn(source: RowSource, ino: number): Promise<Acl | undefined> {
  const row = await hotRow(source, xattrKey(ino, ACL_ACCESS_NAME), XATTR);
  return row && parseAcl(row.value);
}

/** Whether the leader may have to check the permissions of a client. */
export const isSquashed = (rights: ClientRights | undefined): rights is ClientRights =>
  rights !== undefined && (rights.squash !== undefined || rights.rootSquash === true);

/** Gives each request of a squashed key its checks. See docs/internals/permissions.md. */
export class Permissions {
  readonly #c: PermissionsComponents;
  /** A change of the clients makes new objects, and so ends the entries of both maps. */
  readonly #users = new WeakMap<ClientRights, KeyUsers | undefined>();
  readonly #packs = new WeakMap<KeyUsers, LruMap<string, Promise<boolean>>>();
  readonly #lists = new LruMap<number, { readonly version: number; readonly acl: Acl | undefined }>(
    ACCESS_LISTS_MAX,
  );
  #hasLevel = false;

  constructor(components: PermissionsComponents) {
    this.#c = components;
  }

  /**
   * Undefined: nothing is checked. That holds for root, and for all keys below level 7. A mount of
   * RingFS 0.4.0 acknowledges changes that the checks would refuse.
   */
  async of(
    rights: ClientRights | undefined,
    session?: Pick<CheckedTree, 'noteWritable' | 'keeps'>,
  ): Promise<KeyRights | undefined> {
    if (!isSquashed(rights)) return undefined;
    const { state, parents } = this.#c;
    this.#hasLevel ||= levelOf(await hotRow(state, CLUSTER_KEY, CLUSTER)) >= LEVEL.permissions;
    if (!this.#users.has(rights)) this.#users.set(rights, usersOf(rights));
    const users = this.#users.get(rights);
    if (users === undefined || !this.#hasLevel) return undefined;
    return new KeyRights(users, {
      root: rights.subtree?.ino ?? ROOT_INO,
      find: (ino) => hotRow(state, inodeKey(ino), ATTR),
      findAbove: (ino) => parents.attrOf(ino),
      accessList: (attr) => this.#accessList(attr),
      noteWritable: session?.noteWritable,
      keeps: session?.keeps,
    });
  }

  /** Like `of`, but a removed inode has the last rights that history knows. */
  async withRemoved(rights: ClientRights | undefined): Promise<KeyRights | undefined> {
    const present = await this.of(rights);
    if (present === undefined) return undefined;
    const { state } = this.#c;
    const removed = new Map<number, number>();
    const find = async (ino: number): Promise<Attr | undefined> => {
      const attr = await present.tree.find(ino);
      const last = attr === undefined ? await lastVersionOf(state, ino) : undefined;
      if (last !== undefined) removed.set(ino, last.died);
      return attr ?? last?.attr;
    };
    const accessList = (attr: Attr): Promise<Acl | undefined> => {
      const died = removed.get(attr.ino);
      return died === undefined ? this.#accessList(attr) : accessListIn(new View(state, died), attr.ino);
    };
    return new KeyRights(present.users, { root: present.tree.root, find, findAbove: find, accessList });
  }

  /** Whether the key may learn the name of a pack. A pack never changes, so a yes stays safe. */
  mayNamePack(key: KeyRights, id: Uint8Array): Promise<boolean> {
    const verdicts = this.#packs.get(key.users) ?? new LruMap<string, Promise<boolean>>(PACK_VERDICTS_MAX);
    this.#packs.set(key.users, verdicts);
    const name = toHex(id);
    // If the rows cannot be read, the key gets the bytes of its file in place of the name.
    const verdict = verdicts.get(name) ?? mayReadPack(key, this.#c.state, id).catch(() => false);
    verdicts.set(name, verdict);
    return verdict;
  }

  async #accessList({ ino, version }: Attr): Promise<Acl | undefined> {
    const known = this.#lists.get(ino);
    if (known?.version === version) return known.acl;
    // The list must not be older than the version under which it is kept.
    await this.#c.untilReadable();
    const acl = await accessListIn(this.#c.state, ino);
    this.#lists.set(ino, { version, acl });
    return acl;
  }
}
