import { assert, defined } from '../../../base/assert.ts';
import { encode } from '../../../core/encode.ts';
import { addHash, hashText, NO_ROWS_HASH, rowHash } from '../../../core/namespace/row-hash.ts';
import type { BlockingStore } from '../../../core/namespace/row-view.ts';
import { RaftConfState, RaftSnapshotMeta } from '../../../gen/ringfs/v1/raft.ts';
import { blockingReadsOf, type KvRange, type KvStore, type KvWrite } from '../../../ports/kv-store.ts';
import type { MetaStorage } from '../../../ports/meta-storage.ts';
import { STATE_AUDIT_PAGE_ROWS } from '../limits.ts';
import { SnapshotRefusedError } from './errors.ts';
import { damagedError } from './log-store.ts';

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

/**
 * Rows with this prefix belong to this replica. They are not part of the namespace or of snapshots.
 */
export const PRIVATE_PREFIX = 0x00;
/** The rows of the namespace. No key starts with 0xff. */
export const NAMESPACE_RANGE: KvRange = { gte: Uint8Array.of(PRIVATE_PREFIX + 1), lt: Uint8Array.of(0xff) };

const APPLIED_KEY = Uint8Array.of(PRIVATE_PREFIX, 1);
const INSTALLED_KEY = Uint8Array.of(PRIVATE_PREFIX, 2);
const SYNC_KEY = Uint8Array.of(PRIVATE_PREFIX, 3);
const DIVERGED_KEY = Uint8Array.of(PRIVATE_PREFIX, 4);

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
  #applied: AppliedMark;
  #installed: RaftSnapshotMeta | undefined;
  #divergedReason: string | undefined;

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
    this.#applied = rows.applied;
    this.#installed = rows.installed;
    this.#divergedReason = rows.divergedReason;
  }

  /**
   * Opens the live state. If the directory has none, creates an empty one with the mark `initial`.
   * Removes all other states, which are left from interrupted installations.
   */
  static async open(storage: MetaStorage, initial: LogMark): Promise<StateStore> {
    const current = await storage.current();
    for (const name of await storage.states()) if (name !== current) await storage.removeState(name);
    const name = current ?? 'state-1';
    const kv = await storage.openState(name);
    if (current === undefined) {
      await kv.write([putApplied({ ...initial, stateHash: NO_ROWS_HASH })], { sync: true });
      await storage.switchTo(name);
    }
    return new StateStore(storage, name, kv, await readPrivateRows(storage, name, kv));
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

  get applied(): AppliedMark {
    return this.#applied;
  }

  /** The snapshot from which this state was installed. Undefined if there was none. */
  get installed(): RaftSnapshotMeta | undefined {
    return this.#installed;
  }

  /** The reason why this state must not be used. Undefined if it may be used. */
  get divergedReason(): string | undefined {
    return this.#divergedReason;
  }

  /** Records durably that this state must not be used, and the reason. */
  async markDiverged(reason: string): Promise<void> {
    const value = new TextEncoder().encode(reason);
    await this.#kv.write([{ type: 'put', key: DIVERGED_KEY, value }], { sync: true });
    this.#divergedReason = reason;
  }

  /**
   * Computes and stores the hash of the rows, which older versions did not store. There must be no
   * other write meanwhile.
   */
  async computeHash(): Promise<void> {
    const stateHash = (await this.hashRows(async () => undefined)).actualHash;
    const applied = { ...this.#applied, stateHash };
    await this.#kv.write([putApplied(applied)], { sync: false });
    this.#applied = applied;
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

  /** Writes the rows and the applied mark in one atomic batch. */
  async write(rows: readonly KvWrite[], applied: AppliedMark): Promise<void> {
    assert(applied.index > this.#applied.index, 'the applied index grows');
    await this.#kv.write([...rows, putApplied(applied)], { sync: false });
    this.#applied = applied;
  }

  /**
   * Replaces the configuration in the applied mark, durably. Only for forced recovery, because all
   * other changes of the configuration come through the log.
   */
  async replaceConfState(confState: RaftConfState): Promise<void> {
    const applied = { ...this.#applied, confState };
    await this.#kv.write([putApplied(applied)], { sync: true });
    this.#applied = applied;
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
    this.#applied = rows.applied;
    this.#installed = rows.installed;
    this.#divergedReason = rows.divergedReason;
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
  readonly applied: AppliedMark;
  readonly installed: RaftSnapshotMeta | undefined;
  readonly divergedReason: string | undefined;
}

async function readPrivateRows(storage: MetaStorage, name: string, kv: KvStore): Promise<PrivateRows> {
  const [applied, installed, diverged] = await kv.getMany([APPLIED_KEY, INSTALLED_KEY, DIVERGED_KEY]);
  if (applied === undefined) throw damagedError(storage.location, `${name} has no applied index`);
  try {
    return {
      applied: decodeApplied(applied),
      installed: installed === undefined ? undefined : RaftSnapshotMeta.decode(installed),
      divergedReason: diverged === undefined ? undefined : new TextDecoder().decode(diverged),
    };
  } catch (error) {
    throw damagedError(storage.location, `the applied index of ${name} cannot be read`, error);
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
