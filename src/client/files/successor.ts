import { EMPTY_BYTES, equalBytes, toBinary } from '../../base/bytes.ts';
import { hasCode, unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { isRegular, withoutSuidSgid } from '../../base/posix.ts';
import { W_OK, X_OK } from '../../core/access/permission.ts';
import { nextVersion } from '../../core/namespace/context.ts';
import { isContentRecord, recordOfCopy } from '../../core/namespace/paths/content-record.ts';
import { ACL_ACCESS_NAME } from '../../core/namespace/posix-acl.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Entry, Overwrite } from '../../ports/file-system.ts';
import type { OpenFile } from './open-file.ts';
import { unchecked } from './person/as-person.ts';
import { requireAccess, rightsOfTree } from './person/tree-rights.ts';
import { accessListOf, giveTraits, type Traits, traitsOf, type Xattr } from './traits.ts';
import type { Work } from './tree.ts';

/** What the writer has set, as far as the old file has something else. */
interface Changes {
  readonly attributes: Overwrite['attributes'];
  readonly accessList: Xattr | undefined;
}

const LIST = toBinary(ACL_ACCESS_NAME);

const isRefusal = hasCode('EACCES', 'EPERM');

/**
 * A complete unnamed file whose content replaces that of another file. Rights, attributes and links
 * stay, apart from those that its writer has set.
 *
 * If it can, the file takes the traits and the name of the old one. Readers and running programs
 * then keep the old content for as long as they need it. Otherwise its content moves into the old
 * inode: if that has more names, or if the key may not give the traits or change the directory.
 */
export class Successor {
  readonly #work: Work;
  /** The traits are the old file's own, so passing them on needs no right of the person. */
  readonly #unchecked: Work;
  readonly #file: OpenFile;
  /** The file as its writer has left it. */
  readonly #written: Attr;
  readonly #isNameable: boolean;
  /** The attributes that it has taken from an old file. */
  #taken: Traits['xattrs'] = [];

  constructor(work: Work, file: OpenFile, written: Attr, isNameable: boolean) {
    this.#work = work;
    this.#unchecked = { ...work, tree: unchecked(work.tree) };
    this.#file = file;
    this.#written = written;
    this.#isNameable = isNameable;
  }

  get ino(): Ino {
    return this.#file.ino;
  }

  /**
   * Replaces `old`, to which `entry` leads. Throws ENOENT, ESTALE or ENODATA if another client has
   * removed something meanwhile. Any change of `old` gives EAGAIN with `isChecked`, or if the old
   * inode is to get the writer's attributes.
   */
  async replace(entry: Entry, old: Attr, isChecked: boolean): Promise<Attr> {
    const { tree, ctx } = this.#work;
    const ino = old.ino as Ino;
    const expected = isChecked ? { ino, version: old.version } : undefined;
    const takeName = (): Promise<Attr> =>
      tree.files.linkOver(ctx, this.ino, entry.parent, entry.name, expected);
    if (!isRegular(old)) return await takeName();
    const changes = await this.#changesTo(old);
    if (old.nlink === 1 && this.#isNameable) {
      try {
        if (await this.#follow(await traitsOf(this.#unchecked, old), changes)) return await takeName();
      } catch (thrown) {
        if (!isRefusal(thrown)) throw thrown;
      }
    }
    const xattrs = this.#xattrsFor(old, changes);
    // These attributes describe the content. They fit only the next version of `old`.
    const version = isChecked || xattrs.length > 0 ? { version: old.version } : undefined;
    const target = { ...entry, ino, ...version, xattrs, attributes: changes.attributes };
    const attr = await tree.files.writeOver(ctx, this.#file, target).catch(unless('EOPNOTSUPP'));
    if (attr !== undefined) return attr;
    // Below level 7, other links keep the old content, and the rights may get narrower.
    await this.#follow(await traitsOf(this.#unchecked, old), changes);
    return await takeName();
  }

  /** Takes a free name, with the traits of a file that has just lost it. Throws EEXIST. */
  async create({ parent, name }: Entry, traits: Traits | undefined): Promise<Attr> {
    if (traits === undefined) return await this.#work.tree.files.link(this.#work.ctx, this.ino, parent, name);
    const { tree, ctx } = this.#unchecked;
    await requireAccess(this.#work.tree, parent, W_OK | X_OK);
    await this.#follow(traits, { attributes: {}, accessList: undefined });
    return await tree.files.link(ctx, this.ino, parent, name);
  }

  /** The writer's attributes, as they apply to the next version of `old`. */
  #xattrsFor(old: Attr, { accessList }: Changes): Xattr[] {
    const next = { ...old, dataVersion: nextVersion(old) };
    return [...this.#file.chosen.xattrs].flatMap(([key, { name, value }]) => {
      if (key === LIST) return accessList ?? [];
      return { name, value: isContentRecord(name) ? recordOfCopy(value, this.#written, next) : value };
    });
  }

  /** Throws EPERM if the person may not make these changes to `old`. */
  async #changesTo(old: Attr): Promise<Changes> {
    const { attributes: chosen, xattrs } = this.#file.chosen;
    const { uid, gid, mode } = this.#written;
    const list = xattrs.get(LIST);
    const isNewList =
      list !== undefined &&
      !equalBytes(list.value, (await accessListOf(this.#unchecked, old)) ?? EMPTY_BYTES);
    const setsMode = list !== undefined || chosen.mode !== undefined;
    const attributes = {
      ...(chosen.uid !== undefined && uid !== old.uid && { uid }),
      ...(chosen.gid !== undefined && gid !== old.gid && { gid }),
      ...(setsMode && (isNewList || mode !== withoutSuidSgid(old.mode)) && { mode: mode & 0o7777 }),
    };
    const rights = rightsOfTree(this.#work.tree);
    return {
      attributes: (await rights?.setattr(old.ino as Ino, attributes, false)) ?? attributes,
      accessList: isNewList ? list : undefined,
    };
  }

  /** Takes the traits of an old file. False: it could not get all of them. */
  async #follow(traits: Traits, { attributes, accessList }: Changes): Promise<boolean> {
    const { tree, ctx } = this.#unchecked;
    const xattrs = traits.xattrs.filter(({ name }) => !this.#file.chosen.xattrs.has(toBinary(name)));
    for (const { name } of this.#taken.filter(
      (one) => !xattrs.some((kept) => equalBytes(kept.name, one.name)),
    )) {
      await tree.files.removexattr(ctx, this.ino, name).catch(unless('ENODATA'));
    }
    this.#taken = xattrs;
    const wanted = { ...traits, ...attributes, xattrs, accessList: accessList?.value ?? traits.accessList };
    return await giveTraits(this.#unchecked, this.ino, wanted);
  }
}
