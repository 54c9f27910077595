import { concatBytes, fromBinary } from '../../../../base/bytes.ts';
import { FsError } from '../../../../base/errno.ts';
import { covers, type Lifetime, lifetimeOf } from '../../../../core/namespace/history/lifetime.ts';
import { readRow } from '../../../../core/namespace/history/read.ts';
import { inodeKey, TABLE } from '../../../../core/namespace/keys.ts';
import { lastVersionOf } from '../../../../core/namespace/paths/places.ts';
import { filesAt } from '../../../../core/namespace/purge/former-files.ts';
import { rowsOfInode } from '../../../../core/namespace/purge/scans.ts';
import { ATTR } from '../../../../core/namespace/rows.ts';
import { END } from '../../../../core/namespace/versions/path-spans.ts';
import type { Attr, ForgottenRow, Snapshot } from '../../../../gen/ringfs/v1/namespace.ts';
import type { OwnPurge, PurgeOwn } from '../../../../gen/ringfs/v1/versions.ts';
import { SWEEP_PAGE_ROWS } from '../../limits.ts';
import { proposeOrFail } from '../../replica/propose.ts';
import { OWN_PURGE_GAP_MS, OWN_PURGE_TURN_MS, OWN_PURGES_MAX, PLAN_NAMES_MAX } from './limits.ts';
import { LongCalls } from './long-calls.ts';
import { untilReaped } from './orphans.ts';
import { type PurgeComponents, TABLES_OF_FILE } from './purge.ts';

/** A request, with what the key of its client adds. */
export interface Owner extends PurgeOwn {
  readonly root: number;
  readonly client: string;
  /** Whether the client may read a version. No other one is counted or forgotten. */
  mayRead(version: Attr, lifetime: Lifetime): Promise<boolean>;
  mayName(snapshot: Snapshot): Promise<boolean>;
  /** Called before the first change. */
  onBegin(): void;
}

type Tally = { -readonly [Field in keyof OwnPurge]: OwnPurge[Field] };

const overlap = (a: Lifetime, b: Lifetime): boolean => a.born < b.died && b.born < a.died;

/**
 * Forgets the versions that a user owns, unless a snapshot has them. No answer depends on the files
 * of other users. See docs/internals/past.md.
 */
export class OwnPurges {
  readonly #c: PurgeComponents;
  readonly #calls: LongCalls<OwnPurge>;
  /** The users whose work runs. */
  readonly #running = new Set<string>();
  #nextStartMs = 0;
  #turnEndMs = 0;

  constructor(components: PurgeComponents) {
    this.#c = components;
    this.#calls = new LongCalls(components.timers);
  }

