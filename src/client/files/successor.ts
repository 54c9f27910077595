import { unless } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import { textOf } from './file-info.ts';
import { giveTraits, type Traits, traitsOf } from './traits.ts';
import type { Work } from './tree.ts';

type Rights = Pick<Traits, 'uid' | 'gid' | 'mode'>;

/**
 * An unnamed file that is about to replace another one, and keeps up with the traits of that one.
 * An owner or a mode that its writer sets is kept.
 */
export class Successor {
  readonly #work: Work;
  readonly ino: Ino;
  /** The version of the file whose traits it has. */
  #followed: Pick<Attr, 'ino' | 'version'> | undefined;
  /** The file's attributes as far as its writer has not set them. */
  #inherited: Rights;
  #chosen: Partial<Rights> = {};
  #xattrs: Traits['xattrs'] = [];

  constructor(work: Work, made: Attr) {
    this.#work = work;
    this.ino = made.ino as Ino;
    this.#inherited = rightsOf(made);
  }

  /** Takes the traits of `old`. False: another client has changed or removed it meanwhile. */
  async follow(old: Attr): Promise<boolean> {
    if (this.#followed?.ino === old.ino && this.#followed.version === old.version) return true;
    const { tree, ctx } = this.#work;
    const traits = await traitsOf(this.#work, old).catch(unless('ESTALE', 'ENODATA'));
    if (traits === undefined) return false;
    const own = rightsOf(await tree.meta.getattr(this.ino, ctx.signal));
    for (const field of ['uid', 'gid', 'mode'] as const) {
      if (own[field] !== this.#inherited[field]) this.#chosen = { ...this.#chosen, [field]: own[field] };
    }
    const kept = new Set(traits.xattrs.map(({ name }) => textOf(name)));
    for (const { name } of this.#xattrs.filter((xattr) => !kept.has(textOf(xattr.name)))) {
      await tree.files.removexattr(ctx, this.ino, name).catch(unless('ENODATA'));
    }
    await giveTraits(this.#work, this.ino, { ...traits, ...this.#chosen });
    this.#inherited = rightsOf(await tree.meta.getattr(this.ino, ctx.signal));
    this.#xattrs = traits.xattrs;
    this.#followed = old;
    return true;
  }
}

const rightsOf = ({ uid, gid, mode }: Attr): Rights => ({ uid, gid, mode: mode & 0o7777 });
