import { assert } from '../../../../base/assert.ts';
import { deferred } from '../../../../base/async.ts';
import { isDirectory } from '../../../../base/posix.ts';
import type { AccessState } from '../../../../core/coherence/protocol.ts';
import { isCreated } from '../../../../core/namespace/change-set.ts';
import { BUSY_DIRECTORIES_MAX, type Exceptions, isExcepted } from '../../../../core/namespace/lending.ts';
import type { Granted, Look, Looked, Reclaim, Reclaimed } from '../../../../gen/ringfs/v1/meta.ts';
import type { Attr, InoRange } from '../../../../gen/ringfs/v1/namespace.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { LocalCommit } from '../local-commit.ts';
import type { ChangeLog } from '../log/change-log.ts';
import type { HolderPolicy } from '../policy/policy.ts';
import type { HeldDelegations } from './held-delegations.ts';
import type { ClientSharedFiles } from './shared-files.ts';
import { pausesFor } from './time-slices.ts';

export interface DowngradesComponents {
  readonly timers: Timers;
  readonly policy: HolderPolicy;
  readonly sharedFiles: ClientSharedFiles;
  readonly log: Pick<ChangeLog, 'giveBack'>;
  readonly delegations: Pick<HeldDelegations, 'grants' | 'unitOf' | 'delegationOf'>;
}

export interface DowngradesHooks {
  /** Resolves with false if the request has failed. */
  upgrade(request: Reclaim): Promise<boolean>;
  /** Reports to the leader that this client does not need the rest of its time slice. */
  paused(): void;
  /** Whether a request or a commit of this client is under way. */
  isWaiting(): boolean;
}

/** A change must wait for the upgrade of these units and files. */
export interface UpgradeNeeded {
  readonly kind: 'upgrade';
  readonly units: readonly number[];
  readonly files: readonly number[];
}

/** The state of all units but the exceptions. `unchanged`: busy units without a newer change. */
type Bulk =
  | { readonly state: 'Exclusive' }
  | (Exceptions & { readonly state: 'Downgrading'; readonly unchanged: Set<number> })
  | (Exceptions & { readonly state: 'Shared' });

/** The changed inodes that are no directories and not new, as they were before. */
function existingFilesOf({ changes, pending }: LocalCommit): Attr[] {
  return changes.inodes
    .filter((inode) => !isCreated(inode) && !isDirectory(inode.attr))
    .map(({ attr }) => pending.attrs.find(({ ino }) => ino === attr.ino) ?? attr);
}

/**
 * The access of this client to each unit: a directory, or a file with a delegation of its own.
 * One message changes the state of a whole tree, so states are stored in bulk, with exceptions.
 * `server/meta/leader/coherence/holder-access.ts` is the other side.
 */
export class ClientDowngrades {
  readonly #c: DowngradesComponents;
  readonly #hooks: DowngradesHooks;
  #bulk: Bulk = { state: 'Exclusive' };
  /** Units that the last upgrade left Shared. A set would cost more than hundreds of searches. */
  #stillShared: readonly number[] = [];
  /** The upgrade request in flight. */
  #request: Reclaim | undefined;
  /** Wakes the changes that wait for an upgrade. */
  #wakeUp = deferred();
  #admittedChanges = 0;
  #upgrades = 0;
  writeThroughs = 0;

  constructor(components: DowngradesComponents, hooks: DowngradesHooks) {
    this.#c = components;
    this.#hooks = hooks;
  }

  /** One request is in flight at a time, so all units that would need one are Upgrading. */
  stateOf(unit: number): AccessState {
    const bulk = this.#bulk;
    const inBulk = bulk.state === 'Exclusive' || isExcepted(bulk, unit) ? 'Exclusive' : bulk.state;
    const state = this.#stillShared.includes(unit) ? 'Shared' : inBulk;
    return state === 'Exclusive' || this.#request === undefined ? state : 'Upgrading';
  }

  /** Whether other clients may have a lease on the inode. */
  isShared(attr: Attr): boolean {
    const unit = this.#c.delegations.unitOf(attr);
    return this.stateOf(unit) !== 'Exclusive' || this.#c.sharedFiles.has(attr.ino, unit);
  }

