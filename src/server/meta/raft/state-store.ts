import { assert, defined } from '../../../base/assert.ts';
import { unless } from '../../../base/errno.ts';
import { encode } from '../../../core/encode.ts';
import {
  addHash,
  hashText,
  NO_ROWS_HASH,
  type RowHashChange,
  rowHash,
} from '../../../core/namespace/row-hash.ts';
import type { BlockingStore } from '../../../core/namespace/row-view.ts';
import { RaftConfState, RaftSnapshotMeta } from '../../../gen/ringfs/v1/raft.ts';
import { blockingReadsOf, type KvStore, type KvWrite } from '../../../ports/kv-store.ts';
import type { MetaStorage } from '../../../ports/meta-storage.ts';
import { STATE_AUDIT_PAGE_ROWS } from '../limits.ts';
import { AuditCursor } from './audit-cursor.ts';
import { SnapshotRefusedError, StoreDamagedError } from './errors.ts';
import {
  APPLIED_KEY,
  AUDIT_KEY,
  DIVERGED_KEY,
  INSTALLED_KEY,
  NAMESPACE_RANGE,
  PRIVATE_PREFIX,
  SYNC_KEY,
} from './private-rows.ts';
import { Sentinels } from './sentinels.ts';

/** The position of an applied entry in the log, and the configuration after it. */
export interface LogMark {
  readonly index: number;
  readonly term: number;
  readonly confState: RaftConfState;
}

export interface AppliedMark extends LogMark {
  /** Hash of the rows. Undefined if an older version wrote the state; see `computeHash`. */
  readonly stateHash: number | undefined;
}

type ReadableKv = Pick<KvStore, 'get' | 'getMany' | 'scan'>;
type Pair = readonly [key: Uint8Array, value: Uint8Array];

/** The applied mark and all rows as of the same moment. The rows are in key order. */
export interface StateScan {
  readonly applied: AppliedMark;
  readonly rows: AsyncIterableIterator<Pair>;
}

/** Result of reading all rows. */
export interface StateAudit {
  readonly index: number;
  readonly rows: number;
  /** Hash of the rows that were read. */
  readonly actualHash: number;
  /** Hash in the applied mark. Undefined if it has none. */
  readonly expectedHash: number | undefined;
}

/**
 * The rows of the state machine, and the applied mark. Both are written in the same batch. Writes
 * are not synced, because the log still has the entries and they can be applied again.
 */
export class StateStore {
  readonly #storage: MetaStorage;
  #name: string;
  #kv: KvStore;
  #own: PrivateRows;
  /** The batch under way. */
  #writing: Promise<void> | undefined;

  /** Read access to the live state. It stays valid when a snapshot replaces the state. */
  readonly view: ReadableKv = {
    get: (key) => this.#kv.get(key),
    getMany: (keys) => this.#kv.getMany(keys),
    scan: (range) => this.#kv.scan(range),
  };

