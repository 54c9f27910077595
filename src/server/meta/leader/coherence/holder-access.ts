import { assert, defined } from '../../../../base/assert.ts';
import { type Deferred, deferred } from '../../../../base/async.ts';
import { SetMap } from '../../../../base/set-map.ts';
import {
  ACCESS,
  type AccessEffect,
  type AccessEvent,
  type AccessState,
  type Transition,
} from '../../../../core/coherence/protocol.ts';
import { step } from '../../../../core/coherence/table.ts';
import { type Exceptions, isExcepted } from '../../../../core/namespace/lending.ts';
import type { Looked } from '../../../../gen/ringfs/v1/meta.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { SessionLink } from '../sessions/sessions.ts';
import type { DelegationTable } from './delegation-table.ts';
import { IdleRoots } from './idle-roots.ts';
import type { DowngradePolicy } from './policy/policy.ts';
import type { SharedFiles } from './shared-files.ts';

/** Number of downgraded directories of one holder. Each answer to an upgrade lists them. */
export const DOWNGRADES_MAX = 16_384;
/** Number of directories in one flush callback. The holder offers all idle ones anyway. */
export const CALLBACK_DIRECTORIES_MAX = 1024;
/** A holder that does not answer a flush callback within this time has its delegations recalled. */
export const CALLBACK_PATIENCE_MS = 2_000;

export interface HolderAccessComponents {
  readonly timers: Timers;
  readonly session: number;
  readonly link: Pick<SessionLink, 'look' | 'reclaimed' | 'recallDelegations'>;
  readonly delegations: Pick<DelegationTable, 'holderOf'>;
  readonly files: SharedFiles;
  readonly policy: DowngradePolicy;
  /** Counts the answered flush callbacks of all holders. It orders them and the reads of rows. */
  readonly flushes: { count: number };
  readonly onTransition: (transition: Transition) => void;
}

/** A read needs `directory`, which the delegation of `root` includes, or may include. */
export interface Need {
  readonly root: number;
  readonly directory: number;
}

/** One downgrade of a directory. A file with a delegation of its own counts as a directory here. */
interface AccessRecord {
  readonly ino: number;
  state: AccessState;
  /** The delegations that may include the directory. The downgrade ends with the last one. */
  readonly roots: Set<number>;
  /** The number of the flush that has made the directory Shared. */
  flush?: number;
  /** Time of the last read. */
  usedMs: number;
  /** Number of reads that have asked for the downgrade, and have not got their leases yet. */
  readers: number;
}

/** A flush callback that is not answered yet. */
interface Callback {
  readonly records: ReadonlySet<AccessRecord>;
  /** An upgrade has begun since the callback was sent. So the offer in its answer is void. */
  isOvertaken: boolean;
  readonly answered: Deferred<boolean>;
}

/**
 * Runs the ACCESS table for the directories of one holder, during one stream. On the wire, a flush
 * callback is `Look`, and an upgrade is `Reclaim`.
 *
 * Invariant: the holder does not write behind in a directory that is Shared, Upgrading or offered.
 * Callbacks and answers to upgrades are pushes on one ordered stream. Each answer to an upgrade
 * lists the directories that are not Exclusive, and cancels the offer on both sides.
 */
export class HolderAccess {
  readonly #c: HolderAccessComponents;
  readonly #idle: IdleRoots;
  /** The records that are not Exclusive, by inode, in the order of their downgrades. */
  readonly #records = new Map<number, AccessRecord>();
  readonly #byRoot = new SetMap<number, AccessRecord>();
  /** With this flush, the holder has offered all its directories but the exceptions. */
  #offer: (Exceptions & { readonly flush: number }) | undefined;
  readonly #callbacks = new Map<number, Callback>();
  #lastCallbackId = 0;
  /** Set during an upgrade. Downgrades and further upgrades wait for it. */
  #upgradeDone: Promise<void> | undefined;
  /** Number of requested upgrades since the last downgrade. */
  #consecutiveUpgrades = 0;
  /** The directories in the last answer to an upgrade. The holder still takes them for Shared. */
  #lastListed: readonly number[] = [];
  #closed = false;

  constructor(components: HolderAccessComponents, idleMs?: number) {
    const { timers, link } = components;
    this.#c = components;
    // No request waits for this recall. So it changes no state, and leads to no revocation.
    const onIdle = (inos: number[]): void => link.recallDelegations({ inos });
    this.#idle = new IdleRoots({ timers, sharedRoots: () => this.#byRoot.keys(), onIdle }, idleMs);
  }

  /** Whether the holder has excepted the directory from its offer. */
  isBusy(directory: number): boolean {
    return this.#offer !== undefined && isExcepted(this.#offer, directory);
  }

