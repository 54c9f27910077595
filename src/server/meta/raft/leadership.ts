import type { ServerId } from '../../../base/ids.ts';
import type { HardState, RaftRole, Ready } from '../../../core/raft/types.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { StateStore } from './state-store.ts';
import type { StorageFaults } from './storage-faults.ts';

export type RoleListener = (role: 'leader' | 'follower', term: number) => void;

/** Role, term, leader and commit index as of the last Ready. The core may be ahead of them. */
export interface Standing {
  readonly role: RaftRole;
  readonly term: number;
  readonly leader: ServerId | undefined;
  /** No answer depends on a later entry. */
  readonly commit: number;
}

export interface LeadershipComponents {
  readonly logger: Logger;
  readonly state: Pick<StateStore, 'applied'>;
  readonly faults: StorageFaults;
  readonly listeners: readonly RoleListener[];
  /** Resolves when the state machine can serve. Rejects if leadership was lost meanwhile. */
  readonly prepare: () => Promise<void>;
  /** Rejects everything that waits for this leader. */
  readonly onEnd: () => void;
}

/**
 * Announces leadership to the layers above. It begins only after all entries of earlier terms are
 * applied. It ends as soon as the loss is known. Listeners always get `follower` between two calls
 * with `leader`.
 */
export class Leadership {
  readonly #c: LeadershipComponents;
  #standing: Standing;
  #announced: number | undefined;
  #preparing: number | undefined;

  constructor(components: LeadershipComponents, { term, commit }: HardState) {
    this.#c = components;
    this.#standing = { role: 'follower', term, leader: undefined, commit };
  }

  get standing(): Standing {
    return this.#standing;
  }

  /** The term in which this replica leads and serves. Undefined if it does not. */
  get term(): number | undefined {
    return this.#announced !== undefined && this.#leads(this.#announced) ? this.#announced : undefined;
  }

  /** Called first for each Ready, before anything of it is persisted or sent. */
  observe({ hardState, softState }: Ready): void {
    const before = this.#standing;
    const { term, commit } = hardState ?? before;
    const { role, leader } = softState ?? before;
    // A new term ends the leadership, even if this replica also leads in the new term.
    if (before.role === 'leader' && (role !== 'leader' || term !== before.term)) this.end();
    this.#standing = { role, term, leader, commit };
  }

  /** The core has stepped down. The Ready that says so may wait for the disk for a long time. */
  steppedDown(): void {
    this.end();
    this.#standing = { ...this.#standing, role: 'follower', leader: undefined };
  }

  /** Ends the leadership, if there is one. */
  end(): void {
    const { term } = this.#standing;
    const announced = this.#announced !== undefined;
    this.#preparing = undefined;
    this.#announced = undefined;
    if (announced) {
      this.#c.logger.info({ term }, 'stopped leading');
      for (const listener of this.#c.listeners) listener('follower', term);
    }
    this.#c.onEnd();
  }

  /** Begins to lead if the core leads and an entry of its term is applied. */
  consider(): void {
    const { term } = this.#standing;
    if (!this.#leads(term) || this.#c.state.applied.term !== term) return;
    if (this.#announced === term || this.#preparing === term) return;
    this.#begin(term).catch((error: unknown) => this.#c.faults.fail(error));
  }

  async #begin(term: number): Promise<void> {
    this.#preparing = term;
    try {
      await this.#c.prepare();
    } catch (error) {
      if (this.#preparing === term) this.#preparing = undefined;
      this.#c.logger.warn({ err: error, term }, 'could not begin to lead');
      return;
    }
    if (this.#preparing !== term || !this.#leads(term)) return;
    this.#preparing = undefined;
    this.#announced = term;
    this.#c.logger.info({ term }, 'leading');
    for (const listener of this.#c.listeners) listener('leader', term);
  }

  #leads(term: number): boolean {
    return this.#c.faults.usable && this.#standing.role === 'leader' && this.#standing.term === term;
  }
}
