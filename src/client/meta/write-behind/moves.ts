import { equalBytes } from '../../../base/bytes.ts';
import { LruMap } from '../../../base/lru-map.ts';
import { isDirectory, RENAME_EXCHANGE, S_IFDIR } from '../../../base/posix.ts';
import { type AnsweredChangeSet, isCreated } from '../../../core/namespace/change-set.ts';
import { coveringDirectory } from '../../../core/namespace/delegations.ts';
import { LEVEL } from '../../../core/namespace/level.ts';
import { entriesNamedBy, moveBy, nodeMadeBy } from '../../../core/namespace/operations.ts';
import type { ChangeSet } from '../../../core/namespace/types.ts';
import type { WantDelegation } from '../../../gen/ringfs/v1/meta.ts';
import type { Attr, Op } from '../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../ports/clock.ts';
import { STAGING_DIRECTORIES_MAX, STAGING_MS } from '../../limits.ts';
import type { DelegatedTree } from './local-commit.ts';

/** Directories for whose delegation a client remembers to have asked. */
const WANTED_DIRECTORIES_MAX = 64;
/** It does not ask for the same directory again within this time. */
const WANTED_MS = 1_000;

const isExchange = ({ body }: Op): boolean =>
  body?.$case === 'rename' && body.value.flags === RENAME_EXCHANGE;

const isRename = ({ body }: Op): boolean => body?.$case === 'rename';

const shareName = (op: Op, other: Op): boolean =>
  entriesNamedBy(op).some((a) =>
    entriesNamedBy(other).some((b) => a.parent === b.parent && equalBytes(a.name, b.name)),
  );

interface Staging {
  readonly untilMs: number;
  /** Of the last move that the cluster had to decide. */
  readonly target: number;
}

export interface MovesHooks {
  /** The operations of all queued commits whose outcome is unknown. */
  undecided(): readonly Op[];
  /** Resolves when the leader has decided. A grant arrives before. Never rejects. */
  want(request: WantDelegation): Promise<void>;
}

/**
 * Keeps covers true when inodes get names in other directories. Invariant: each path to a covered
 * inode passes a delegation whose end also ends the cover.
 */
export class Moves {
  readonly #tree: DelegatedTree;
  readonly #timers: Timers;
  readonly #hooks: MovesHooks;
  /**
   * Staging directories. The delegation of each has ended because a directory moved out of it.
   * Installers do this for each package. A commit for each mkdir(2) is then faster than a new
   * delegation each time.
   */
  readonly #staging = new LruMap<number, Staging>(STAGING_DIRECTORIES_MAX);
  /** Directories that this client has asked for, and the time at which it may ask again. */
  readonly #wanted = new LruMap<number, number>(WANTED_DIRECTORIES_MAX);

  constructor(components: { readonly tree: DelegatedTree; readonly timers: Timers }, hooks: MovesHooks) {
    this.#tree = components.tree;
    this.#timers = components.timers;
    this.#hooks = hooks;
  }