  /** Undefined while the work goes on. Throws FsError E2BIG, and EBUSY if too many run. */
  ask(owner: Owner): Promise<OwnPurge | undefined> {
    const user = `${owner.client}/${owner.uid}/`;
    return this.#calls.ask(concatBytes([fromBinary(user), owner.request]), () => {
      if (this.#running.has(user) || this.#running.size === OWN_PURGES_MAX) {
        throw new FsError('EBUSY', 'other purges are under way; try again later');
      }
      this.#running.add(user);
      return this.#run(owner).finally(() => this.#running.delete(user));
    });
  }

  async #run(owner: Owner): Promise<OwnPurge> {
    const { replica, timers, signal, catalog } = this.#c;
    const startMs = Math.max(timers.nowMs(), this.#nextStartMs);
    this.#nextStartMs = startMs + OWN_PURGE_GAP_MS;
    await timers.sleep(startMs - timers.nowMs(), signal);
    const silentClients = (await this.#c.prepareChange()).length;
    const { planned = replica.appliedIndex() } = owner;
    const tally: Tally = {
      ...{ index: planned, files: 0, versions: 0, bytes: 0, exists: false, livingFiles: 0 },
      ...{ keptVersions: 0, snapshots: [], openFiles: 0, unplannedFiles: 0, silentClients },
    };
    const files = await this.#filesOf(owner, tally);
    const forgets = owner.planned !== undefined && files.length > 0;
    if (forgets) {
      owner.onBegin();
      // The reaper copies the content of an orphan into the past.
      tally.openFiles = await untilReaped(replica.state, this.#c, files);
    }
    // A later snapshot has no version that has died by now.
    const upTo = replica.appliedIndex();
    const { snapshots } = await catalog.read();
    const rows: ForgottenRow[] = [];
    for (const ino of files) {
      await this.#pause();
      const kept = await this.#keptVersions(ino, owner, { snapshots, upTo }, tally);
      if (forgets && kept !== undefined) await this.#forget(ino, kept, upTo, rows);
    }
    await this.#propose(rows);
    return tally;
  }

  /** The files of the plan that the user owns, or owned last. */
  async #filesOf({ root, names, uid }: Owner, tally: Tally): Promise<number[]> {
    const { state } = this.#c.replica;
    const { arrivals, staying } = await filesAt(state, root, names);
    const files: number[] = [];
    for (const [ino, arrived] of arrivals) {
      await this.#pause();
      const last = await lastVersionOf(state, ino);
      if (last?.attr.uid !== uid) continue;
      tally.exists ||= staying.has(ino);
      tally.livingFiles += Number(last.died === END && !staying.has(ino));
      if (arrived <= tally.index) files.push(ino);
      else tally.unplannedFiles++;
    }
    return files;
  }

  /** Counts the versions of a file, and returns those that stay. Undefined: all of them do. */
  async #keptVersions(
    ino: number,
    owner: Owner,
    { snapshots, upTo }: { readonly snapshots: readonly Snapshot[]; readonly upTo: number },
    tally: Tally,
  ): Promise<Lifetime[] | undefined> {
    const { state } = this.#c.replica;
    const live = await readRow(state, inodeKey(ino), ATTR);
    const [kept, before]: [Lifetime[], number] = [[], tally.versions];
    let hasChanged = false;
    for await (const [key, value] of rowsOfInode(state, TABLE.pastInode, ino)) {
      const [version, lifetime] = [ATTR.decode(value), lifetimeOf(key, value)];
      // A repack copies a file without changing it. Such a copy shows the present.
      const isHers = version.uid === owner.uid && version.version !== live?.version;
      const isWanted = isHers && (await owner.mayRead(version, lifetime));
      const isLate = lifetime.died > Math.min(tally.index, upTo);
      hasChanged ||= isWanted && isLate;
      const isHeld = isHers && (await this.#isInSnapshot(lifetime, snapshots, owner, tally));
      if (isWanted && !isLate && !isHeld) {
        tally.versions++;
        tally.bytes += version.size;
      } else kept.push(lifetime);
    }
    tally.unplannedFiles += Number(hasChanged);
    tally.files += Number(tally.versions > before);
    return tally.versions > before ? kept : undefined;
  }

  /** It counts the version if the client may know of such a snapshot. */
  async #isInSnapshot(
    version: Lifetime,
    snapshots: readonly Snapshot[],
    owner: Owner,
    tally: Tally,
  ): Promise<boolean> {
    let [isHeld, isCounted] = [false, false];
    for (const snapshot of snapshots) {
      if (!covers(version, snapshot.moment) || !(await this.#c.scopes.has(snapshot, version.ino, true))) {
        continue;
      }
      isHeld = true;
      if (!(await owner.mayName(snapshot))) continue;
      isCounted = true;
      if (tally.snapshots.length === PLAN_NAMES_MAX) break;
      if (!tally.snapshots.includes(snapshot.name)) tally.snapshots.push(snapshot.name);
    }
    tally.keptVersions += Number(isCounted);
    return isHeld;
  }

  /** A row stays if a moment of a kept version may need it. */
  async #forget(ino: number, kept: readonly Lifetime[], upTo: number, rows: ForgottenRow[]): Promise<void> {
    for (const table of TABLES_OF_FILE) {
      for await (const [key, value] of rowsOfInode(this.#c.replica.state, table, ino)) {
        const lifetime = lifetimeOf(key, value);
        if (lifetime.died > upTo || kept.some((version) => overlap(version, lifetime))) continue;
        if (rows.push({ key, died: lifetime.died }) === SWEEP_PAGE_ROWS) await this.#propose(rows);
      }
    }
  }

  async #propose(rows: ForgottenRow[]): Promise<void> {
    if (rows.length === 0) return;
    await this.#pause();
    await proposeOrFail(this.#c.replica, { $case: 'forget', value: { rows: rows.splice(0) } });
  }

  async #pause(): Promise<void> {
    const { timers, signal } = this.#c;
    signal.throwIfAborted();
    if (timers.nowMs() < this.#turnEndMs) return;
    await timers.sleep(OWN_PURGE_TURN_MS, signal);
    this.#turnEndMs = timers.nowMs() + OWN_PURGE_TURN_MS;
  }
}
