import { count } from '../../../../base/counts.ts';
import { isUsable, TENURE, type Tenure, type TenureEvent } from '../../../../core/coherence/holder.ts';
import { step } from '../../../../core/coherence/table.ts';
import type { Delegation, EntryEdit } from '../../../../gen/ringfs/v1/namespace.ts';
import type { Place } from '../../replay/steps.ts';
import { ImplicitGroup } from './implicit-delegations.ts';

interface Grant {
  readonly delegation: Delegation;
  /** Sequence number of the last use of the inode, or of a directory below it. */
  usedAt: number;
  /** The group of the directories that are created under this delegation from now on. */
  group: ImplicitGroup;
  /** The name that this client has last given to the file. A reintegration may need it. */
  place: Place | undefined;
}

/** The delegations that the leader has granted to this client, each with its `Tenure`. */
export class ExplicitDelegations {
  /** Invariant: `directories` and `files` contain exactly the inodes whose state is usable. */
  readonly directories = new Map<number, Grant>();
  readonly files = new Map<number, Grant>();
  readonly #states = new Map<number, Tenure>();
  /** For each Returning inode, the number of batches in flight that return it. */
  readonly #returns = new Map<number, number>();
  #uses = 0;

  stateOf(ino: number): Tenure {
    return this.#states.get(ino) ?? 'Free';
  }

  /** The only place where a state changes. Each `return` must be followed by one `settle`. */
  step(ino: number, event: TenureEvent): void {
    const [state] = step(TENURE, this.stateOf(ino), event);
    if (event === 'return' || event === 'settle') count(this.#returns, ino, event === 'return' ? 1 : -1);
    if (state !== 'Free') this.#states.set(ino, state);
    else if (!this.#returns.has(ino)) this.#states.delete(ino);
    // A new grant has a new fencing token, so it ends the implicit delegations of the old grant.
    if (event === 'grant' || !isUsable(state)) this.directories.get(ino)?.group.end();
    if (isUsable(state)) return;
    this.directories.delete(ino);
    this.files.delete(ino);
  }

  granted(kind: 'directories' | 'files', delegations: readonly Delegation[]): void {
    for (const delegation of delegations) {
      const { ino } = delegation;
      this.step(ino, 'grant');
      if (!isUsable(this.stateOf(ino))) continue;
      this[kind].set(ino, { delegation, usedAt: ++this.#uses, group: new ImplicitGroup(), place: undefined });
    }
  }

  /** Returns the delegation of the inode, and marks it as just used. */
  use(ino: number): Delegation | undefined {
    const grant = this.directories.get(ino) ?? this.files.get(ino);
    if (grant !== undefined) grant.usedAt = ++this.#uses;
    return grant?.delegation;
  }

  /** Records new names of delegated files. Other clients can make the cache drop the directory. */
  named(entries: readonly EntryEdit[]): void {
    for (const { parent, name, after } of entries) {
      const file = after && this.files.get(after.ino);
      if (file !== undefined) file.place = { parent, name: new Uint8Array(name) };
    }
  }
}
