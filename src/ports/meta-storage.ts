import type { DiskUse } from '../core/space/budget.ts';
import type { KvStore, KvWrite } from './kv-store.ts';

/** The way out of damage in a store that is a series of records. */
export interface LogDamage {
  /** The rows that the records behind the last damage have written, in key order. */
  laterRows(): Promise<readonly (readonly [key: Uint8Array, value: Uint8Array])[]>;
  /** Makes `rows` the whole content. Atomic and durable. No other write may have come before. */
  replace(rows: readonly KvWrite[]): Promise<void>;
}

export interface LogKv extends KvStore {
  /** Absent if damage of one row leaves the others readable. */
  readonly damage?: LogDamage | undefined;
  /** Leaves no deleted row in its own files. Absent if it has none. */
  erase?(): Promise<void>;
}

/** A file without a name. It is never synced, and is gone after `close` or a crash. */
export interface ScratchFile {
  append(bytes: Uint8Array): Promise<void>;
  read(offset: number, length: number): Promise<Uint8Array>;
  close(): Promise<void>;
}

/**
 * Storage of a metadata replica. The Raft log and the state machine have separate stores, because
 * only the log is synced for every commit. An installed snapshot replaces the state as a whole, so
 * each state has a name.
 */
export interface MetaStorage {
  /** Describes the storage in messages. */
  readonly location: string;
  /** Opens or creates the log. Only one handle may be open. */
  openLog(): Promise<LogKv>;
  /** Opens or creates the state with this name. Only one handle may be open. */
  openState(name: string): Promise<KvStore>;
  /** Names of all states, live and left over. */
  states(): Promise<readonly string[]>;
  /** Name of the live state. Undefined before the first `switchTo`. */
  current(): Promise<string | undefined>;
  /** Makes `name` the live state. Atomic, and durable when resolved. */
  switchTo(name: string): Promise<void>;
  /** Removes a state that is neither live nor open. Idempotent. */
  removeState(name: string): Promise<void>;
  /** Creates an empty file on the same disk. One call runs at a time. */
  openScratch(): Promise<ScratchFile>;
  /** Measures the disk, and what the open stores take of it. */
  use(): Promise<DiskUse>;
  /**
   * Gives the space of deleted rows and entries back, if that is worth the work now. `urgent`: the
   * disk is nearly full. Call it a few times a second, also while an earlier call runs.
   */
  reclaim(urgent: boolean): Promise<void>;
  /** Leaves no deleted or replaced row in the files of the databases. Absent without files. */
  erase?(): Promise<void>;
}

/** Why a replica needs a new store. A `lost` store may still exist on another disk. */
export type StoreLoss = 'damaged' | 'lost';

/** Replaces the stores of a MetaStorage, none of which may be open. Each step is durable. */
export interface StoreRenewal {
  /** Set from `begin` to `end`. The stores count for nothing meanwhile. */
  pending(): Promise<StoreLoss | undefined>;
  /** Sets the stores aside, so that the storage is empty. It may be repeated. */
  begin(loss: StoreLoss): Promise<void>;
  end(): Promise<void>;
}