  /** Like `view`, for a running command. */
  readonly blocking: BlockingStore = { getSync: (key) => blockingReadsOf(this.#kv).getSync(key) };

  private constructor(storage: MetaStorage, name: string, kv: KvStore, rows: PrivateRows) {
    this.#storage = storage;
    this.#name = name;
    this.#kv = kv;
    this.#own = rows;
  }

  /** Opens the live state. Without one, it creates an empty one with the mark `initial`. */
  static async open(storage: MetaStorage, initial: LogMark): Promise<StateStore> {
    const current = await storage.current();
    const names = await storage.states();
    if (current !== undefined && !names.includes(current)) {
      throw new StoreDamagedError(storage.location, `CURRENT names ${current}, which is missing`);
    }
    // The caller knows that no entry was applied, so these are of an interrupted first start.
    if (current === undefined) for (const name of names) await storage.removeState(name);
    const name = current ?? 'state-1';
    const kv = await storage.openState(name);
    try {
      if (current === undefined) {
        await kv.write([putApplied({ ...initial, stateHash: NO_ROWS_HASH })], { sync: true });
        await storage.switchTo(name);
      }
      return new StateStore(storage, name, kv, await readPrivateRows(storage, name, kv));
    } catch (error) {
      await kv.close();
      throw error;
    }
  }

  /**
   * Opens the live state without changing anything. Returns undefined if the directory has none.
   * Throws DataDirectoryError.
   */
  static async openExisting(storage: MetaStorage): Promise<StateStore | undefined> {
    const name = await storage.current();
    if (name === undefined || !(await storage.states()).includes(name)) return undefined;
    const kv = await storage.openState(name);
    try {
      return new StateStore(storage, name, kv, await readPrivateRows(storage, name, kv));
    } catch (error) {
      await kv.close();
      throw error;
    }
  }

  /**
   * Removes all other states, which are left from interrupted installations. Call it only after
   * this state is proved. With a wrong CURRENT, the sound state would pass for a leftover.
   */
  async removeLeftovers(): Promise<void> {
    for (const name of await this.#storage.states()) {
      if (name !== this.#name) await this.#storage.removeState(name);
    }
  }

  get applied(): AppliedMark {
    return this.#own.applied;
  }

  /** The snapshot from which this state was installed. Undefined if there was none. */
  get installed(): RaftSnapshotMeta | undefined {
    return this.#own.installed;
  }

  /** The reason why this state must not be used. Undefined if it may be used. */
  get divergedReason(): string | undefined {
    return this.#own.divergedReason;
  }

  /** Records durably that this state must not be used, and the reason. */
  async markDiverged(reason: string): Promise<void> {
    const value = new TextEncoder().encode(reason);
    await this.#kv.write([{ type: 'put', key: DIVERGED_KEY, value }], { sync: true });
    this.#own.divergedReason = reason;
  }

  /**
   * Computes and stores the hash of the rows, which older versions did not store. There must be no
   * other write meanwhile.
   */
  async computeHash(): Promise<void> {
    const stateHash = (await this.hashRows(async () => undefined)).actualHash;
    const applied = { ...this.#own.applied, stateHash };
    await this.#kv.write([putApplied(applied)], { sync: false });
    this.#own.applied = applied;
  }

  /**
   * Reads all rows as of one moment and computes their hash. Calls `pause` after every
   * STATE_AUDIT_PAGE_ROWS rows. Rejects if the state is replaced meanwhile.
   */
  async hashRows(pause: () => Promise<void>): Promise<StateAudit> {
    const { applied, rows } = await this.scanAll();
    let actualHash = NO_ROWS_HASH;
    let count = 0;
    for await (const [key, value] of rows) {
      actualHash = addHash(actualHash, rowHash(key, value));
      count += 1;
      if (count % STATE_AUDIT_PAGE_ROWS === 0) await pause();
    }
    return { index: applied.index, actualHash, expectedHash: applied.stateHash, rows: count };
  }

  /** The number of recent sentinels that this state lacks. Each is proof of a lost batch. */
  missingSentinels(): Promise<number> {
    return this.#own.sentinels.missing(this.#kv);
  }

  get audit(): Pick<AuditCursor, 'isUnderWay' | 'endedMs' | 'end'> {
    return this.#own.audit;
  }

  /**
   * Audits the next `rowsMax` rows, and stores the progress. After the last rows, returns the
   * result. Does nothing if a snapshot replaces the state meanwhile.
   */
  async auditPage(rowsMax: number, nowMs: () => number): Promise<Omit<StateAudit, 'rows'> | undefined> {
    const [kv, audit] = [this.#kv, this.#own.audit];
    try {
      while (this.#isWriting()) await this.#writing?.catch(() => undefined);
      const page = await audit.read(kv, rowsMax);
      while (this.#isWriting()) await this.#writing?.catch(() => undefined);
      if (kv !== this.#kv) return undefined;
      const actualHash = audit.pass(page);
      const { index, stateHash: expectedHash } = this.#own.applied;
      if (actualHash !== undefined && actualHash !== expectedHash) return { index, actualHash, expectedHash };
      if (actualHash !== undefined) audit.end(nowMs());
      // Without this row, a restart only repeats a page.
      await kv.write([audit.row], { sync: false }).catch(unless('ENOSPC'));
      return actualHash === undefined ? undefined : { index, actualHash, expectedHash };
    } catch (error) {
      if (kv === this.#kv) throw error;
      return undefined;
    }
  }

  #isWriting(): boolean {
    return this.#writing !== undefined;
  }

  /** Writes the rows and the applied mark in one atomic batch. `changes` are those of `rows`. */
  async write(
    rows: readonly KvWrite[],
    applied: AppliedMark,
    changes: readonly RowHashChange[],
  ): Promise<void> {
    assert(applied.index > this.#own.applied.index, 'the applied index grows');
    const batch = [...rows, putApplied(applied)];
    const [sentinels, audit] = [
      this.#own.sentinels.rowsFor(batch),
      this.#own.audit.rowsFor(changes, applied.index),
    ];
    batch.push(...sentinels.rows, ...audit.rows);
    this.#writing = this.#kv.write(batch, { sync: false });
    try {
      await this.#writing;
    } finally {
      this.#writing = undefined;
    }
    this.#own.applied = applied;
    sentinels.written();
    audit.written();
  }

  /**
   * Replaces the configuration in the applied mark, durably. Only for forced recovery, because all
   * other changes of the configuration come through the log.
   */
  async replaceConfState(confState: RaftConfState): Promise<void> {
    const applied = { ...this.#own.applied, confState };
    await this.#kv.write([putApplied(applied)], { sync: true });
    this.#own.applied = applied;
  }

  /**
   * Resolves when everything written so far is on disk. A synced write also syncs all earlier
   * writes.
   */
  async sync(): Promise<void> {
    await this.#kv.write([{ type: 'put', key: SYNC_KEY, value: Uint8Array.of(1) }], { sync: true });
  }

  /** Starts to read the applied mark and all rows as of one moment. The caller must end `rows`. */
  async scanAll(): Promise<StateScan> {
    const scan = this.#kv.scan({ ...NAMESPACE_RANGE, gte: APPLIED_KEY });
    try {
      const first = await scan.next();
      assert(
        first.done !== true && first.value[0][1] === APPLIED_KEY[1],
        'the first row of a state is the applied mark',
      );
      return { applied: decodeApplied(first.value[1]), rows: namespaceRows(scan) };
    } catch (error) {
      await scan.return?.();
      throw error;
    }
  }

  /** Creates an empty state next to the live one, to be filled from a snapshot. */
  async beginInstall(): Promise<StateInstall> {
    const name = `state-${Number(this.#name.slice('state-'.length)) + 1}`;
    await this.#storage.removeState(name);
    return new StateInstall(this.#storage, name, await this.#storage.openState(name));
  }

  /** Makes an installed state the live one, durably. Then closes and removes the old one. */
  async switchTo(install: StateInstall): Promise<void> {
    const { name, kv } = install.take();
    const rows = await readPrivateRows(this.#storage, name, kv);
    await this.#storage.switchTo(name);
    const old = { name: this.#name, kv: this.#kv };
    this.#name = name;
    this.#kv = kv;
    this.#own = rows;
    await old.kv.close();
    await this.#storage.removeState(old.name);
  }

  close(): Promise<void> {
    return this.#kv.close();
  }
}

/** A state that is being filled from a snapshot. It is not used before StateStore.switchTo. */
export class StateInstall {
  readonly #storage: MetaStorage;
  readonly #name: string;
  readonly #kv: KvStore;
  #open = true;
  #hash = NO_ROWS_HASH;

  constructor(storage: MetaStorage, name: string, kv: KvStore) {
    this.#storage = storage;
    this.#name = name;
    this.#kv = kv;
  }

  /** Writes rows. Each row must be written exactly once, because each write adds to the hash. */
  async write(rows: readonly Pair[]): Promise<void> {
    for (const [key, value] of rows) this.#hash = addHash(this.#hash, rowHash(key, value));
    const batch = rows.map(([key, value]) => ({ type: 'put' as const, key, value }));
    await this.#kv.write(batch, { sync: false });
  }

  /**
   * Completes the state after its last row. Writes the applied mark with a sync, which also syncs
   * the rows. Throws SnapshotRefusedError if the hash of the rows differs from the one in `meta`.
   */
  async seal(meta: RaftSnapshotMeta): Promise<void> {
    const confState = defined(meta.confState, 'configuration of a snapshot');
    const stateHash = this.#hash;
    if (meta.stateHash !== undefined && meta.stateHash !== stateHash) {
      const [expected, actual] = [hashText(meta.stateHash), hashText(stateHash)];
      throw new SnapshotRefusedError(
        `the rows of the snapshot at index ${meta.index} have the hash ${actual}, but the sender expected ${expected}: the state of the sender is damaged`,
      );
    }
    const installed = encode(RaftSnapshotMeta, meta);
    await this.#kv.write(
      [
        putApplied({ index: meta.index, term: meta.term, confState, stateHash }),
        { type: 'put', key: INSTALLED_KEY, value: installed },
      ],
      { sync: true },
    );
  }

  /** Closes and removes the state. Has no effect once it is the live state. */
  async abandon(): Promise<void> {
    if (!this.#open) return;
    this.#open = false;
    await this.#kv.close();
    await this.#storage.removeState(this.#name);
  }

  take(): { name: string; kv: KvStore } {
    assert(this.#open, 'a state is installed once');
    this.#open = false;
    return { name: this.#name, kv: this.#kv };
  }
}

interface PrivateRows {
  applied: AppliedMark;
  readonly installed: RaftSnapshotMeta | undefined;
  divergedReason: string | undefined;
  readonly sentinels: Sentinels;
  readonly audit: AuditCursor;
}

async function readPrivateRows(storage: MetaStorage, name: string, kv: KvStore): Promise<PrivateRows> {
  const [applied, installed, diverged, audit] = await kv.getMany([
    APPLIED_KEY,
    INSTALLED_KEY,
    DIVERGED_KEY,
    AUDIT_KEY,
  ]);
  if (applied === undefined) throw new StoreDamagedError(storage.location, `${name} has no applied index`);
  const sentinels = await Sentinels.read(kv);
  try {
    const mark = decodeApplied(applied);
    return {
      applied: mark,
      sentinels,
      audit: new AuditCursor(audit, mark.index),
      installed: installed === undefined ? undefined : RaftSnapshotMeta.decode(installed),
      divergedReason: diverged === undefined ? undefined : new TextDecoder().decode(diverged),
    };
  } catch (error) {
    throw new StoreDamagedError(storage.location, `the applied index of ${name} cannot be read`, error);
  }
}

function putApplied(mark: AppliedMark): KvWrite {
  return { type: 'put', key: APPLIED_KEY, value: encode(RaftSnapshotMeta, mark) };
}

function decodeApplied(value: Uint8Array): AppliedMark {
  const { index, term, confState, stateHash } = RaftSnapshotMeta.decode(value);
  return { index, term, confState: confState ?? RaftConfState.decode(new Uint8Array(0)), stateHash };
}

async function* namespaceRows(scan: AsyncIterableIterator<Pair>): AsyncIterableIterator<Pair> {
  for await (const pair of scan) if (pair[0][0] !== PRIVATE_PREFIX) yield pair;
}
