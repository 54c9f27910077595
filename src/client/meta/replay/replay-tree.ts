import { conflictName } from '../../../base/conflict-name.ts';
import { FsError, unless } from '../../../base/errno.ts';
import { ROOT_INO } from '../../../base/ids.ts';
import { dateOf } from '../../../base/instant.ts';
import { S_IFDIR, S_IFMT } from '../../../base/posix.ts';
import { newNode, nodeOfClient, refugesOf, unknownName } from '../../../core/namespace/conflict-nodes.ts';
import { wholeFileRequests } from '../../../core/namespace/locks/releases.ts';
import type { Attr, ClientRights, MakeNode, Owner, Time } from '../../../gen/ringfs/v1/namespace.ts';
import type { KeptBlocks } from '../../../ports/meta-service.ts';
import { REPLAY_PATH_DEPTH_MAX, REPLAY_TRIES_MAX } from '../../limits.ts';
import type { ClusterAccess, Outcome, ReplayCommit } from './cluster-access.ts';
import { OwnVersions } from './own-versions.ts';
import type { Place } from './steps.ts';

const decoder = new TextDecoder();
const encoder = new TextEncoder();
/** Stands for the root of an earlier epoch. */
const RECOVERED = encoder.encode('recovered');

/** Where the replay has put an inode that could not get the name that its program gave it. */
export interface Home {
  readonly wanted: Place;
  readonly place: Place;
  /** It is a conflict copy: the original has the content of another client. */
  readonly isCopy: boolean;
}

/** Repeats a step while other clients change its inodes. `attempt` returns true when it is done. */
export async function untilDone(attempt: (tries: number) => Promise<boolean>): Promise<void> {
  for (let tries = 0; tries < REPLAY_TRIES_MAX; tries++) if (await attempt(tries)) return;
  throw new FsError('EBUSY', 'other clients change the inode too often');
}

/** The tree as one replay sees it, and the places for what conflicts. */
export class ReplayTree {
  readonly cluster: ClusterAccess;
  readonly versions = new OwnVersions();
  readonly homes = new Map<number, Home>();
  /** Known names of inodes, for conflict copies and for the log. */
  readonly places: Map<number, Place>;
  /** The changes are from an earlier epoch. Their inode numbers and versions prove nothing. */
  readonly isOldEpoch: boolean;
  /** Inodes that this replay has made. */
  readonly #made = new Set<number>();
  /** Folders in place of removed directories, by owner and directory. */
  readonly #shelters = new Map<string, number>();
  /** Directories in which the key may make no name. They count as removed. */
  readonly #closed = new Set<number>();
  /** False once the cluster has refused a reserved number, because its session has ended. */
  #hasReservedInos: boolean;
  #root: number = ROOT_INO;
  #rights: ClientRights | undefined;

  constructor(cluster: ClusterAccess, places: ReadonlyMap<number, Place>, isOldEpoch: boolean) {
    this.cluster = cluster;
    this.places = new Map(places);
    this.isOldEpoch = isOldEpoch;
    this.#hasReservedInos = !isOldEpoch;
  }

  get root(): number {
    return this.#root;
  }

  async begin(): Promise<void> {
    const rights = (await this.cluster.ask('topology', {}))?.rights;
    this.#root = rights?.subtree?.ino ?? ROOT_INO;
    this.#rights = rights;
  }

  /** Undefined if the inode has no name any more. */
  async find(ino: number): Promise<Attr | undefined> {
    const attr = this.#isValid(ino) ? await this.cluster.attr(ino) : undefined;
    if (attr) this.versions.found(attr);
    return attr?.nlink === 0 ? undefined : attr;
  }

  /** Null: there is no such name. Undefined: the directory is gone. */
  async entry(place: Place): Promise<Attr | null | undefined> {
    const attr = this.#isValid(place.parent) ? await this.cluster.entry(place) : undefined;
    if (attr) this.versions.found(attr);
    return attr;
  }

  async isLockedByOthers(ino: number): Promise<boolean> {
    for (const wanted of wholeFileRequests(ino)) {
      const reply = await this.cluster.ask('getLock', { wanted }).catch(unless('EACCES'));
      if (reply?.held !== undefined && !reply.ownSession) return true;
    }
    return false;
  }

  /** Whether another client has locked, written or removed one of these files. */
  async hasSuccessor(lockedFiles: readonly Attr[]): Promise<boolean> {
    this.versions.read(lockedFiles);
    for (const { ino } of lockedFiles) {
      if (this.homes.has(ino) || (await this.isLockedByOthers(ino))) return true;
      const now = await this.find(ino);
      if (now === undefined || !this.versions.hasOwnContent(now)) return true;
    }
    return false;
  }

