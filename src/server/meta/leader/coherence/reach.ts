import { coveringDirectory } from '../../../../core/namespace/delegations.ts';
import { findAttrs, lookup } from '../../../../core/namespace/read.ts';
import type { Attr } from '../../../../gen/ringfs/v1/namespace.ts';
import type { Replica } from '../../replica/replica.ts';
import type { DelegationTable } from './delegation-table.ts';
import type { Downgrades, Obstacle } from './downgrades.ts';
import type { ImplicitDelegations } from './implicit-delegations.ts';

interface Components {
  readonly replica: Pick<Replica, 'state'>;
  readonly delegations: DelegationTable;
  readonly implicit: ImplicitDelegations;
  readonly downgrades: Downgrades;
}

/**
 * The delegations of other sessions that one request meets. That includes the roots of implicit
 * delegations. What was learned about those stays true, or becomes too cautious.
 */
export class Reach {
  readonly #c: Components;
  readonly #session: number;
  /** For each known directory: itself, and the directories whose delegations may include it. */
  readonly #roots = new Map<number, readonly number[]>([[0, []]]);

  constructor(components: Components, session: number) {
    this.#c = components;
    this.#session = session;
  }

  /**
   * Finds the roots over these inodes. It reads nothing for a directory that follows its parent.
   * Resolves with true if it had to ask which delegations exist now.
   */
  async learn(attrs: Iterable<Attr>): Promise<boolean> {
    let hasAsked = false;
    for (const attr of attrs) {
      const directory = coveringDirectory(attr);
      if (this.#roots.has(directory)) continue;
      const above = directory === attr.ino && attr.parent !== 0 ? this.#roots.get(attr.parent) : undefined;
      hasAsked ||= above === undefined;
      const roots = above ?? (await this.#c.implicit.rootsOver(this.#session, directory));
      this.#roots.set(directory, [directory, ...roots]);
    }
    return hasAsked;
  }

  /** The inodes whose delegations may include these. `learn` must have been given them. */
  *rootsOf(attrs: Iterable<Attr>): Iterable<number> {
    for (const attr of attrs) {
      yield attr.ino;
      yield* this.#roots.get(coveringDirectory(attr))!;
    }
  }

  /** The delegations of other sessions that may include it. `learn` must have been given it. */
  foreignRootsOf(attr: Attr): number[] {
    return this.#c.delegations.heldByOthers(this.#session, [...this.rootsOf([attr])]);
  }

  /**
   * Returns what keeps these inodes from being leased in this turn of the event loop. All else is
   * Shared from now on. `learn` must have been given them. Their rows were read after `flushes`.
   */
  share(attrs: Iterable<Attr>, flushes: number): Obstacle[] {
    return this.obstacles(attrs, (obstacle) => this.#c.downgrades.share(obstacle, flushes));
  }

  /** Whether `share` would find no obstacle for rows that are read now. It changes no state. */
  canShare(attr: Attr): boolean {
    return this.obstacles([attr], (obstacle) => this.#c.downgrades.canShare(obstacle)).length === 0;
  }

  /** The delegations of other sessions over these inodes, except where `isShared` holds. */
  obstacles(attrs: Iterable<Attr>, isShared?: (obstacle: Obstacle) => boolean): Obstacle[] {
    const obstacles: Obstacle[] = [];
    const check = (root: number, directory: number): void => {
      const holder = this.#c.delegations.holderOf(root) ?? this.#session;
      if (holder === this.#session) return;
      const obstacle = { holder, root, directory };
      if (isShared?.(obstacle) !== true) obstacles.push(obstacle);
    };
    let last = 0;
    for (const attr of attrs) {
      const directory = coveringDirectory(attr);
      const rival = this.rivalFor(attr);
      if (rival !== undefined) {
        obstacles.push({ holder: rival, root: attr.ino, directory: attr.ino, needsRecall: true });
      } else if (directory !== attr.ino) check(attr.ino, attr.ino);
      if (directory !== last) for (const root of this.#roots.get(directory)!) check(root, directory);
      last = directory;
    }
    return obstacles;
  }

  /**
   * The other session that holds a file in a directory of this one. Such a file is not shared,
   * because a client changes all cached files of its directories.
   */
  rivalFor(attr: Attr): number | undefined {
    const { delegations } = this.#c;
    const holder = delegations.holderOf(attr.ino);
    const isRival =
      holder !== this.#session && delegations.holderOf(coveringDirectory(attr)) === this.#session;
    return isRival ? holder : undefined;
  }

  /**
   * Recalls the roots of implicit delegations of `inos`. The state machine cannot refuse a
   * commit for them, and a client may know such an inode from a downgrade or from a file handle.
   */
  async recallImplicit(inos: readonly number[]): Promise<void> {
    const { replica, delegations, implicit } = this.#c;
    await delegations.recall(await this.creatorsOf(inos));
    const roots: number[] = [];
    for (const directory of new Set((await findAttrs(replica.state, inos)).map(coveringDirectory))) {
      roots.push(...(await implicit.rootsOver(this.#session, directory)));
    }
    await delegations.recall(delegations.heldByOthers(this.#session, roots));
  }

  /**
   * Recalls the delegations of these entries' directories and inodes together. The state machine
   * would refuse a commit for one after the other. Undefined: no other session holds a directory.
   */
  recallEntries(entries: readonly { parent: number; name: Uint8Array }[]): Promise<void> | undefined {
    const { replica, delegations } = this.#c;
    const foreign = entries.filter(
      ({ parent }) => delegations.heldByOthers(this.#session, [parent]).length > 0,
    );
    if (foreign.length === 0) return undefined;
    const found = foreign.map(async ({ parent, name }) => {
      const answer = await lookup(replica.state, parent, name).catch(() => undefined);
      return [parent, answer?.attr?.ino ?? parent];
    });
    return Promise.all(found).then((inos) =>
      delegations.recall(delegations.heldByOthers(this.#session, [...new Set(inos.flat())])),
    );
  }

  /**
   * The holder of a delegation can create inodes that the cluster does not have yet. Returns the
   * delegations under which an inode of `inos` may be one of them. It first waits until the
   * delegations of former leaders are loaded.
   */
  async creatorsOf(inos: readonly number[]): Promise<number[]> {
    const { replica, delegations, implicit } = this.#c;
    await delegations.ready();
    const suspects = inos.filter((ino) => implicit.possibleCreator(this.#session, ino) !== undefined);
    if (suspects.length === 0) return [];
    const known = new Set((await findAttrs(replica.state, suspects)).map(({ ino }) => ino));
    return suspects.flatMap((ino) => (known.has(ino) ? [] : implicit.rootsOfCreator(this.#session, ino)));
  }
}
