import { assert, defined } from '../../../base/assert.ts';
import { applyCommand, decodeCommand, prefetchKeys } from '../../../core/namespace/apply.ts';
import { CLUSTER_KEY, TABLE } from '../../../core/namespace/keys.ts';
import { unknownIn } from '../../../core/namespace/level.ts';
import { addHash } from '../../../core/namespace/row-hash.ts';
import { RowView } from '../../../core/namespace/row-view.ts';
import { CHUNK, CLUSTER } from '../../../core/namespace/rows.ts';
import { type RowCodec, RowNotLoaded } from '../../../core/namespace/types.ts';
import type { RawNode } from '../../../core/raft/raw-node.ts';
import type { Command } from '../../../gen/ringfs/v1/namespace.ts';
import { EntryType, type RaftConfState, type RaftEntry } from '../../../gen/ringfs/v1/raft.ts';
import type { Timers } from '../../../ports/clock.ts';
import { APPLY_WRITE_ROWS_MAX, ROW_CACHE_BYTES_MAX } from '../limits.ts';
import type { Applied } from '../replica/replica.ts';
import { BlockingReads } from './blocking-reads.ts';
import { UnknownCommandError } from './errors.ts';
import type { Failpoint } from './failpoint.ts';
import { LiveRows } from './live-rows.ts';
import type { PeerGate } from './peer-gate.ts';
import type { StateChecks } from './state-checks.ts';
import type { LogMark, StateStore } from './state-store.ts';
import type { StorageFaults } from './storage-faults.ts';

export interface ApplierComponents {
  readonly core: RawNode;
  readonly state: StateStore;
  readonly checks: StateChecks;
  readonly faults: StorageFaults;
  readonly failpoint: Failpoint;
  readonly gate: PeerGate;
  readonly timers: Timers;
}

export interface AppliedBatch {
  /** So many entries were applied. */
  readonly count: number;
  /** Loads what the next entry needs. Undefined if no entry waits for the store. */
  readonly load: (() => Promise<void>) | undefined;
  /**
   * One element for each entry that carried a command. The outcomes are final, because the entries
   * are committed.
   */
  readonly outcomes: readonly Applied[];
  /** The new configuration. Undefined if no entry changed it. */
  readonly confState: RaftConfState | undefined;
}

/** Commands that can change the identity, the epoch or the level. */
const CHANGES_CLUSTER: ReadonlySet<string | undefined> = new Set(['initCluster', 'raiseLevel', 'beginEpoch']);

/** False for a change of members, and for the empty entry of a new leader. */
export function carriesCommand(entry: RaftEntry): boolean {
  return entry.type === EntryType.NORMAL && entry.data.length > 0;
}

/** Throws UnknownCommandError if the command needs more than `levelMax`. */
function tryApply(
  view: RowView,
  { index, term }: RaftEntry,
  command: Command,
  levelMax: number,
): Applied | RowNotLoaded {
  const unknown = unknownIn(command, levelMax);
  if (unknown !== undefined) throw new UnknownCommandError(index, unknown);
  try {
    return { index, term, outcome: applyCommand(view, index, command) };
  } catch (error) {
    if (error instanceof RowNotLoaded) return error;
    throw error;
  }
}

/**
 * Applies the command of `entry`. `load` must add the rows with the given keys to `view`. Throws
 * UnknownCommandError if the command needs more than `levelMax`.
 */
export async function applyLoading(
  view: RowView,
  entry: RaftEntry,
  command: Command,
  load: (keys: readonly Uint8Array[]) => Promise<void>,
  levelMax: number,
): Promise<Applied> {
  for (;;) {
    const applied = tryApply(view, entry, command, levelMax);
    if (!(applied instanceof RowNotLoaded)) return applied;
    await load(applied.keys);
  }
}

/**
 * The state machine: applies committed entries to a view of the rows, and writes the changed rows
 * to the store.
 */
export class Applier {
  /** Reads of the rows after the last applied entry. */
  readonly rows: LiveRows;
  readonly #c: ApplierComponents;
  readonly #reads: BlockingReads;
  readonly #view: RowView;
  /** The last applied entry. It may not be written yet. */
  #mark: LogMark;
  /**
   * Commands of entries that are not applied yet, and whose rows were asked for. They are not kept
   * longer, because the log keeps entries in memory for a long time.
   */
  readonly #decoded = new WeakMap<RaftEntry, Command>();
  /** Incremented before the store changes. Rows read in an earlier generation are discarded. */
  #generation = 0;
  #prefetching: Promise<void> | undefined;
  /** The hash of the state that a write under way will leave in the store. */
  #writingHash: number | undefined;

