import type { Ino } from '../../../base/ids.ts';
import type { Attr } from '../../../gen/ringfs/v1/namespace.ts';
import type { LockGuard } from '../../../ports/meta-service.ts';
import { type Durable, durableCell } from '../../state/durable.ts';
import type { RecordedTenure } from '../../state/kinds.ts';
import type { VfsComponents } from '../components.ts';
import type { HandleTable } from '../handle-table.ts';
import type { InodeState } from '../inode-state.ts';
import type { InodeTable } from '../inode-table.ts';
import { TENURES_PER_DIRECTORY_MAX } from '../limits.ts';
import type { LockOwner } from './lock-owner.ts';
import { isLost, LockLost, NO_TENURES, recordOf, type Tenure } from './tenure.ts';

type Components = VfsComponents & { readonly handles: HandleTable; readonly inodes: InodeTable };

/**
 * A lock often protects other files in its directory, such as the journal of a database. So each
 * change remembers the exclusive locks that its process had there. It is not stored if one of them
 * was lost. See docs/internals/coherence.md#lost-locks.
 */
export class Tenures {
  readonly #c: Components;
  /** The newest last. A lost one stays until its descriptors are closed. */
  readonly #byDirectory = new Map<number, readonly Tenure[]>();
  /** Files that may have unflushed data with tenures. */
  readonly #written = new Set<InodeState>();
  /** The size of `#written` after the last call of `#dirty`. */
  #dirtyFiles = 0;
  /** The lost ones of `#all`. */
  #lost = NO_TENURES;
  readonly #saved: Durable<'LOST_TENURES'>;

  constructor(components: Components) {
    this.#c = components;
    this.#saved = durableCell(components.intents, 'LOST_TENURES');
  }

  /** Restores an earlier worker's lost tenures. `closed` must follow once writes have theirs. */
  takeOver(stateOf: (ino: number, directory: number) => InodeState): void {
    for (const { ino, directory, pid, handles } of this.#saved.tenures) {
      const file = stateOf(ino, directory);
      const tenure = { file, directory, pid, owner: { handles }, isLost: true };
      this.#byDirectory.set(directory, [tenure, ...(this.#byDirectory.get(directory) ?? [])]);
    }
  }

  /** The tenure of an inherited write. Its lock may have been released since. */
  inherit({ ino, directory, pid }: RecordedTenure, file: InodeState): Tenure {
    const known = this.#byDirectory.get(directory)?.find((each) => each.file.ino === ino && each.pid === pid);
    return known ?? { file, directory, pid, owner: { handles: [] }, isLost: false };
  }

  #noteLost(): void {
    this.#lost = this.#all().filter(isLost);
    if (this.#lost.length === 0 && this.#saved.tenures.length === 0) return;
    this.#saved.tenures = this.#lost.map(recordOf);
  }

  get isEmpty(): boolean {
    return this.#byDirectory.size === 0;
  }

