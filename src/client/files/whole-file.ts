import { EMPTY_BYTES, equalBytes } from '../../base/bytes.ts';
import { hasCode } from '../../base/errno.ts';
import type { Ino } from '../../base/ids.ts';
import { CHUNK_SIZE_BYTES } from '../../base/limits.ts';
import { isRegular, withoutSuidSgid } from '../../base/posix.ts';
import { knownLevel, LEVEL } from '../../core/namespace/level.ts';
import { isContentRecord } from '../../core/namespace/paths/content-record.ts';
import { ACL_ACCESS_NAME } from '../../core/namespace/posix-acl.ts';
import type { Attr } from '../../gen/ringfs/v1/namespace.ts';
import type { Entry, SetAttrRequest } from '../../ports/file-system.ts';
import type { Expectation, FileWrite, WholeContent, Xattr } from '../../ports/whole-files.ts';
import { WHOLE_FILE_XATTR_BYTES_MAX, WHOLE_FILE_XATTRS_MAX } from './limits.ts';
import { type Description, type NewContent, rightsOfNew } from './new-content.ts';
import { unchecked } from './person/as-person.ts';
import { traitsOf } from './traits.ts';
import type { Tree } from './tree.ts';

const isRefusal = hasCode('EACCES', 'EPERM');

/**
 * Complete content, which gets its name and its attributes in one commit. It follows the rules of
 * `Successor`. A method returns undefined if one commit cannot do its work. Nothing has changed
 * then, and a Successor must take over.
 */
export class WholeFile {
  /** The unnamed file that has the content. Undefined if that is in memory. */
  readonly ino: Ino | undefined;
  readonly #tree: Tree;
  readonly #content: WholeContent;
  readonly #options: NewContent;
  readonly #attributes: SetAttrRequest;
  readonly #xattrs: readonly Xattr[];

  constructor(tree: Tree, source: Uint8Array | Ino, options: NewContent, described: Description) {
    const bytes = typeof source === 'number' ? EMPTY_BYTES : source;
    this.ino = typeof source === 'number' ? source : undefined;
    this.#tree = tree;
    this.#content = { size: bytes.length, bytes };
    this.#options = options;
    this.#attributes = described.attributes ?? {};
    this.#xattrs = described.xattrs ?? [];
  }

  /** Takes a free name. Throws EAGAIN if it is taken. */
  async create(entry: Entry): Promise<Attr | undefined> {
    const isMade = this.ino !== undefined;
    if (!this.#fits([]) || (isMade && this.#setsList)) return undefined;
    const { caller, mode } = isMade
      ? { ...this.#ctx, mode: 0 }
      : await rightsOfNew(this.#options, entry.parent);
    const write = { entry, old: undefined, newMarks: { mode }, attributes: this.#attributes };
    return await this.#commit([{ ...entry, ino: 0 }], write, caller);
  }

  /** See `Successor.replace`. */
  async replace(entry: Entry, old: Attr, isChecked: boolean): Promise<Attr | undefined> {
    if (!isRegular(old) || this.#setsList || !this.#fits([])) return undefined;
    const expected = { ...entry, ino: old.ino as Ino, version: isChecked ? old.version : undefined };
    const { atime, ctime, ...attributes } = changesTo(old, this.#attributes);
    const write = { entry, old, newMarks: { mode: 0o600 }, attributes };
    if (old.nlink === 1) {
      try {
        const inherited = await traitsOf({ tree: unchecked(this.#tree), ctx: this.#ctx }, old);
        if (!this.#fits(inherited.xattrs)) return undefined;
        const timed = { ...attributes, ...(atime && { atime }), ...(ctime && { ctime }) };
        return await this.#commit(isChecked ? [expected] : [], { ...write, inherited, attributes: timed });
      } catch (thrown) {
        if (!isRefusal(thrown)) throw thrown;
      }
    }
    const canWriteOver =
      this.ino === undefined && this.#level >= LEVEL.wholeContent && old.size <= CHUNK_SIZE_BYTES;
    // The file must stay that short until the commit.
    return canWriteOver && isChecked ? await this.#commit([expected], write) : undefined;
  }

  get #ctx(): { readonly caller: NewContent['caller'] } {
    return { caller: this.#options.caller };
  }

  get #setsList(): boolean {
    return this.#xattrs.some(({ name }) => equalBytes(name, ACL_ACCESS_NAME));
  }

  get #level(): number {
    return knownLevel(this.#tree.meta.stamp);
  }

  #fits(inherited: readonly Xattr[]): boolean {
    const xattrs = [...inherited, ...this.#xattrs];
    const bytes = xattrs.reduce((sum, { name, value }) => sum + name.length + value.length, 0);
    return (
      this.#attributes.size === undefined &&
      xattrs.length <= WHOLE_FILE_XATTRS_MAX &&
      bytes <= WHOLE_FILE_XATTR_BYTES_MAX &&
      (this.#level >= LEVEL.boundRecords || !xattrs.some(({ name }) => isContentRecord(name)))
    );
  }

  async #commit(
    expected: readonly Expectation[],
    write: Pick<FileWrite, 'entry' | 'old' | 'newMarks' | 'attributes' | 'inherited'>,
    caller = this.#options.caller,
  ): Promise<Attr | undefined> {
    const { files } = this.#tree;
    const content = this.#content;
    const change = { type: 'write', content, unnamed: this.ino, xattrs: this.#xattrs, ...write } as const;
    const [attr] = await files.transact({ caller }, expected, [change]);
    files.load?.written(caller, write.entry.parent, content.size);
    return attr;
  }
}

/** `wanted` without the rights that `old` has already, because only its owner could set those. */
function changesTo(old: Attr, { uid, gid, mode, ...times }: SetAttrRequest): SetAttrRequest {
  return {
    ...times,
    ...(uid !== undefined && uid !== old.uid && { uid }),
    ...(gid !== undefined && gid !== old.gid && { gid }),
    ...(mode !== undefined && (mode & 0o7777) !== (withoutSuidSgid(old.mode) & 0o7777) && { mode }),
  };
}