  constructor(components: ApplierComponents, cacheBytesMax = ROW_CACHE_BYTES_MAX) {
    this.#c = components;
    this.#mark = components.state.applied;
    this.#reads = new BlockingReads(components.state.blocking, components.timers);
    this.#view = new RowView({ cacheBytesMax, store: this.#reads });
    this.rows = new LiveRows(components.state.view, this.#view);
  }

  /** The last entry that `rows` show. An installed snapshot shows before `restart`. */
  get index(): number {
    return Math.max(this.#mark.index, this.#c.state.applied.index);
  }

  /** See `RowSource.decoded`. Until `restart`, the view is older than an installed snapshot. */
  decodedRow<T extends object>(key: Uint8Array, codec: RowCodec<T>): T | undefined {
    return this.index === this.#mark.index ? this.#view.decoded(key, codec) : undefined;
  }

  /** Whether so many rows have changed that a write must come before further entries. */
  get isFull(): boolean {
    return this.#view.dirtyCount >= APPLY_WRITE_ROWS_MAX;
  }

  /** The extents of all chunk rows that the next write has to encode. */
  get unwrittenExtents(): number {
    let count = 0;
    for (const table of [TABLE.chunk, TABLE.pastChunk]) {
      for (const { extents } of this.#view.unwrittenMessages(table, CHUNK)) count += extents.length;
    }
    return count;
  }

  /** Loads the rows that `entries` need, for example while these entries are being persisted. */
  prefetch(entries: readonly RaftEntry[]): void {
    if (this.#prefetching !== undefined) return;
    const keys: Uint8Array[] = [];
    for (const entry of entries) {
      if (!carriesCommand(entry) || this.#decoded.has(entry)) continue;
      const command = decodeCommand(entry.data);
      this.#decoded.set(entry, command);
      for (const key of prefetchKeys(command)) keys.push(key);
    }
    const missing = keys.length === 0 ? keys : this.#view.missing(keys);
    if (missing.length === 0) return;
    // After a failure, the rows are read again when the entries need them. It is reported then.
    const ended = (): void => {
      this.#prefetching = undefined;
    };
    this.#prefetching = this.#load(missing).then(ended, ended);
  }

  /**
   * Applies `entries` to the view, until one has to wait for the store, or until `isFull`. It does
   * not wait, so the caller can announce the outcomes before any read sees them. Throws
   * StateDivergedError if an entry proves that this replica has other rows than the majority, and
   * UnknownCommandError.
   */
  apply(entries: readonly RaftEntry[]): AppliedBatch {
    const { core, failpoint } = this.#c;
    const outcomes: Applied[] = [];
    let confState: RaftConfState | undefined;
    this.prefetch(entries);
    const prefetching = this.#prefetching;
    if (prefetching !== undefined) return { count: 0, outcomes, confState, load: () => prefetching };
    failpoint('before-apply');
    this.#reads.beginTurn();
    let count = 0;
    let load: AppliedBatch['load'];
    for (const entry of entries) {
      if (entry.type === EntryType.CONF_CHANGE) {
        failpoint('membership-change');
        confState = core.applyConfChange(entry.data);
      } else if (carriesCommand(entry)) {
        load = this.#applyCommand(entry, outcomes);
        if (load !== undefined) break;
      }
      count++;
      this.#mark = { index: entry.index, term: entry.term, confState: confState ?? this.#mark.confState };
      if (this.isFull) break;
    }
    return { count, outcomes, confState, load };
  }

  /** Adds the outcome to `outcomes`, or changes nothing and returns what must be loaded first. */
  #applyCommand(entry: RaftEntry, outcomes: Applied[]): AppliedBatch['load'] {
    const { gate, checks } = this.#c;
    const command = defined(this.#decoded.get(entry), 'a command is decoded before it is applied');
    const { body } = command;
    if (body?.$case === 'checkState' && this.#view.unread().length > 0) return () => this.#loadUnread();
    const applied = tryApply(this.#view, entry, command, gate.levelMax);
    if (applied instanceof RowNotLoaded) return () => this.#loadMissed(applied.keys);
    this.#decoded.delete(entry);
    outcomes.push(applied);
    if (CHANGES_CLUSTER.has(body?.$case)) gate.follow(this.#view.read(CLUSTER_KEY, CLUSTER));
    if (body?.$case === 'checkState') checks.onStateHash(entry.index, this.#stateHash());
    if (body?.$case === 'stateVerdict') checks.onVerdict(body.value);
    return undefined;
  }

  /** Hash of all rows, including changes that are not yet written. It needs `#loadUnread`. */
  #stateHash(): number {
    const taken = this.#writingHash ?? defined(this.#c.state.applied.stateHash, 'hash of the state');
    return addHash(taken, this.#view.hashChange());
  }

  async #loadUnread(): Promise<void> {
    const unread = this.#view.unread();
    const values = unread.length === 0 ? [] : await this.#c.state.view.getMany(unread);
    for (let at = 0; at < unread.length; at++) this.#view.loadStored(unread[at]!, values[at]);
  }

  async #loadMissed(keys: readonly Uint8Array[]): Promise<void> {
    // The store answers from its cache within the same turn, which would let no message through.
    if (this.#reads.isSpent) await this.#c.timers.sleep(0);
    await this.#load(this.#view.missing(keys));
  }

  async #load(keys: readonly Uint8Array[]): Promise<void> {
    const generation = this.#generation;
    const values = await this.#c.state.view.getMany(keys);
    if (this.#generation !== generation) return;
    for (let at = 0; at < keys.length; at++) this.#view.load(keys[at]!, values[at]);
  }

  /**
   * Begins to write everything that was applied. `apply` may run again once this has resolved, and
   * the next write once `stored` has. That waits while the disk is full.
   */
  async beginWrite(): Promise<{ readonly stored: Promise<void> }> {
    const { state, faults } = this.#c;
    // After a failed write, the next mark would cover rows that the store lacks.
    assert(this.#writingHash === undefined, 'a write follows the success of the one before');
    await this.#loadUnread();
    const applied = { ...this.#mark, stateHash: this.#stateHash() };
    this.#generation += 1;
    this.#writingHash = applied.stateHash;
    const changes = this.#view.hashChanges();
    const rows = this.#view.takeWrites();
    this.rows.beginWrite(rows);
    const stored = faults
      .writeUntilSpace('state', () => state.write(rows, applied, changes))
      .then(() => {
        this.#writingHash = undefined;
        this.rows.endWrite();
      });
    return { stored };
  }

  /** Continues with a state that was installed from a snapshot. */
  restart(): void {
    this.#generation += 1;
    this.#view.clear();
    this.#mark = this.#c.state.applied;
  }
}
