import { equalBytes } from '../../../../base/bytes.ts';
import { isDirectory, RENAME_EXCHANGE, S_IFDIR } from '../../../../base/posix.ts';
import { type AnsweredChangeSet, isCreated } from '../../../../core/namespace/change-set.ts';
import { coveringDirectory } from '../../../../core/namespace/delegations.ts';
import { delegatesTrees } from '../../../../core/namespace/level.ts';
import { entriesNamedBy, moveBy, nodeMadeBy } from '../../../../core/namespace/operations.ts';
import type { ChangeSet } from '../../../../core/namespace/types.ts';
import type { WantDelegation } from '../../../../gen/ringfs/v1/meta.ts';
import type { Attr, Op } from '../../../../gen/ringfs/v1/namespace.ts';
import type { DelegatedTree } from '../local-commit.ts';
import type { HolderPolicy } from '../policy/policy.ts';

const isExchange = ({ body }: Op): boolean =>
  body?.$case === 'rename' && body.value.flags === RENAME_EXCHANGE;

const isRename = ({ body }: Op): boolean => body?.$case === 'rename';

const shareName = (op: Op, other: Op): boolean =>
  entriesNamedBy(op).some((a) =>
    entriesNamedBy(other).some((b) => a.parent === b.parent && equalBytes(a.name, b.name)),
  );

export interface MovesHooks {
  /** The operations of all queued commits whose outcome is unknown. */
  undecided(): readonly Op[];
  /** Resolves when the leader has decided. A grant arrives before. Never rejects. */
  want(request: WantDelegation): Promise<void>;
}

/**
 * Keeps implicit delegations valid when inodes get names in other directories. Invariant: each path
 * to an implicitly delegated inode passes an explicit delegation of the same group.
 */
export class Moves {
  readonly #tree: DelegatedTree;
  readonly #policy: HolderPolicy;
  readonly #hooks: MovesHooks;

  constructor(tree: DelegatedTree, policy: HolderPolicy, hooks: MovesHooks) {
    this.#tree = tree;
    this.#policy = policy;
    this.#hooks = hooks;
  }

  /** At level 1, an implicit delegation does not follow a file to its new place. */
  get #mayJoin(): boolean {
    return delegatesTrees(this.#tree.level());
  }