  #isValid(ino: number): boolean {
    return !this.isOldEpoch || this.#made.has(ino);
  }

  /** The name that stands for `wanted`, which led to `ino`. Undefined if there is none any more. */
  async locate(wanted: Place, ino: number): Promise<{ place: Place; attr: Attr } | undefined> {
    for (const place of [wanted, this.homes.get(ino)?.place]) {
      const attr = place && (await this.entry(place));
      if (place !== undefined && attr?.ino === ino) return { place, attr };
    }
    return undefined;
  }

  async commit(commit: ReplayCommit, blocks?: KeptBlocks): Promise<Outcome> {
    const outcome = await this.cluster.commit(commit, blocks);
    if (typeof outcome !== 'string') this.versions.committed(outcome);
    if (outcome === 'doubt') this.versions.doubted();
    return outcome;
  }

  /**
   * `wanted` itself if it is free. Otherwise a conflict name beside it, or a name in a shelter if
   * the directory is gone. `isBarred`: the name itself must not be used.
   */
  async freePlace(wanted: Place, owner: Owner, isBarred = false): Promise<Place> {
    let place = wanted;
    let found = this.#closed.has(place.parent) ? undefined : await this.entry(place);
    if (found === undefined) {
      place = { parent: await this.#shelter(wanted.parent, owner, 0), name: wanted.name };
      found = await this.entry(place);
    }
    if (found === null && !(isBarred && place === wanted)) return place;
    return await this.#conflictPlace(place);
  }

  async #conflictPlace({ parent, name }: Place): Promise<Place> {
    const { host } = this.cluster.port;
    const when = dateOf(this.cluster.port.now());
    for (let count = 1; ; count++) {
      const place = { parent, name: encoder.encode(conflictName(decoder.decode(name), host, when, count)) };
      if (!(await this.cluster.entry(place))) return place;
    }
  }

  /** Notes that `ino` got the name `place` instead of `wanted`. */
  settled(ino: number, wanted: Place, place: Place, isCopy = this.homes.get(ino)?.isCopy === true): void {
    this.places.set(ino, place);
    if (place === wanted && !isCopy) this.homes.delete(ino);
    else this.homes.set(ino, { wanted, place, isCopy });
  }

  /**
   * Makes an inode, which has the local number `ino` from then on. `node.ino` is tried as its
   * number in the cluster. Undefined: nothing was made.
   */
  async make(node: MakeNode, time: Time, ino?: number, isCopy = false): Promise<Attr | undefined> {
    const value = { ...nodeOfClient(node, this.#rights), ino: this.#hasReservedInos ? node.ino : undefined };
    let outcome: Outcome;
    try {
      outcome = await this.commit({ ops: [{ $case: 'makeNode', value }], time });
    } catch (error) {
      if (error instanceof FsError && error.code === 'EACCES' && !this.#closed.has(node.parent)) {
        this.#closed.add(node.parent);
        return undefined;
      }
      if (value.ino === undefined || !(error instanceof FsError) || error.code !== 'EINVAL') throw error;
      this.#hasReservedInos = false;
      return await this.make(node, time, ino, isCopy);
    }
    if (outcome === 'changed') return undefined;
    const made =
      outcome === 'doubt'
        ? await this.#madeInDoubt(value, time)
        : outcome.touched.find(({ previousVersion }) => previousVersion === 0)?.attr;
    if (made === undefined) return undefined;
    const attr = { ...made, ino: ino ?? made.ino };
    this.cluster.port.swap(attr.ino, made.ino);
    if (isCopy && !this.isOldEpoch) this.cluster.port.onDisplaced(attr.ino, made.ino);
    this.#made.add(attr.ino);
    this.places.set(attr.ino, node);
    // After a doubt, other clients may have changed the inode already.
    this.versions.set(outcome === 'doubt' ? { ...attr, version: 1, dataVersion: 1 } : attr);
    return attr;
  }

  /** The time of birth has the nanoseconds of the change, and never changes. */
  async #madeInDoubt(node: MakeNode, time: Time): Promise<Attr | undefined> {
    if (node.ino !== undefined) return await this.cluster.attr(node.ino);
    const attr = node.unnamed === undefined ? await this.cluster.entry(node) : undefined;
    const isOwn = attr?.btimeSec === time.sec && attr.btimeNsec === time.nsec;
    return isOwn && (attr.mode & S_IFMT) === (node.mode & S_IFMT) ? attr : undefined;
  }

  /**
   * The folder for what belongs into a directory that is gone. It has the path of that directory,
   * from the nearest directory that still exists, and begins with a conflict name. Only the owner
   * may enter it, because the directory or one above it may have been private.
   */
  async #shelter(directory: number, owner: Owner, depth: number): Promise<number> {
    const key = `${owner.uid}/${directory}`;
    const known = this.#shelters.get(key);
    if (known !== undefined && (await this.find(known)) !== undefined) return known;
    const isRoot = directory === this.#root;
    const { name, parent } = isRoot
      ? { name: RECOVERED, parent: directory }
      : this.#placeOf(directory, depth);
    await untilDone(async () => {
      const isTop = isRoot || (!this.#closed.has(parent) && (await this.find(parent)) !== undefined);
      const above = isTop ? parent : await this.#shelter(parent, owner, depth + 1);
      const wanted = { parent: isRoot ? await this.#refuge() : above, name };
      const place = isTop || (await this.entry(wanted)) ? await this.#conflictPlace(wanted) : wanted;
      const made = await this.make(newNode(place, S_IFDIR | 0o700, owner), this.cluster.port.now());
      if (made !== undefined) this.#shelters.set(key, made.ino);
      return made !== undefined;
    });
    return this.#shelters.get(key)!;
  }

  /** The directory for the shelter of the root. */
  async #refuge(): Promise<number> {
    if (this.#rights === undefined || !this.#closed.has(this.#root)) return this.#root;
    const all = await refugesOf(
      this.#rights,
      async (parent, name) => (await this.cluster.entry({ parent, name }))?.ino,
    );
    return all.find((ino) => !this.#closed.has(ino)) ?? this.#root;
  }

  #placeOf(ino: number, depth: number): Place {
    const known = depth < REPLAY_PATH_DEPTH_MAX ? this.places.get(ino) : undefined;
    return known ?? { parent: this.#root, name: unknownName(ino) };
  }

  /** The path from the root of the mount, as far as it is known. */
  pathOf({ parent, name }: Place, depth = 0): string {
    const above = parent === this.#root ? '' : this.pathOf(this.#placeOf(parent, depth), depth + 1);
    return `${above}/${decoder.decode(name)}`;
  }
}