  /** Whether rows that were read after flush number `mark` have all changes of the directory. */
  canShare(directory: number, mark = this.#c.flushes.count): boolean {
    const record = this.#records.get(directory);
    if (record?.state === 'Shared' && defined(record.flush, 'the flush') <= mark) return true;
    if (this.#offer === undefined || this.#offer.flush > mark || this.isBusy(directory)) return false;
    return record !== undefined || this.#records.size < DOWNGRADES_MAX;
  }

  /** Like `canShare`. If so, the directory is Shared from now on, and may be leased. */
  share(need: Need, mark = this.#c.flushes.count): boolean {
    if (!this.canShare(need.directory, mark)) return false;
    const record = this.#recordOf(need);
    this.#fire(record, 'takeOffer', this.#offer?.flush);
    assert(record.state === 'Shared', 'only a Shared directory is leased to other sessions');
    record.usedMs = this.#c.timers.nowMs();
    return true;
  }

  /**
   * Downgrades directories. With none, it only has the holder flush. Resolves with false if the
   * holder does not answer. The read counts as running until it calls what is added to `releases`.
   */
  async downgrade(
    wanted: readonly Need[],
    releases: (() => void)[],
    patienceMs = CALLBACK_PATIENCE_MS,
  ): Promise<boolean> {
    const { policy, delegations, session } = this.#c;
    if (this.#records.size + new Set(wanted.map(({ directory }) => directory)).size > DOWNGRADES_MAX) {
      await this.#upgrade([...this.#records.keys()].slice(0, CALLBACK_DIRECTORIES_MAX));
    }
    await this.#upgradeDone;
    await policy.holdersSlice();
    while (this.#upgradeDone !== undefined) await this.#upgradeDone;
    if (this.#closed) return false;
    const records = new Set<AccessRecord>();
    let needsFlush = wanted.length === 0;
    // Nothing would end a downgrade whose delegation has ended during the wait.
    for (const need of wanted.filter(({ root }) => delegations.holderOf(root) === session)) {
      const record = this.#recordOf(need);
      records.add(record);
      record.readers++;
      releases.push(() => record.readers--);
      this.share(need);
      if (this.#fire(record, 'downgrade').includes('awaitFlush')) needsFlush = true;
    }
    return (
      !needsFlush || (await (this.#pendingCallback([...records]) ?? this.#callBack(records, patienceMs)))
    );
  }

  /** The cluster has all changes that the holder had acknowledged when it got the callback. */
  flushed({ id, inos: busy, unused }: Looked): void {
    const callback = this.#callbacks.get(id);
    if (callback === undefined) return;
    const flush = ++this.#c.flushes.count;
    if (!callback.isOvertaken) this.#offer = { busy: new Set(busy), unused, flush };
    for (const record of callback.records) this.#fire(record, 'flushed', flush);
    callback.answered.resolve(true);
  }

  /** The holder wants to change `files` in these directories. Resolves after the answer. */
  async requestUpgrade(inos: readonly number[], files: readonly number[] = []): Promise<void> {
    const { policy, timers, session } = this.#c;
    const requestedMs = timers.nowMs();
    await policy.readersSlice(() => (this.#closed ? [] : this.#recordsAmong(inos)));
    const isForFiles = inos.some((ino) => !this.#records.has(ino) && this.#c.files.areShared(session, ino));
    const consecutive = isForFiles ? 0 : ++this.#consecutiveUpgrades;
    const extras = policy.alsoUpgraded(inos, () => [...this.#records.keys()], consecutive);
    await this.#upgrade([...inos, ...extras], files, requestedMs);
  }

  /** Upgrades newly granted inodes before the holder asks, unless reads of them have begun. */
  granted(inos: readonly number[]): void {
    const seemsShared = inos.some((ino) => this.#lastListed.includes(ino) || this.canShare(ino));
    if (seemsShared && this.#recordsAmong(inos).every(({ readers }) => readers === 0)) {
      void this.#upgrade(inos);
    }
  }

  /** The holder does not need the rest of its time slice. */
  paused(): void {
    this.#c.policy.holderPaused();
  }

  /** A batch of the holder relies on this delegation. */
  used(root: number): void {
    this.#idle.forget(root);
  }

  /** A delegation of the holder has ended. */
  ended(root: number): void {
    for (const record of this.#byRoot.get(root) ?? []) {
      record.roots.delete(root);
      if (record.roots.size === 0) this.#fire(record, 'end');
    }
    this.#byRoot.delete(root);
    this.#idle.forget(root);
  }

  /**
   * The stream has ended. Shared directories stay so, because the holder cannot upgrade them. Their
   * readers thus wait for no dead client.
   */
  close(): void {
    this.#closed = true;
    this.#idle.close();
    for (const { answered } of this.#callbacks.values()) answered.resolve(false);
  }

  /** The only place where a state changes. Returns the effects, which callers carry out in bulk. */
  #fire(record: AccessRecord, event: AccessEvent, flush?: number): readonly AccessEffect[] {
    const { ino, state: from } = record;
    const [to, ...effects] = step(ACCESS, from, event);
    if (effects.includes('noteFlush')) record.flush = defined(flush, 'the flush');
    if (to === from) return effects;
    record.state = to;
    if (to === 'Exclusive') {
      this.#records.delete(ino);
      for (const root of record.roots) this.#byRoot.remove(root, record);
    }
    this.#c.onTransition({ session: this.#c.session, ino, from, to });
    return effects;
  }

  /** Finds or adds a record. The caller must take a new one out of Exclusive at once. */
  #recordOf({ root, directory: ino }: Need): AccessRecord {
    let record = this.#records.get(ino);
    if (record === undefined) {
      record = { ino, state: 'Exclusive', roots: new Set(), usedMs: this.#c.timers.nowMs(), readers: 0 };
      this.#records.set(ino, record);
      this.#consecutiveUpgrades = 0;
    }
    record.roots.add(root);
    this.#byRoot.add(root, record);
    this.#idle.watch();
    return record;
  }

  /** The holder and the policy may name any inodes, and each one several times. */
  #recordsAmong(inos: readonly number[]): AccessRecord[] {
    return [...new Set(inos)].flatMap((ino) => this.#records.get(ino) ?? []);
  }

  /** The answer to the callback of another read, if that names all these directories. */
  #pendingCallback(wanted: readonly AccessRecord[]): Promise<boolean> | undefined {
    // A plain flush also needs the changes since the earlier callback.
    if (wanted.length === 0) return undefined;
    const namesAll = ({ records }: Callback): boolean => wanted.every((record) => records.has(record));
    return [...this.#callbacks.values()].find(namesAll)?.answered.promise;
  }

  async #callBack(records: ReadonlySet<AccessRecord>, patienceMs: number): Promise<boolean> {
    assert(this.#upgradeDone === undefined, 'no flush callback is sent during an upgrade');
    const { timers, link, policy } = this.#c;
    const id = ++this.#lastCallbackId;
    const answered = deferred<boolean>();
    this.#callbacks.set(id, { records, isOvertaken: false, answered });
    const timer = timers.after(patienceMs, () => answered.resolve(false));
    const sentMs = timers.nowMs();
    link.look({ id, inos: [...records].map(({ ino }) => ino) });
    const isAnswered = await answered.promise;
    policy.flushed(sentMs);
    timer.cancel();
    this.#callbacks.delete(id);
    return isAnswered;
  }

  /** Recalls the leases in these directories, and then tells the holder what is still shared. */
  async #upgrade(
    inos: readonly number[],
    files: readonly number[] = [],
    requestedMs?: number,
  ): Promise<void> {
    while (this.#upgradeDone !== undefined) await this.#upgradeDone;
    // After a reconnect, `ended` is not called any more. Nothing would end the shared files.
    if (this.#closed) return;
    const done = deferred();
    this.#upgradeDone = done.promise;
    this.#offer = undefined;
    for (const callback of this.#callbacks.values()) callback.isOvertaken = true;
    const records = this.#recordsAmong(inos);
    const recalled = new Map<number, Iterable<number>>();
    for (const record of records) {
      if (this.#fire(record, 'upgrade').includes('recallLeases')) recalled.set(record.ino, record.roots);
    }
    await this.#c.files.recallForUpgrade(this.#c.session, inos, files, recalled);
    assert(this.#offer === undefined, 'no offer begins during an upgrade');
    for (const record of records) this.#fire(record, 'leasesRecalled');
    // The wait also ends with the term, without a confirmation. The stream is closed then.
    if (!this.#closed) this.#answerUpgrade(files, requestedMs);
    this.#upgradeDone = undefined;
    done.resolve();
  }

  #answerUpgrade(namedFiles: readonly number[], requestedMs: number | undefined): void {
    const { link, files, policy, session } = this.#c;
    this.#lastListed = [...this.#records.keys()];
    const filesLentIn = files.directoriesOf(session);
    link.reclaimed({
      inos: [...this.#lastListed],
      turnMs: requestedMs === undefined ? undefined : policy.holderWaited(requestedMs),
      filesLentIn,
      files: filesLentIn && { inos: files.exclusiveAmong(session, namedFiles) },
    });
  }
}