  /** The owner has got its first exclusive lock, or has no such lock any more. */
  changed(owner: LockOwner): void {
    const { state, saved, tenure } = owner;
    const pid = this.#holderOf(owner);
    if (tenure !== undefined && !isLost(tenure)) this.#keep(tenure.directory, (each) => each !== tenure);
    owner.tenure = undefined;
    const { ino, directory } = state;
    if (pid === 0 || directory === 0) return;
    const isEarlier = (each: Tenure): boolean => isLost(each) && each.file.ino === ino && each.pid === pid;
    const others = this.#keep(directory, (each) => !isEarlier(each));
    owner.tenure = { file: state, directory, pid, owner: saved, isLost: false };
    this.#byDirectory.set(directory, [...others, owner.tenure].slice(-TENURES_PER_DIRECTORY_MAX));
    if (this.#lost.length > 0) this.#noteLost();
  }

  /**
   * The process that relies on the owner's exclusive lock, or 0. A flock belongs to the process
   * that has opened the descriptor. After `exec 9>lock; flock 9`, the caller of flock(2) is gone.
   */
  #holderOf({ held, flock, saved }: LockOwner): number {
    const pid = held.find(({ exclusive }) => exclusive)?.pid ?? 0;
    const [handle] = saved.handles;
    if (pid === 0 || !flock || handle === undefined) return pid;
    const opener = this.#c.handles.openFile(handle)?.saved.opener ?? pid;
    return opener === pid ? pid : (this.#c.lineageOf?.(opener)[0] ?? pid);
  }

  /** A descriptor with lost locks was closed. */
  closed(): void {
    const isInUse = (tenure: Tenure): boolean =>
      !isLost(tenure) || tenure.owner.handles.some((handle) => this.#c.handles.openFile(handle));
    for (const directory of this.#byDirectory.keys()) this.#keep(directory, isInUse);
    this.#noteLost();
  }

  /** This mount has changed an inode. A holder may remove the file of its lock. */
  committed(attr: Attr): void {
    const { ino } = attr;
    if (attr.nlink > 0 || this.#written.size === 0 || this.#c.inodes.get(ino) !== undefined) return;
    // The file of a released lock may be closed, and then adopts no attributes.
    for (const tenure of this.#dirty().flatMap(({ tenures }) => tenures)) {
      if (tenure.file.ino === ino) tenure.file.adopt(attr);
    }
  }

  #keep(directory: number, isKept: (tenure: Tenure) => boolean): readonly Tenure[] {
    const kept = this.#byDirectory.get(directory)?.filter(isKept) ?? NO_TENURES;
    if (kept.length === 0) this.#byDirectory.delete(directory);
    else this.#byDirectory.set(directory, kept);
    return kept;
  }

  /** Those of the thread's process and of its ancestors. */
  of(thread: number, directory: number): readonly Tenure[] {
    const all = this.#byDirectory.get(directory);
    if (all === undefined) return NO_TENURES;
    if (all.every(({ pid }) => pid === thread)) return all;
    const lineage = this.#c.lineageOf?.(thread) ?? [];
    return all.filter(({ pid }) => pid === thread || lineage.includes(pid));
  }

  /** To be called right before the content of a file is changed under `tenures`. */
  writing(state: InodeState, tenures: readonly Tenure[]): void {
    if (state.dirty && (tenures.length === 0 || state.tenures.some(isLost))) return;
    state.tenures = tenures;
    if (tenures.length === 0 || this.#written.has(state)) return;
    if (this.#written.size > 2 * this.#dirtyFiles) this.#dirty();
    this.#written.add(state);
  }

  /** Forgets the files that are clean by now, and returns the others. */
  #dirty(): InodeState[] {
    for (const state of this.#written) if (!state.dirty) this.#written.delete(state);
    this.#dirtyFiles = this.#written.size;
    return [...this.#written];
  }

  /** With those of released locks, if data that was written under them is unflushed. */
  #all(): Tenure[] {
    return [
      ...new Set([...this.#byDirectory.values(), ...this.#dirty().map(({ tenures }) => tenures)].flat()),
    ];
  }

  /** The files with unflushed data that was written under such a tenure. */
  writtenUnder(isMeant: (tenure: Tenure) => boolean): InodeState[] {
    return this.#dirty().filter(({ tenures }) => tenures.some(isMeant));
  }

  /** The locks in `ino`, or all locks, are lost. So are released ones with unflushed data. */
  lose(ino?: Ino): void {
    for (const tenure of this.#all()) {
      if (tenure.isLost || (ino !== undefined && tenure.file.ino !== ino)) continue;
      tenure.isLost = true;
      const { file, directory, pid } = tenure;
      this.#c.logger.error(
        { ino: file.ino, directory, holder: pid },
        'a process has lost a lock, and cannot change that directory until it closes the file',
      );
    }
    this.closed();
  }

  /** For a commit that relies on `tenures`. */
  guard(tenures: readonly Tenure[]): LockGuard {
    return {
      // The locked file may have been closed, and opened again.
      lockedFiles: tenures.map(({ file }) => (this.#c.inodes.get(file.ino) ?? file).attr),
      refusal: () => (tenures.some(isLost) ? new LockLost() : undefined),
    };
  }
}
