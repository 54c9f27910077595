import { forEachLimited, retrying } from '../../../base/async.ts';
import { equalBytes } from '../../../base/bytes.ts';
import { asFsError, hasCode } from '../../../base/errno.ts';
import type { Ino } from '../../../base/ids.ts';
import { S_IFDIR } from '../../../base/posix.ts';
import type { Attr, Op, Owner } from '../../../gen/ringfs/v1/namespace.ts';
import type { MetaService } from '../../../ports/meta-service.ts';
import type { KeptDirectories } from '../../../ports/path-settings.ts';
import * as op from '../../vfs/op.ts';
import { move, withTimes } from '../builder.ts';
import { pairedEntries } from '../entries.ts';
import type { NewInode } from '../op-queue.ts';
import type { StagingName } from '../staging.ts';
import { makePrivateDirectory } from '../staging.ts';

/** Each name takes a commit, because a commit has room for few moves between directories. */
const COMMITS_AT_ONCE = 16;
/** Programs may make and remove a name while it is exchanged. */
const TRIES_MAX = 8;

export interface RefillComponents {
  readonly present: MetaService;
  /** The directories that stay in their places. */
  readonly kept: KeptDirectories;
  /** Gets each tree of the copy that is moved as a whole. */
  readonly onTree: ((top: NewInode) => void) | undefined;
  /** Gets the directory for the old entries, before the first entry moves. */
  readonly beforeMoves: (aside: number) => Promise<void> | undefined;
  /** Of the caller. */
  readonly owner: Omit<StagingName, 'name'>;
  /** The owner of all new inodes, for a client whose key has one. */
  readonly squash: Owner | undefined;
}

/** A directory that stays, the copy with its new entries, and the place of its old ones. */
interface Sides {
  readonly kept: Attr;
  readonly copy: Attr;
  readonly aside: number;
}

/**
 * Replaces a tree name by name, so that some of its directories keep their inodes. It deletes
 * nothing: at all times, each old entry is in its place or aside.
 */
export class Refill {
  readonly #c: RefillComponents;
  readonly #directories: Sides[] = [];
  readonly #names: { readonly sides: Sides; readonly name: Uint8Array; readonly hasNew: boolean }[] = [];
  /** New entries that fit into a quota only when all old ones have left it. */
  readonly #postponed: { readonly sides: Sides; readonly name: Uint8Array }[] = [];

  constructor(components: RefillComponents) {
    this.#c = components;
  }

  /**
   * The old entries go to a new directory `name` in `parent`. Only directories remain of `copy`.
   */
  async run(kept: Attr, copy: Attr, parent: number, name: Uint8Array): Promise<void> {
    // All names are listed first, because a later page would show the new entries.
    await this.#list(kept, copy, parent, name);
    await this.#c.beforeMoves(this.#directories[0]!.aside);
    await forEachLimited(this.#names, COMMITS_AT_ONCE, ({ sides, name, hasNew }) =>
      this.#exchangeOrPostpone(sides, name, hasNew),
    );
    for (const each of this.#postponed) await this.#exchange(each.sides, each.name, true);
    for (const sides of this.#directories) {
      await this.#copyAttributes(sides.kept, sides.aside);
      await this.#copyAttributes(sides.copy, sides.kept.ino);
    }
  }

  async #list(kept: Attr, copy: Attr, parent: number, asideName: Uint8Array): Promise<void> {
    const { present: tree, owner } = this.#c;
    const sides = { kept, copy, aside: await this.#commit(makePrivateDirectory(parent, asideName, owner)) };
    this.#directories.push(sides);
    for await (const [old, next] of pairedEntries({ tree, ino: kept.ino }, { tree, ino: copy.ino })) {
      if (old?.type === S_IFDIR && this.#c.kept.has(old.ino) && next?.type === S_IFDIR) {
        await this.#list(old.attr!, next.attr!, sides.aside, old.name);
        continue;
      }
      this.#names.push({ sides, name: (old ?? next)!.name, hasNew: next !== undefined });
      if (next?.type === S_IFDIR) this.#c.onTree?.({ ino: next.ino });
    }
  }

  async #exchangeOrPostpone(sides: Sides, name: Uint8Array, hasNew: boolean): Promise<void> {
    try {
      await this.#exchange(sides, name, hasNew);
    } catch (error) {
      if (!hasNew || asFsError(error).code !== 'EDQUOT') throw error;
      await this.#exchange(sides, name, false);
      this.#postponed.push({ sides, name });
    }
  }

  #exchange({ kept, copy, aside }: Sides, name: Uint8Array, hasNew: boolean): Promise<void> {
    return retrying(TRIES_MAX, hasCode('ENOENT', 'EEXIST'), async () => {
      const hasOld = (await this.#c.present.lookup(kept.ino as Ino, name)) !== undefined;
      const ops = [
        ...(hasOld ? [move(kept.ino, name, aside)] : []),
        ...(hasNew ? [move(copy.ino, name, kept.ino)] : []),
      ];
      if (ops.length > 0) await this.#commit(...ops);
    });
  }

  /** An access list that stays the same is not written, because that would close the past. */
  async #copyAttributes(from: Attr, ino: number): Promise<void> {
    const { present, squash } = this.#c;
    const [wanted, found] = [await present.listxattr(from.ino as Ino), await present.listxattr(ino as Ino)];
    for (const name of found) {
      if (!wanted.some((each) => equalBytes(each, name))) await this.#commit(op.removeXattr(ino, name));
    }
    for (const name of wanted) {
      const value = await present.getxattr(from.ino as Ino, name);
      const exists = found.some((each) => equalBytes(each, name));
      if (exists && equalBytes(value, await present.getxattr(ino as Ino, name))) continue;
      await this.#commit(op.setXattr({ ino, name, value, flags: 0, clearSgid: false }));
    }
    const { uid, gid } = squash ?? from;
    await this.#commit(
      op.setAttr({ ino, uid, gid, clearSuidSgid: false }),
      withTimes(ino, from, from.mode & 0o7777),
    );
  }

  /** Returns the inode of the first operation. */
  async #commit(...ops: Op[]): Promise<number> {
    const { uid, login } = this.#c.owner;
    return (await this.#c.present.commit(ops, { uid, login })).results[0]!.ino;
  }
}