  /** A leader of an earlier release would not follow a cover to its new place. */
  get #mayJoin(): boolean {
    return this.#tree.level() >= LEVEL.epochs;
  }

  /**
   * Asks for the directories that keep an operation from being answered here. Returns a promise if
   * the operation should wait for the answer, because it would otherwise end a delegation.
   */
  want(op: Op): Promise<void> | undefined {
    const { cache, delegations } = this.#tree;
    if (!this.#mayJoin || delegations.size === 0) return undefined;
    const [place] = entriesNamedBy(op);
    if (place === undefined || nodeMadeBy(op) !== undefined) return undefined;
    if (delegations.delegationOf(place.parent) === undefined) return undefined;
    if (this.#mayMoveCover(op)) return this.#ask(moveBy(op)!.to.parent, true);
    const ino = op.body?.$case === 'link' ? op.body.value.ino : cache.entry(place.parent, place.name)?.ino;
    const file = ino === undefined ? undefined : cache.attr(ino);
    if (file !== undefined && !isDirectory(file)) void this.#ask(coveringDirectory(file), false);
    return undefined;
  }

  #ask(ino: number, changesEntries: boolean): Promise<void> | undefined {
    if (ino === 0 || this.#tree.delegations.delegationOf(ino) !== undefined) return undefined;
    const now = this.#timers.nowMs();
    if (now < (this.#wanted.peek(ino) ?? 0)) return undefined;
    this.#wanted.set(ino, now + WANTED_MS);
    return this.#hooks.want({ ino, changesEntries, inos: [] });
  }

  /**
   * Must be called before `ops` are applied, here or in the cluster. Returns the delegations that
   * must be given back first, because a directory may leave them with its cover. Other clients
   * could then reach the directory, and everything below it, without a recall.
   */
  prepare(ops: readonly Op[]): number[] {
    const { delegations } = this.#tree;
    const left: number[] = [];
    for (const op of ops) {
      if (!this.#mayMoveCover(op)) continue;
      const { from, to } = moveBy(op)!;
      const [source, target] = [delegations.rootsOf(from.parent), delegations.rootsOf(to.parent)];
      if (this.#mayJoin && source.length > 0 && target.length > 0) delegations.join(from.parent, to.parent);
      else if (source.length + target.length > 0) {
        this.#stage(from.parent, to.parent);
        left.push(...source, ...target);
      }
    }
    return left;
  }

  /**
   * As `prepare`, at the moment at which `ops` are queued. A commit can overtake one that waits for
   * a recall. So of two renames with a name in common, each may move what the other has put there.
   * The cache hides the names of queued commits, and `prepare` then assumes a covered directory.
   */
  queuing(ops: readonly Op[]): number[] {
    if (this.#tree.delegations.coverCount === 0) return [];
    return ops.filter(isRename).flatMap((op) => {
      const rivals = this.#hooks.undecided().filter((other) => isRename(other) && shareName(op, other));
      return rivals.length === 0 ? [] : this.prepare([op, ...rivals]);
    });
  }

  /** Whether a rename may move a covered directory to a place below other delegations. */
  #mayMoveCover(op: Op): boolean {
    const move = moveBy(op);
    if (move === undefined) return false;
    const [parent, newParent] = [move.from.parent, move.to.parent];
    const { cache, delegations } = this.#tree;
    if (`${delegations.rootsOf(parent)}` === `${delegations.rootsOf(newParent)}`) return false;
    const ends = [cache.entry(parent, move.from.name), cache.entry(newParent, move.to.name)];
    if (ends[0] === undefined || (ends[1] === undefined && isExchange(op))) return true;
    const moved = ends.flatMap((entry) => (entry?.type === S_IFDIR ? [entry.ino] : []));
    // A delegation moves with its directory. Only a cover depends on the path.
    return moved.length > 0 && [...moved, parent, newParent].some((ino) => delegations.hasCover(ino));
  }

  /** Whether the operation makes a directory that will probably move away. It gets no cover. */
  isStaged(op: Op): boolean {
    const made = nodeMadeBy(op);
    return made !== undefined && isDirectory(made) && this.#isStaging(made.parent);
  }

  /** A change was answered here. It has read `before`. */
  answered({ inodes, edits }: ChangeSet, before: readonly Attr[]): void {
    const { delegations } = this.#tree;
    for (const inode of inodes) {
      const { attr } = inode;
      if (!isDirectory(attr)) continue;
      if (isCreated(inode)) delegations.created(attr.ino, attr.parent);
      else if (inode.removed) delegations.removed(attr.ino);
      else if (this.#staging.size > 0) this.#unstage(attr, before);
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
          if (this.#isStaging(move.from.parent) && !this.#mayJoinWith(move.to.parent)) {
            this.#stage(move.from.parent, move.to.parent);
          }
        }
      }
    }
  }

  #mayJoinWith(directory: number): boolean {
    return this.#mayJoin && this.#tree.delegations.delegationOf(directory) !== undefined;
  }

  #stage(directory: number, target: number): void {
    this.#staging.set(directory, { untilMs: this.#timers.nowMs() + STAGING_MS, target });
  }

  /** The same move was answered here, for example because a turn has brought both of its ends. */
  #unstage({ ino, parent }: Attr, before: readonly Attr[]): void {
    const source = before.find((old) => old.ino === ino)?.parent ?? parent;
    if (this.#staging.peek(source)?.target === parent) this.#staging.delete(source);
  }

  #isStaging(directory: number): boolean {
    return this.#timers.nowMs() < (this.#staging.peek(directory)?.untilMs ?? 0);
  }
}
