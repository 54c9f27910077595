import { defined } from '../../../base/assert.ts';
import { applyCommand, decodeCommand, prefetchKeys } from '../../../core/namespace/apply.ts';
import { CLUSTER_KEY } from '../../../core/namespace/keys.ts';
import { unknownIn } from '../../../core/namespace/level.ts';
import { addHash } from '../../../core/namespace/row-hash.ts';
import { RowView } from '../../../core/namespace/row-view.ts';
import { CLUSTER } from '../../../core/namespace/rows.ts';
import { RowNotLoaded } from '../../../core/namespace/types.ts';
import type { RawNode } from '../../../core/raft/raw-node.ts';
import type { Command } from '../../../gen/ringfs/v1/namespace.ts';
import { EntryType, type RaftConfState, type RaftEntry } from '../../../gen/ringfs/v1/raft.ts';
import { ROW_CACHE_BYTES_MAX } from '../limits.ts';
import type { Applied } from '../replica.ts';
import { UnknownCommandError } from './errors.ts';
import type { Failpoint } from './failpoint.ts';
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
}

export interface AppliedBatch {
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

/**
 * Applies the command of `entry`. `load` must add the rows with the given keys to `view`. Throws
 * UnknownCommandError if the command needs more than `levelMax`.
 */
export async function applyLoading(
  view: RowView,
  { index, term }: RaftEntry,
  command: Command,
  load: (keys: readonly Uint8Array[]) => Promise<void>,
  levelMax: number,
): Promise<Applied> {
  const unknown = unknownIn(command, levelMax);
  if (unknown !== undefined) throw new UnknownCommandError(index, unknown);
  for (;;) {
    try {
      return { index, term, outcome: applyCommand(view, index, command) };
    } catch (error) {
      if (!(error instanceof RowNotLoaded)) throw error;
      await load(error.keys);
    }
  }
}

/**
 * The state machine: applies committed entries to a view of the rows, and writes the changed rows
 * to the store. `apply` and `write` must not run at the same time.
 */
export class Applier {
  readonly #c: ApplierComponents;
  readonly #view = new RowView({ cacheBytesMax: ROW_CACHE_BYTES_MAX });
  /** The last applied entry. It may not be written yet. */
  #mark: LogMark;
  /** Commands that `prefetch` has decoded, for entries that are not applied yet. */
  readonly #decoded = new WeakMap<RaftEntry, Command>();
  /** Incremented before rows change. Rows that were read in an earlier generation are discarded. */
  #generation = 0;
  #prefetching: Promise<void> | undefined;

  constructor(components: ApplierComponents) {
    this.#c = components;
    this.#mark = components.state.applied;
  }

  /**
   * Loads the rows that `entries` need while these entries are being persisted. No other entry may
   * be applied before them.
   */
  prefetch(entries: readonly RaftEntry[]): void {
    if (this.#prefetching !== undefined) return;
    const keys = entries.flatMap((entry) => {
      const command = this.#command(entry, true);
      return command === undefined ? [] : prefetchKeys(command);
    });
    this.#prefetching = this.#load(keys)
      .catch(() => {
        // The rows are read again when the entries are applied. A lasting failure is reported then.
      })
      .finally(() => {
        this.#prefetching = undefined;
      });
  }

  /**
   * The decoded command of an entry. Undefined if the entry carries none. With `keep`, the command
   * is cached until the next call for this entry. It is not cached longer, because the log keeps
   * entries in memory for a long time.
   */
  #command(entry: RaftEntry, keep: boolean): Command | undefined {
    if (!carriesCommand(entry)) return undefined;
    const command = this.#decoded.get(entry) ?? decodeCommand(entry.data);
    if (keep) this.#decoded.set(entry, command);
    else this.#decoded.delete(entry);
    return command;
  }

  /**
   * Applies `entries` to the view, but does not write them to the store. Throws StateDivergedError
   * if an entry proves that this replica has other rows than the majority, and UnknownCommandError.
   */
  async apply(entries: readonly RaftEntry[]): Promise<AppliedBatch> {
    const { core, failpoint, gate } = this.#c;
    failpoint('before-apply');
    const commands = entries.map((entry) => this.#command(entry, false));
    await this.#prefetching;
    this.#generation += 1;
    await this.#load(commands.flatMap((c) => (c === undefined ? [] : prefetchKeys(c))));
    const outcomes: Applied[] = [];
    let confState: RaftConfState | undefined;
    for (let at = 0; at < entries.length; at++) {
      const entry = entries[at]!;
      if (entry.type === EntryType.CONF_CHANGE) {
        failpoint('membership-change');
        confState = core.applyConfChange(entry.data);
      }
      const command = commands[at];
      if (command === undefined) continue;
      outcomes.push(
        await applyLoading(this.#view, entry, command, (keys) => this.#load(keys), gate.levelMax),
      );
      if (CHANGES_CLUSTER.has(command.body?.$case)) gate.follow(this.#view.read(CLUSTER_KEY, CLUSTER));
      await this.#checkState(entry.index, command);
    }
    const { index, term } = entries.at(-1)!;
    this.#mark = { index, term, confState: confState ?? this.#mark.confState };
    return { outcomes, confState };
  }

  async #checkState(index: number, { body }: Command): Promise<void> {
    const { checks } = this.#c;
    if (body?.$case === 'checkState') checks.onStateHash(index, await this.#stateHash());
    if (body?.$case === 'stateVerdict') checks.onVerdict(body.value);
  }

  /** Hash of all rows, including changes that are not yet written to the store. */
  async #stateHash(): Promise<number> {
    const { state } = this.#c;
    const unread = this.#view.unread();
    const values = unread.length === 0 ? [] : await state.view.getMany(unread);
    for (let at = 0; at < unread.length; at++) this.#view.loadStored(unread[at]!, values[at]);
    return addHash(defined(state.applied.stateHash, 'hash of the state'), this.#view.hashChange());
  }

  async #load(keys: readonly Uint8Array[]): Promise<void> {
    const missing = this.#view.missing(keys);
    if (missing.length === 0) return;
    const generation = this.#generation;
    const values = await this.#c.state.view.getMany(missing);
    if (this.#generation !== generation) return;
    for (let at = 0; at < missing.length; at++) this.#view.load(missing[at]!, values[at]);
  }

  /** Writes everything that was applied to the store. Waits while the disk is full. */
  async write(): Promise<void> {
    const { state, faults } = this.#c;
    const applied = { ...this.#mark, stateHash: await this.#stateHash() };
    const rows = this.#view.takeWrites();
    await faults.writeUntilSpace('state', () => state.write(rows, applied));
  }

  /** Continues with a state that was installed from a snapshot. */
  restart(): void {
    this.#generation += 1;
    this.#view.clear();
    this.#mark = this.#c.state.applied;
  }
}
