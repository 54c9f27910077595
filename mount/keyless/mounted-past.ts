import { FsError } from '../../src/base/errno.ts';
import type { Ino } from '../../src/base/ids.ts';
import { type Names, textOfNames } from '../../src/client/files/history/past.ts';
import { unknownPast } from '../../src/client/meta/past/snapshot-client.ts';
import { type Answer, type PathQuestion, PathQuestions } from '../../src/client/meta/past/version-client.ts';
import type { PastEntrance } from '../../src/gen/ringfs/v1/mount_questions.ts';
import type { Snapshot } from '../../src/gen/ringfs/v1/namespace.ts';
import type { CountLinks } from '../../src/gen/ringfs/v1/versions.ts';
import type { SnapshotFilter, SnapshotService } from '../../src/ports/snapshots.ts';
import type { VersionService } from '../../src/ports/versions.ts';
import { askInode, whenFree } from './ask.ts';
import { descend } from './descriptors.ts';
import type { KeylessMount } from './keyless-mount.ts';
import { MountedTree, needsKey } from './mounted-tree.ts';

/** A comparison reads two pasts at a time. */
const OPEN_TREES_MAX = 2;

/** The past of one path, as a mount shows it to this process. Every method throws FsError. */
export class MountedPast extends PathQuestions implements SnapshotService, VersionService {
  readonly #mount: KeylessMount;
  readonly #names: Names;
  /** The path of the directory whose `.snapshots` has a snapshot. */
  readonly #entrances = new WeakMap<Snapshot, Names>();
  /** The newest one is first. */
  readonly #trees: MountedTree[] = [];

  readonly pastOf = needsKey;
  readonly forVisitor = needsKey;
  readonly setMilestone = needsKey;
  readonly holding = needsKey;
  readonly noteBackup = needsKey;

  /** Its snapshots are those in which the user may look for `names`. */
  constructor(mount: KeylessMount, names: Names) {
    super();
    this.#mount = mount;
    this.#names = names;
  }

  async list({ name }: SnapshotFilter = {}, signal?: AbortSignal): Promise<Snapshot[]> {
    const all: Snapshot[] = [];
    for (let end = false; !end; ) {
      const value = { name, after: all.at(-1)?.name ?? '' };
      const { answer, depth } = await this.#mount.ask(this.#names, { $case: 'pasts', value }, signal);
      all.push(...answer.pasts.map((each) => this.#entered(each, depth)));
      end = answer.end;
    }
    return all;
  }

  #entered({ snapshot, depth }: PastEntrance, above: number): Snapshot {
    const names = this.#names.slice(0, above + depth);
    const shown = { ...snapshot!, path: textOfNames(names) };
    this.#entrances.set(shown, names);
    return shown;
  }

  async find(name: string, signal?: AbortSignal): Promise<Snapshot> {
    try {
      return (await this.list({ name }, signal))[0]!;
    } catch (error) {
      throw error instanceof FsError && error.reason === `there is no snapshot ${name}`
        ? unknownPast(name)
        : error;
    }
  }

  open(snapshot: Snapshot): MountedTree {
    const names = [this.#mount.about.snapshotDirectory, Buffer.from(snapshot.name)];
    const open = (): number => descend(this.#mount.openDirectory(this.#entrances.get(snapshot)!), names);
    const tree = new MountedTree({ open, ino: snapshot.root, above: [] }, true);
    this.#trees.unshift(tree);
    for (const old of this.#trees.splice(OPEN_TREES_MAX)) old.release();
    return tree;
  }

  release(): void {
    for (const tree of this.#trees) tree.release();
  }

  numberOf(ino: Ino): Ino {
    return ino;
  }

  protected async ask<Q extends PathQuestion>(
    names: Names,
    question: Q,
    signal?: AbortSignal,
  ): Promise<Answer<Q['$case']>> {
    return (await this.#mount.ask(names, question, signal)).answer as Answer<Q['$case']>;
  }

  /** The mount tells only of inodes that the user has reached. They are of the newest past. */
  async links({ inos, moment }: CountLinks, signal?: AbortSignal): Promise<readonly number[]> {
    const tree = this.#trees[0]!;
    const count = (ino: number): number =>
      tree.with(ino, (path) => askInode(path, { $case: 'links', value: { moment } })).counts[0] ?? 0;
    const counts: number[] = [];
    for (const ino of inos) counts.push(tree.has(ino) ? await whenFree(() => count(ino), signal) : 0);
    return counts;
  }

  /** The journal would tell of directories that are closed to the user. */
  async changed(): Promise<undefined> {
    return undefined;
  }

  /** So would the marks. */
  async unchanged(): Promise<undefined> {
    return undefined;
  }
}
