import { DELEGATIONS_PER_SESSION_MAX } from '../../../../base/limits.ts';
import { isDirectory } from '../../../../base/posix.ts';
import { coveringDirectory } from '../../../../core/namespace/delegations.ts';
import { findAttrs } from '../../../../core/namespace/read.ts';
import type { Attr } from '../../../../gen/ringfs/v1/namespace.ts';
import type { Logger } from '../../../../ports/logger.ts';
import type { DirectoryParents } from '../../replica/directory-parents.ts';
import { proposeCommand } from '../../replica/propose.ts';
import { isTransient, type Replica } from '../../replica/replica.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import type { DelegationRecord, DelegationTable } from './delegation-table.ts';
import type { ImplicitDelegations } from './implicit-delegations.ts';

/** What the rest of the leader knows about the safety of a grant. */
export interface GrantConditions {
  readonly parents: Pick<DirectoryParents, 'isInside'>;
  /** Whether the cluster takes writes, and its disks have room for all that mounts write behind. */
  readonly hasRoom: () => boolean;
  /** Resolves when reads of the rows see all entries that the leader has noticed. */
  readonly untilReadable: () => Promise<void>;
}

interface Components extends GrantConditions {
  readonly replica: Replica;
  readonly logger: Logger;
  readonly sessions: Pick<SessionTable, 'get'>;
  readonly delegations: DelegationTable;
  readonly implicit: ImplicitDelegations;
  readonly counters: { refusedGrants: number };
}

/**
 * The only proposer of the command `delegate`. It makes each safety check that needs more than
 * rows. The state machine checks the rest: that the inode has a name, a fitting type and no holder.
 */
export class GrantAdmission {
  readonly #c: Components;

  constructor(components: Components) {
    this.#c = components;
  }

  /**
   * Proposes to delegate those of `inos` that the session may have. Any session and any numbers are
   * safe. Resolves when the command is proposed, so a later command follows it in the log.
   * `DelegationTable.announced` waits for the outcome. Never rejects.
   */
  async admitGrant(session: number, inos: readonly number[]): Promise<void> {
    const { delegations, counters } = this.#c;
    if (inos.length === 0 || !this.accepts(session)) return;
    const free = [...new Set(inos)].filter((ino) => delegations.isFree(ino));
    const wanted = free.slice(0, DELEGATIONS_PER_SESSION_MAX);
    if (wanted.length === 0) return;
    const records = wanted.map((ino) => delegations.propose(session, ino));
    const allowed = this.#mayHaveAny(session) ? new Set(wanted) : await this.#allowedAmong(session, wanted);
    if (!this.accepts(session)) allowed.clear();
    const admitted = records.filter(({ ino }) => allowed.has(ino));
    for (const record of records) if (!allowed.has(record.ino)) delegations.withdraw(record);
    counters.refusedGrants += records.length - admitted.length;
    if (admitted.length > 0) void this.#propose(session, admitted);
  }

  /** Has the state machine reserve further inode numbers for the session. */
  reserveInos(session: number): void {
    void this.#propose(session, []);
  }

  /** Whether the session may get a further delegation now. */
  accepts(id: number): boolean {
    const { sessions, delegations, hasRoom } = this.#c;
    const session = sessions.get(id);
    if (!delegations.isServing || session?.worksAhead !== true || session.isReadOnly === true) return false;
    return delegations.countOf(id) < DELEGATIONS_PER_SESSION_MAX && hasRoom();
  }

  /**
   * Whether the session may get the delegation of a file now. A commit that delegates its own new
   * files needs only this check: it is inside the subtree, and has recalled all rivals.
   */
  acceptsFiles(session: number): boolean {
    return this.#c.sessions.get(session)?.takesFiles === true && this.accepts(session);
  }

  /** The checks that depend on the inode. `#mayHaveAny` must have a term for each of them. */
  protected async mayHave(session: number, attr: Attr): Promise<boolean> {
    const { sessions, parents, delegations, implicit } = this.#c;
    if (!isDirectory(attr) && !this.acceptsFiles(session)) return false;
    // A holder can stall all other clients, so it gets nothing outside its subtree.
    const root = sessions.get(session)?.root;
    if (root !== undefined && !(await parents.isInside(attr, root))) return false;
    // The inode would have two holders, and the state machine sees only explicit delegations.
    const directory = coveringDirectory(attr);
    const roots = await implicit.rootsOver(session, directory);
    return delegations.heldByOthers(session, [directory, ...roots]).length === 0;
  }

  /** Whether `mayHave` holds for every inode. So a mount that works alone waits for no read. */
  #mayHaveAny(session: number): boolean {
    const { sessions, implicit } = this.#c;
    const isRestricted = sessions.get(session)?.root !== undefined;
    return this.acceptsFiles(session) && !isRestricted && !implicit.hasForeignRoots(session);
  }

  /** An inode without a row is left out. Another session may have made it, and not sent it yet. */
  async #allowedAmong(session: number, inos: readonly number[]): Promise<Set<number>> {
    const allowed = new Set<number>();
    try {
      await this.#c.untilReadable();
      for (const attr of await findAttrs(this.#c.replica.state, inos)) {
        if (await this.mayHave(session, attr)) allowed.add(attr.ino);
      }
    } catch (error) {
      this.#logFailure(error, inos);
    }
    return allowed;
  }

  async #propose(session: number, records: readonly DelegationRecord[]): Promise<void> {
    const inos = records.map(({ ino }) => ino);
    try {
      await proposeCommand(this.#c.replica, { $case: 'delegate', value: { session, inos } });
    } catch (error) {
      this.#logFailure(error, inos);
    }
    for (const record of records) this.#c.delegations.withdraw(record);
  }

  #logFailure(error: unknown, directories: readonly number[]): void {
    if (isTransient(error) || !this.#c.delegations.isServing) return;
    this.#c.logger.error({ err: error, directories }, 'delegations were not granted');
  }
}
