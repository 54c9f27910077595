import { forEachLimited } from '../../base/async.ts';
import { asFsError, unless } from '../../base/errno.ts';
import type { Takeover } from '../../ports/meta-service.ts';
import { inheritedOf } from '../state/durable.ts';
import type { IntentLog } from '../state/intent-log.ts';
import type { WriteIntent } from '../state/kinds.ts';
import { InheritedWrites } from '../state/writes.ts';
import { inheritDoubt } from './doubtful-commit.ts';
import { isOutage } from './flusher.ts';
import type { InodeState } from './inode-state.ts';
import type { Locks } from './locks/locks.ts';
import { type HandleParts, inheritHandle } from './ops/open.ts';
import { interruptible } from './wait.ts';

/** Pause before attributes are read again, after the servers have not answered. */
const RETRY_MS = 100;
/** Attributes that are read at the same time. */
const READS_MAX = 64;

type Parts = HandleParts & { readonly locks: Locks };

/**
 * The start of a successor. It restores the VFS from the intent log, without the cluster. So the
 * handlers of a lost session, lock or change find the same state as in the dead worker. Then it
 * reads what calls need from the cluster.
 */
export class Settling {
  /** Resolves when calls can run. Never rejects. */
  readonly done: Promise<void>;
  readonly #parts: Parts;
  readonly #meta: Takeover | undefined;
  readonly #unread = new Set<InodeState>();

  /** Throws TakeoverError. */
  constructor(parts: Parts, log: IntentLog) {
    const { core, locks } = parts;
    this.#parts = parts;
    this.#meta = core.meta.takeOver?.(core.blocks);
    core.isTakingOver = true;
    this.done = this.#settle();
    const stateOf = (ino: number, directory?: number): InodeState => this.#stateOf(ino, directory);
    // A stale handle does not share its state with a later open of the same inode.
    const handles = inheritedOf(log, 'HANDLE');
    for (const saved of handles) if (saved.isStale) inheritHandle(parts, saved);
    core.inodes.takeStale();
    for (const saved of inheritedOf(log, 'INODE')) this.#unread.add(core.inodes.inherit(saved.ino, 0, saved));
    for (const saved of handles) if (!saved.isStale) inheritHandle(parts, saved);
    locks.takeOver(stateOf, this.done);
    core.tenures.takeOver(stateOf);
    if (this.#meta !== undefined) this.#inheritWrites(log, this.#meta);
    core.tenures.closed();
  }

  /** Writes that no pending change has are unflushed data again. The lock owners come before. */
  #inheritWrites(log: IntentLog, { keptWrites, commits }: Takeover): void {
    const { core } = this.#parts;
    // A write without `hasPages` is one of 0.3.0, which a worker of 0.4.0 has not flushed yet.
    const stateFor = ({ ino, uid, tenures, hasPages = true }: WriteIntent): InodeState => {
      const state = this.#stateOf(ino);
      state.writer = uid;
      state.hasPages ||= hasPages;
      const inherited = tenures.map((tenure) => core.tenures.inherit(tenure, this.#stateOf(tenure.ino)));
      core.tenures.writing(state, inherited);
      return state;
    };
    const writes = new InheritedWrites(log, keptWrites);
    for (const commit of commits) inheritDoubt(core, commit, writes, stateFor);
    for (const [write, data] of writes.rest()) stateFor(write.value).restore(write, data);
    core.budget.take(core.inodes.memory.dirtyBytes);
  }

  /** The state of an inode with data or locks. Its attributes are read before the first call. */
  #stateOf(ino: number, directory = 0): InodeState {
    const state = this.#parts.core.inodes.inherit(ino, directory);
    this.#unread.add(state);
    return state;
  }

  /**
   * To be awaited before a call on the inode. Undefined: it can run now. The attributes of a file
   * that is merely open are read at its first use, because a mount may have very many.
   */
  wait(ino: number, signal: AbortSignal | undefined): Promise<unknown> | undefined {
    const { core } = this.#parts;
    if (core.isTakingOver) {
      const done = this.#meta?.within(this.done, signal) ?? interruptible(this.done, signal);
      return done.then(() => this.wait(ino, signal));
    }
    const state = core.inodes.get(ino);
    return state?.attr.version === 0 ? core.freshAttr(state, signal).catch(unless('ESTALE')) : undefined;
  }

  async #settle(): Promise<void> {
    const { core, writeBack } = this.#parts;
    await this.#meta?.settled;
    while (!(await this.#read())) await core.timers.sleep(RETRY_MS);
    core.isTakingOver = false;
    for (const state of core.inodes.dirty()) {
      writeBack.mapped.inherit(state);
      writeBack.wrote(state);
    }
  }

  /** Also ends each doubt about a commit. Returns false if the servers have not answered. */
  async #read(): Promise<boolean> {
    const { core } = this.#parts;
    await forEachLimited([...this.#unread], READS_MAX, async (state) => {
      try {
        if (!state.stale) await core.freshAttr(state);
      } catch (error) {
        // The next call on the file meets any other error again.
        if (isOutage(asFsError(error))) return;
      }
      this.#meta?.progress();
      this.#unread.delete(state);
      core.inodes.collect(state);
    });
    return this.#unread.size === 0;
  }
}
