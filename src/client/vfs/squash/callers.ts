import type { Ino } from '../../../base/ids.ts';
import type { Identity } from '../../../core/access/person.ts';
import type { Rights } from '../../../core/access/rights.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { Caller, FileSystem, OpContext } from '../../../ports/file-system.ts';
import { isPast } from '../past/past-numbers.ts';
import { type KnownFiles, rightsIn } from './file-rights.ts';
import { type CallerGroups, isGuest, type Squash, squashed } from './identity.ts';
import { reaches, surelyReaches, surelySearches } from './reach.ts';

/** A caller whom the mapping concerns, for one request. */
export class SquashedCaller {
  readonly user: Identity;
  /** The caller for the file system below. */
  readonly mapped: Caller;
  /** A guest would get the person's view of the past, so it gets no past and no answers. */
  readonly isGuest: boolean;
  /** The kernel lets the caller pass directories that `user` may not search. See reach.ts. */
  readonly mayHavePassed: boolean;
  readonly #files: FileSystem;
  readonly #known: KnownFiles;

  private constructor(files: FileSystem, known: KnownFiles, squash: Squash, caller: Caller, user: Identity) {
    const { uid, gid } = user;
    this.#files = files;
    this.#known = known;
    this.user = user;
    this.mapped = uid === caller.uid && gid === caller.gid ? caller : { ...caller, uid, gid };
    this.isGuest = isGuest(squash, caller);
    // A person's mount gives names only of directories that she may search, so other users of it
    // pass no closed one. With `all`, the kernel keeps no names.
    this.mayHavePassed =
      uid !== 0 && (squash.users === 'root' || (squash.users === 'person' && caller.uid === 0));
  }

  /** Undefined if the mapping leaves the caller as it is. */
  static of(
    files: FileSystem,
    components: CallerGroups & { readonly known: KnownFiles },
    squash: Squash | undefined,
    caller: Caller,
  ): SquashedCaller | undefined {
    const user = squash && squashed(squash, caller, components);
    return squash && user && new SquashedCaller(files, components.known, squash, caller, user);
  }

  context(ctx: OpContext): OpContext {
    return ctx.caller === this.mapped ? ctx : { caller: this.mapped, signal: ctx.signal, call: ctx.call };
  }

  /** `ctx` is the result of `context`. `isOpen`: the request has a handle, and needs no path. */
  rights(ctx: OpContext, isOpen = false): Rights {
    const walks = this.mayHavePassed && !isOpen;
    const check = (attr: Attr, rights: Rights): boolean | Promise<boolean> => {
      // Each name of the past needs a LOOKUP.
      if (isPast(attr.ino as Ino)) return !this.isGuest;
      if (!walks || surelyReaches(this.user, attr, this.#known)) return true;
      return reaches(
        attr,
        rights,
        async (ino) => this.#known.cachedAttr(ino) ?? (await this.#files.getattr(ctx, ino)),
      );
    };
    return rightsIn(this.#files, ctx, this.user, this.#known, check);
  }

  /** Whether the caller may search the directory. False also if the cache does not tell. */
  surelySearches(ino: Ino): boolean {
    const directory = this.#known.cachedAttr(ino);
    return directory !== undefined && surelySearches(this.user, directory) && this.surelyReaches(directory);
  }

  surelyReaches(attr: Attr): boolean {
    return !this.mayHavePassed || surelyReaches(this.user, attr, this.#known);
  }
}