  /** The units of the changed inodes, before and after the change. */
  #unitsOf({ changes, pending }: LocalCommit): number[] {
    const units: number[] = [];
    const add = (attr: Attr): void => {
      const unit = this.#c.delegations.unitOf(attr);
      if (unit !== 0 && !units.includes(unit)) units.push(unit);
    };
    for (const { attr } of changes.inodes) {
      add(attr);
      for (const before of pending.attrs) if (before.ino === attr.ino) add(before);
    }
    return units;
  }

  /** After `admitted`, the caller must acknowledge the change before it awaits anything. */
  admit(change: LocalCommit, isSynced: boolean): { kind: 'admitted' } | { kind: 'cluster' } | UpgradeNeeded {
    const { policy, sharedFiles } = this.#c;
    const units = this.#unitsOf(change);
    const shared = units.find((unit) => this.stateOf(unit) !== 'Exclusive');
    const hasChoice = shared !== undefined && this.stateOf(shared) !== 'Upgrading';
    if (hasChoice && policy.writesThrough(change.changes, shared, isSynced)) {
      this.writeThroughs++;
      return { kind: 'cluster' };
    }
    if (shared !== undefined || !sharedFiles.isEmpty) {
      const files = existingFilesOf(change);
      if (shared !== undefined || files.some((attr) => this.isShared(attr))) {
        // The Exclusive units are named too. They may be downgraded before the request arrives.
        return { kind: 'upgrade', units, files: files.map(({ ino }) => ino) };
      }
      for (const { attr } of change.changes.inodes) sharedFiles.markExclusive(attr.ino);
    }
    this.#admittedChanges++;
    for (const unit of units) {
      if (this.#bulk.state === 'Downgrading') this.#bulk.unchanged.delete(unit);
      policy.changed(change.changes, unit);
    }
    return { kind: 'admitted' };
  }

  /**
   * Downgrades the named units, and all units that are not busy. Resolves when the cluster has all
   * changes that were acknowledged before. Never rejects.
   */
  async flushCallback({ id, inos }: Look): Promise<Looked> {
    const { policy, log } = this.#c;
    // The leader relies on the answer to an earlier callback. So the exceptions can only shrink.
    const mayKeep = (unit: number): boolean => !inos.includes(unit) && this.stateOf(unit) === 'Exclusive';
    const busy = new Set(policy.busyUnits().filter(mayKeep).slice(0, BUSY_DIRECTORIES_MAX));
    const [unused, upgrades] = [this.#unusedInos(), this.#upgrades];
    const downgrading: Bulk = { state: 'Downgrading', busy, unused, unchanged: new Set(busy) };
    this.#bulk = downgrading;
    await log.giveBack([]);
    if (this.#bulk === downgrading) {
      assert(this.#upgrades === upgrades, 'an upgrade ends the downgrade before it');
      // The writer may have ended, or may wait for an upgrade. This saves the reader a callback.
      const stillBusy = policy.busyUnits().filter((unit) => !this.#request?.inos.includes(unit));
      for (const unit of downgrading.unchanged) if (!stillBusy.includes(unit)) busy.delete(unit);
      this.#bulk = { state: 'Shared', busy, unused };
    }
    return { id, inos: [...busy], unused };
  }

  /** The numbers of the next new inodes. A second callback must not except another range. */
  #unusedInos(): InoRange | undefined {
    const range = this.#c.delegations.grants.inos.find(({ next, end }) => next < end);
    return this.#bulk.state === 'Exclusive' || this.#bulk.unused?.end === range?.end ? range : undefined;
  }

  /**
   * Resolves with the next answer to an upgrade request, which may be an earlier request. Also
   * resolves when one of the units is recalled. Never rejects.
   */
  async upgrade({ units, files }: UpgradeNeeded): Promise<void> {
    const { timers, delegations, policy } = this.#c;
    const startMs = timers.nowMs();
    const isFirst = this.#request === undefined;
    const request = this.#request ?? this.#send(units, files);
    const isHeld = (ino: number): boolean => delegations.delegationOf(ino) !== undefined;
    do await this.#wakeUp.promise;
    while (this.#request === request && units.every(isHeld));
    if (isFirst) policy.waited(startMs);
  }

  #send(units: readonly number[], files: readonly number[]): Reclaim {
    assert(this.#request === undefined, 'at most one upgrade request is in flight');
    const inos = units.slice(0, BUSY_DIRECTORIES_MAX);
    const request = { inos, files: { inos: files.slice(0, BUSY_DIRECTORIES_MAX) } };
    this.#request = request;
    void this.#hooks.upgrade(request).then((isAccepted) => {
      if (isAccepted || this.#request !== request) return;
      this.#request = undefined;
      this.wake();
    });
    return request;
  }

  /** Makes waiting changes check again. If its delegation has ended, a change needs no upgrade. */
  wake(): void {
    this.#wakeUp.resolve();
    this.#wakeUp = deferred();
  }

  granted({ delegations, filesLentIn }: Granted): void {
    this.#c.sharedFiles.update(filesLentIn, (directory) => delegations.some(({ ino }) => ino === directory));
  }

  /** All units but `inos` are Exclusive now. The leader also sends this message unasked. */
  upgraded({ inos, turnMs, filesLentIn, files }: Reclaimed): void {
    const { sharedFiles } = this.#c;
    sharedFiles.update(filesLentIn, (unit) => this.stateOf(unit) !== 'Exclusive' && !inos.includes(unit));
    for (const file of files?.inos ?? []) sharedFiles.markExclusive(file);
    this.#bulk = { state: 'Exclusive' };
    this.#stillShared = inos;
    this.#request = undefined;
    this.#upgrades++;
    this.wake();
    if (turnMs !== undefined) void this.#reportPause(turnMs);
  }

  /** Readers wait for the end of the time slice, unless they learn of a pause. Never rejects. */
  async #reportPause(sliceMs: number): Promise<void> {
    const { timers, policy } = this.#c;
    const [upgrades, endMs] = [this.#upgrades, timers.nowMs() + sliceMs];
    const pauses = await pausesFor(policy.pauseMs('reader', sliceMs), {
      leftMs: () => (this.#upgrades === upgrades ? endMs - timers.nowMs() : 0),
      uses: () => this.#admittedChanges,
      isWaiting: () => this.#request !== undefined || this.#hooks.isWaiting(),
      sleep: (ms) => timers.sleep(ms),
    });
    if (pauses && this.#upgrades === upgrades) this.#hooks.paused();
  }
}
