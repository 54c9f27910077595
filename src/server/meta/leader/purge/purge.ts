import { FsError } from '../../../../base/errno.ts';
import { NEVER } from '../../../../core/namespace/history/horizons.ts';
import { copyKey, diedOfCopyKey } from '../../../../core/namespace/history/keys.ts';
import { covers, type Lifetime, lifetimeOf } from '../../../../core/namespace/history/lifetime.ts';
import { readRow } from '../../../../core/namespace/history/read.ts';
import { inodeKey, TABLE } from '../../../../core/namespace/keys.ts';
import { lastVersionOf } from '../../../../core/namespace/paths/places.ts';
import { formerFiles } from '../../../../core/namespace/purge/former-files.ts';
import { OtherPaths } from '../../../../core/namespace/purge/other-paths.ts';
import { rowsOfInode } from '../../../../core/namespace/purge/scans.ts';
import { hasOverwrittenBytes, PurgedContent, sharersOf } from '../../../../core/namespace/purge/sharers.ts';
import { ATTR } from '../../../../core/namespace/rows.ts';
import { END } from '../../../../core/namespace/versions/path-spans.ts';
import type { PurgePath, PurgePlan, PurgeResult } from '../../../../gen/ringfs/v1/meta.ts';
import type { ForgottenRow, Snapshot } from '../../../../gen/ringfs/v1/namespace.ts';
import { SWEEP_PAGE_ROWS } from '../../limits.ts';
import { InodePaths } from '../../replica/inode-paths.ts';
import { proposeOrFail } from '../../replica/propose.ts';
import type { SweeperComponents } from '../snapshots/sweeper.ts';
import { PLAN_NAMES_MAX, SHARERS_MAX } from './limits.ts';
import { LongCalls } from './long-calls.ts';
import { type ReapWait, untilReaped } from './orphans.ts';

export interface PurgeComponents extends Omit<SweeperComponents, 'ticker'>, ReapWait {
  /**
   * Throws FsError if the cluster level is too low. Has all mounts send their changes, and returns
   * the names of those that have not.
   */
  readonly prepareChange: () => Promise<string[]>;
}

/** The version comes first. A reader looks for it last, so it never takes a part for the whole. */
export const TABLES_OF_FILE: readonly number[] = [
  TABLE.pastInode,
  TABLE.pastChunk,
  TABLE.pastXattr,
  TABLE.hold,
];

/**
 * Forgets the past of the files that had a path. The entries of directories stay, so a purge that
 * has ended early finds the same files again. See docs/internals/past.md.
 *
 * The methods give undefined while their work goes on. They throw what `formerFiles` and
 * Replica.propose throw.
 */
export class Purge {
  readonly #c: PurgeComponents;
  readonly #plans: LongCalls<PurgePlan>;
  readonly #runs: LongCalls<PurgeResult>;

  constructor(components: PurgeComponents) {
    this.#c = components;
    this.#plans = new LongCalls(components.timers);
    this.#runs = new LongCalls(components.timers);
  }

  /** Changes nothing. Throws FsError EBUSY if the file was neither deleted nor replaced. */
  plan({ path, request, lenient = false }: PurgePath): Promise<PurgePlan | undefined> {
    return this.#plans.ask(request, () => this.#plan(path, lenient));
  }

  /** `onBegin` is called before the first change. */
  run({ path, request, planned = NEVER }: PurgePath, onBegin: () => void): Promise<PurgeResult | undefined> {
    return this.#runs.ask(request, () => this.#run(path, planned, onBegin));
  }