  /**
   * Requests the delegations that an operation lacks for write-behind. Returns a promise if
   * the operation should wait for the answer, because it would otherwise end a delegation.
   */
  want(op: Op): Promise<void> | undefined {
    const { cache, delegations } = this.#tree;
    if (!this.#mayJoin || delegations.explicit.directories.size === 0) return undefined;
    const [place] = entriesNamedBy(op);
    if (place === undefined || nodeMadeBy(op) !== undefined) return undefined;
    if (delegations.delegationOf(place.parent) === undefined) return undefined;
    if (this.#mayMoveImplicit(op)) return this.#ask(moveBy(op)!.to.parent, true);
    const ino = op.body?.$case === 'link' ? op.body.value.ino : cache.entry(place.parent, place.name)?.ino;
    const file = ino === undefined ? undefined : cache.attr(ino);
    if (file !== undefined && !isDirectory(file)) void this.#ask(coveringDirectory(file), false);
    return undefined;
  }

  #ask(ino: number, changesEntries: boolean): Promise<void> | undefined {
    if (ino === 0 || this.#tree.delegations.delegationOf(ino) !== undefined) return undefined;
    if (!this.#policy.requests(ino, 'directory')) return undefined;
    return this.#hooks.want({ ino, changesEntries, inos: [] });
  }

  /**
   * Must be called before `ops` are applied, here or in the cluster. Returns the delegations that
   * must be returned first, because an implicitly delegated directory may leave them. Other clients
   * could then reach that directory, and everything below it, unnoticed by the leader.
   */
  prepare(ops: readonly Op[]): number[] {
    const { delegations } = this.#tree;
    const left: number[] = [];
    for (const op of ops) {
      if (!this.#mayMoveImplicit(op)) continue;
      const { from, to } = moveBy(op)!;
      const [source, target] = [delegations.rootsOf(from.parent), delegations.rootsOf(to.parent)];
      if (this.#mayJoin && source.length > 0 && target.length > 0) delegations.join(from.parent, to.parent);
      else if (source.length + target.length > 0) {
        this.#policy.moved(from.parent, to.parent, false);
        left.push(...source, ...target);
      }
    }
    return left;
  }

  /**
   * As `prepare`, at the moment at which `ops` are queued. A commit can overtake one that waits for
   * a recall. So of two renames with a name in common, each may move what the other has put there.
   * The cache hides the names of queued commits, so `prepare` assumes an implicit delegation.
   */
  queuing(ops: readonly Op[]): number[] {
    if (this.#tree.delegations.implicitCount === 0) return [];
    return ops.filter(isRename).flatMap((op) => {
      const rivals = this.#hooks.undecided().filter((other) => isRename(other) && shareName(op, other));
      return rivals.length === 0 ? [] : this.prepare([op, ...rivals]);
    });
  }

  /** Whether a rename may move an implicitly delegated directory below other delegations. */
  #mayMoveImplicit(op: Op): boolean {
    const move = moveBy(op);
    if (move === undefined) return false;
    const [parent, newParent] = [move.from.parent, move.to.parent];
    const { cache, delegations } = this.#tree;
    if (`${delegations.rootsOf(parent)}` === `${delegations.rootsOf(newParent)}`) return false;
    const ends = [cache.entry(parent, move.from.name), cache.entry(newParent, move.to.name)];
    if (ends[0] === undefined || (ends[1] === undefined && isExchange(op))) return true;
    const moved = ends.flatMap((entry) => (entry?.type === S_IFDIR ? [entry.ino] : []));
    // An explicit delegation moves with its directory. Only an implicit one depends on the path.
    return moved.length > 0 && [...moved, parent, newParent].some((ino) => delegations.isImplicit(ino));
  }

  /** Whether the operation makes a directory that will probably move away. */
  isStaged(op: Op): boolean {
    const made = nodeMadeBy(op);
    return made !== undefined && isDirectory(made) && this.#policy.isStaging(made.parent);
  }

  /** A change was acknowledged locally. It has read `before`. */
  acknowledged({ inodes, edits }: ChangeSet, before: readonly Attr[]): void {
    const { delegations } = this.#tree;
    for (const inode of inodes) {
      const { attr } = inode;
      if (!isDirectory(attr)) continue;
      if (isCreated(inode)) delegations.created(attr.ino, attr.parent);
      else if (inode.removed) delegations.removed(attr.ino);
      const source = before.find(({ ino }) => ino === attr.ino)?.parent ?? attr.parent;
      if (source !== attr.parent) this.#policy.moved(source, attr.parent, true);
    }
    for (const { parent, after } of edits.entries) {
      if (after === undefined || after.type === S_IFDIR) continue;
      const { attr } = inodes.find((inode) => inode.attr.ino === after.ino)!;
      // A file that the same change has made is known by its present place.
      const old = before.find(({ ino }) => ino === attr.ino) ?? attr;
      if (old.parent === parent) continue;
      if (this.#mayJoin && delegations.isHidden(old)) delegations.join(coveringDirectory(old), parent);
      else delegations.expose(attr);
    }
  }

  /** The cluster has applied a commit of this client. */
  applied(ops: readonly Op[], { inodes }: AnsweredChangeSet): void {
    for (const op of ops) {
      const move = moveBy(op);
      if (move === undefined && op.body?.$case !== 'link') continue;
      for (const { attr } of inodes) {
        if (!isDirectory(attr)) {
          if (move !== undefined || attr.parent === 0) this.#tree.delegations.expose(attr);
        } else if (move !== undefined && attr.parent === move.to.parent) {
          const [source, target] = [move.from.parent, move.to.parent];
          const mayJoin = this.#mayJoin && this.#tree.delegations.delegationOf(target) !== undefined;
          if (this.#policy.isStaging(source) && !mayJoin) this.#policy.moved(source, target, false);
        }
      }
    }
  }
}