  async #plan(path: string, lenient: boolean): Promise<PurgePlan> {
    const { state } = this.#c.replica;
    await this.#c.prepareChange();
    const index = this.#c.replica.appliedIndex();
    const { files, present } = await this.#find(path);
    const { snapshots } = await this.#c.catalog.read();
    const plan = { files: 0, versions: 0, bytes: 0, overwritten: false };
    const [gapped, content] = [new Set<Snapshot>(), new PurgedContent({ withInline: !lenient })];
    const others = new OtherPaths(state, path, snapshots);
    const living: string[] = [];
    for (const ino of files) {
      const live = await readRow(state, inodeKey(ino), ATTR);
      const before = plan.versions;
      const upTo = await this.#presentSince(ino);
      for await (const [key, value] of rowsOfInode(state, TABLE.pastInode, ino)) {
        if (diedOfCopyKey(key) > upTo) break;
        plan.versions++;
        plan.bytes += ATTR.decode(value).size;
        await others.add(ATTR.decode(value), lifetimeOf(key, value));
        await this.#addSnapshotsWith(lifetimeOf(key, value), snapshots, gapped);
      }
      plan.files += Number(plan.versions > before);
      for (const table of live?.nlink === 0 ? [TABLE.chunk, TABLE.pastChunk] : [TABLE.pastChunk]) {
        for await (const [key, value] of rowsOfInode(state, table, ino)) {
          if (table === TABLE.pastChunk && diedOfCopyKey(key) > upTo) continue;
          content.add(value);
        }
      }
      if (ino === present) plan.overwritten = await hasOverwrittenBytes(state, ino);
      else if ((live?.nlink ?? 0) > 0 && living.length < PLAN_NAMES_MAX) {
        living.push(await this.#nameOf(ino, others));
      }
    }
    const sharers: string[] = [];
    for (const ino of await sharersOf(state, content, { files: new Set(files), present }, SHARERS_MAX)) {
      sharers.push(await this.#nameOf(ino, others));
    }
    const names = [...gapped].map(({ name }) => name);
    const reach = {
      index,
      otherPaths: others.paths,
      earlier: lenient ? [] : await this.#earlierFiles(path, snapshots, new Set(files), others),
    };
    return { ...plan, exists: present !== undefined, snapshots: names, living, sharers, reach };
  }

  /** Deleted files that a directory had before it got the path. An editor leaves such files. */
  async #earlierFiles(
    path: string,
    snapshots: readonly Snapshot[],
    purged: ReadonlySet<number>,
    others: OtherPaths,
  ): Promise<string[]> {
    const { state } = this.#c.replica;
    const names = new Set<string>();
    for (const ino of (await formerFiles(state, path, snapshots, true)).files) {
      const last = purged.has(ino) ? undefined : await lastVersionOf(state, ino);
      if (last !== undefined && last.died !== END) names.add(await this.#nameOf(ino, others));
      if (names.size === PLAN_NAMES_MAX) break;
    }
    return [...names];
  }

  async #run(path: string, planned: number, onBegin: () => void): Promise<PurgeResult> {
    const { replica, catalog, signal } = this.#c;
    const silentClients = await this.#c.prepareChange();
    const found = await formerFiles(replica.state, path, (await catalog.read()).snapshots);
    const files = found.files.filter((ino) => found.arrivals.get(ino)! <= planned);
    let unplannedFiles = found.files.length - files.length;
    onBegin();
    // The reaper copies the content of an orphan into the past.
    const openFiles = await untilReaped(replica.state, this.#c, files);
    // A row that dies later may belong to a version that this purge does not see.
    const index = replica.appliedIndex();
    const { snapshots } = await catalog.read();
    const noted = new Set(snapshots.filter(({ purged }) => purged));
    const gapped = new Set(noted);
    const rows: ForgottenRow[] = [];
    const forget = async (): Promise<void> => {
      for (const snapshot of [...gapped].filter((each) => !noted.has(each))) {
        await proposeOrFail(replica, { $case: 'notePurge', value: snapshot });
        noted.add(snapshot);
      }
      signal.throwIfAborted();
      if (rows.length > 0) await proposeOrFail(replica, { $case: 'forget', value: { rows: rows.splice(0) } });
    };
    for (const ino of files) {
      let upTo = Math.min(index, await this.#presentSince(ino));
      if (await this.#hasVersionBetween(ino, planned, upTo)) {
        unplannedFiles++;
        upTo = planned;
      }
      for (const table of TABLES_OF_FILE) {
        for await (const [key, value] of rowsOfInode(replica.state, table, ino)) {
          const lifetime = lifetimeOf(key, value);
          if (lifetime.died > upTo) continue;
          if (table === TABLE.pastInode) await this.#addSnapshotsWith(lifetime, snapshots, gapped);
          if (rows.push({ key, died: lifetime.died }) === SWEEP_PAGE_ROWS) await forget();
        }
      }
    }
    await forget();
    return {
      openFiles,
      silentClients: silentClients.slice(0, PLAN_NAMES_MAX),
      ...(unplannedFiles > 0 && { unplannedFiles }),
    };
  }

  /** Whether a version of a file has died after the first log index, and up to the second. */
  async #hasVersionBetween(ino: number, after: number, upTo: number): Promise<boolean> {
    if (after >= upTo) return false;
    const range = { gte: copyKey(inodeKey(ino), after + 1), lt: copyKey(inodeKey(ino), upTo + 1), limit: 1 };
    for await (const _ of this.#c.replica.state.scan(range)) return true;
    return false;
  }

  async #find(path: string): ReturnType<typeof formerFiles> {
    const { replica, catalog } = this.#c;
    const found = await formerFiles(replica.state, path, (await catalog.read()).snapshots);
    const { files, present } = found;
    if (present !== undefined && files.length === 1 && !(await this.#hasOtherPast(present))) {
      throw new FsError('EBUSY', 'the file exists, and no other content of it is kept');
    }
    return found;
  }

  /** A repack copies a file without changing it. Such a copy shows the present, and stays. */
  async #presentSince(ino: number): Promise<number> {
    const { state } = this.#c.replica;
    const live = await readRow(state, inodeKey(ino), ATTR);
    if (live === undefined || live.nlink === 0) return NEVER;
    for await (const [, value] of rowsOfInode(state, TABLE.pastInode, ino)) {
      const { version, born = 0 } = ATTR.decode(value);
      if (version === live.version) return born;
    }
    return NEVER;
  }

  async #hasOtherPast(ino: number): Promise<boolean> {
    const { state } = this.#c.replica;
    const live = await readRow(state, inodeKey(ino), ATTR);
    for await (const [, value] of rowsOfInode(state, TABLE.pastInode, ino)) {
      if (ATTR.decode(value).dataVersion !== live?.dataVersion) return true;
    }
    return false;
  }

  async #addSnapshotsWith(version: Lifetime, all: readonly Snapshot[], found: Set<Snapshot>): Promise<void> {
    for (const snapshot of all) {
      if (found.has(snapshot) || !covers(version, snapshot.moment)) continue;
      if (await this.#c.scopes.has(snapshot, version.ino, true)) found.add(snapshot);
    }
  }

  /** The present path of an inode, or its last one. */
  async #nameOf(ino: number, paths: OtherPaths): Promise<string> {
    return (
      (await new InodePaths(this.#c.replica.state).of(ino)) ?? (await paths.lastPathOf(ino)) ?? `inode ${ino}`
    );
  }
}
