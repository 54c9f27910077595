import { SetMap } from '../../../../base/set-map.ts';
import type { Transition } from '../../../../core/coherence/protocol.ts';
import { isCreated, renamesDirectory } from '../../../../core/namespace/change-set.ts';
import { RESERVED_INOS_MIN } from '../../../../core/namespace/limits.ts';
import { listGrants } from '../../../../core/namespace/read.ts';
import type { ApplyOutcome, Granted } from '../../../../core/namespace/types.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import { DELEGATION_CHECK_MS } from '../../limits.ts';
import type { Replica } from '../../replica/replica.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import { CoherenceCounters, countTransition } from './counters.ts';
import { type DelegationRecord, DelegationTable } from './delegation-table.ts';
import { Downgrades, type DowngradesComponents } from './downgrades.ts';
import { GrantAdmission, type GrantConditions } from './grant-admission.ts';
import { HolderAccess } from './holder-access.ts';
import { ImplicitDelegations } from './implicit-delegations.ts';
import { DirectoryRecalls } from './leases/directory-recalls.ts';
import type { GracePeriod } from './leases/grace-period.ts';
import type { LeaseTable } from './leases/leases.ts';
import { defaultPolicy } from './policy/default-policy.ts';
import type { CoherencePolicy, GrantOccasion, LeaderView, PolicyFactory } from './policy/policy.ts';
import { Reach } from './reach.ts';
import { ReservedInos } from './reserved-inos.ts';
import { Returns } from './returns.ts';
import { SharedFiles } from './shared-files.ts';
import { TimeSlices } from './time-slices.ts';

const PARTS = {
  DelegationTable,
  ImplicitDelegations,
  GrantAdmission,
  DirectoryRecalls,
  SharedFiles,
  HolderAccess,
  Downgrades,
  Reach,
};

/** Replacements for the classes that Coherence is made of. Tests plant their mistakes with them. */
export type CoherenceParts = Partial<typeof PARTS>;

export interface CoherenceComponents extends GrantConditions {
  readonly replica: Replica;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly sessions: SessionTable;
  readonly leases: LeaseTable;
  readonly gracePeriod: Pick<GracePeriod, 'wait'>;
}

export interface CoherenceOptions {
  readonly policy?: PolicyFactory | undefined;
  readonly parts?: CoherenceParts | undefined;
  readonly recalledFilesMax?: number | undefined;
  readonly idleRootMs?: number | undefined;
}

export const isBatch = ({ result }: ApplyOutcome): boolean => result.body?.$case === 'batch';

/**
 * The delegations of one term (docs/internals/coherence.md). This class builds the parts, and turns
 * log entries into their events. A part calls only the parts that were built before it. The
 * exception is the policy's read-only view.
 *
 * Invariant: no session has a lease on an inode that another session may change by write-behind.
 */
export class Coherence {
  readonly counters = new CoherenceCounters();
  readonly returns = new Returns();
  readonly policy: CoherencePolicy;
  readonly delegations: DelegationTable;
  readonly implicit: ImplicitDelegations;
  readonly admission: GrantAdmission;
  readonly recalls: DirectoryRecalls;
  readonly downgrades: Downgrades;
  readonly slices: TimeSlices;
  /** Makes the Reach for one request of a session. */
  readonly reach: (session: number) => Reach;
  readonly #c: CoherenceComponents;
  readonly #reserved = new ReservedInos();
  readonly #files: SharedFiles;
  #closed = false;

  constructor(components: CoherenceComponents, options: CoherenceOptions = {}) {
    const { replica, leases, timers, sessions } = components;
    const { counters, returns } = this;
    const parts = { ...PARTS, ...options.parts };
    const view: LeaderView = {
      timers,
      takesDelegations: (session) => this.admission.accepts(session),
      takesSlices: (session) => sessions.get(session)?.takesTurns === true,
      holderOf: (ino) => this.delegations.holderOf(ino),
      isFree: (ino) => this.delegations.isFree(ino),
      isAwaited: (unit) => this.slices.isAwaited(unit),
      sharedFiles: (directory, session, most) => this.recalls.sharedFiles(directory, session, most).length,
    };
    const policy = (options.policy ?? defaultPolicy)(view);
    const onTransition = (transition: Transition): void => countTransition(counters, transition);
    this.#c = components;
    this.policy = policy;
    this.delegations = new parts.DelegationTable({ ...components, policy, onTransition });
    const base = { ...components, policy, onTransition, counters, delegations: this.delegations };
    this.implicit = new parts.ImplicitDelegations(replica.state, this.#reserved);
    this.admission = new parts.GrantAdmission({ ...base, implicit: this.implicit });
    this.recalls = new parts.DirectoryRecalls({ ...base, holderOf: view.holderOf }, options.recalledFilesMax);
    this.#files = new parts.SharedFiles({ ...base, recalls: this.recalls });
    const newAccess: DowngradesComponents['newAccess'] = (stream) =>
      new parts.HolderAccess(
        { ...base, ...stream, files: this.#files, policy: policy.downgradesOf(stream.session) },
        options.idleRootMs,
      );
    this.downgrades = new parts.Downgrades({ ...base, returns, newAccess });
    const reached = { ...base, implicit: this.implicit, downgrades: this.downgrades };
    this.reach = (session) => new parts.Reach(reached, session);
    this.slices = new TimeSlices({
      ...base,
      admission: this.admission,
      takesSlices: view.takesSlices,
      directoryOf: (file) => leases.directoryOf(file),
    });
  }

  /** Inherits the grants of former leaders. It retries, because all requests wait for it. */
  start(): void {
    if (this.#closed) return;
    this.#inherit().catch((error: unknown) => {
      if (this.#closed) return;
      this.#c.logger.error({ err: error }, 'delegations could not be read');
      this.#c.timers.after(DELEGATION_CHECK_MS, () => this.start());
    });
  }

  /** Proposes the grants that the policy advises for this occasion, as far as they are safe. */
  considerGrant(session: number, occasion: GrantOccasion): void {
    void this.admission.admitGrant(session, this.policy.grants(session, occasion));
  }

  /**
   * Log entries were applied. The recalls of their leases must have been sent, so that a session
   * has the recalls of all earlier commits when it learns of a grant.
   */
  applied(outcomes: readonly ApplyOutcome[]): void {
    for (const outcome of outcomes) {
      const { session, givenBack, granted, changes } = outcome;
      if (givenBack !== undefined) this.#ended(givenBack);
      if (granted !== undefined) this.#granted(granted);
      const made = isBatch(outcome) ? changes?.inodes.findLast(isCreated) : undefined;
      if (made !== undefined) this.#usedIno(session, made.attr.ino);
      if (changes !== undefined && renamesDirectory(changes.edits)) this.implicit.movedDirectory(session);
    }
    for (const { session, changes } of outcomes.filter((outcome) => !isBatch(outcome))) {
      if (changes !== undefined) this.considerGrant(session, { kind: 'commit', changes });
    }
  }

  /** The session has ended. Its delegations have ended with the same log entry. */
  expired(session: number): void {
    this.downgrades.forget(session);
    this.#reserved.forget(session);
  }

  close(): void {
    this.#closed = true;
    this.downgrades.close();
    this.delegations.close();
  }

  async #inherit(): Promise<void> {
    const { delegations, implicit } = this;
    const mark = delegations.ends.count;
    await this.#c.untilReadable();
    const grants = await listGrants(this.#c.replica.state);
    if (!delegations.ends.remembers(mark)) throw new Error('too many delegations have ended during the read');
    for (const { session, delegated, inos } of grants) {
      for (const range of inos) this.#reserved.add(session, range);
      for (const ino of delegated) {
        // The delegation has ended, or was granted, while the rows were read.
        if (delegations.ends.since(mark, [ino]) || !delegations.isFree(ino)) continue;
        delegations.inherit(session, ino);
        // The row has neither the type of the inode nor the holder's next number at the grant.
        implicit.addRoot(session, ino, 0);
      }
    }
    delegations.loaded();
  }

  #granted(grant: Granted): void {
    const { session } = grant;
    const { delegations, implicit } = this;
    const records = [
      ...grant.delegations.map(({ ino }) => delegations.granted(session, ino, false)),
      ...grant.files.map(({ ino }) => delegations.granted(session, ino, true)),
    ];
    if (grant.inos !== undefined) this.#reserved.add(session, grant.inos);
    // Until all grants are inherited, the session may have lower numbers than the known ones.
    const firstReserved = delegations.isServing ? this.#reserved.first(session)?.next : undefined;
    const firstIno = this.#reserved.nextAfterUse(session) ?? firstReserved ?? 0;
    for (const { ino } of grant.delegations) implicit.addRoot(session, ino, firstIno);
    const inos = records.map(({ ino }) => ino);
    const recalled = this.#files.recallForGrant(session, inos, delegations.inos());
    // The leases of a former leader cannot be recalled. They end with the grace period.
    const grace = this.#c.gracePeriod.wait();
    if (recalled === undefined && grace === undefined) this.#announce(grant, records);
    else void Promise.all([recalled, grace]).then(() => this.#announce(grant, records));
  }

  /** The message is sent even if no delegation is left, because it also brings inode numbers. */
  #announce({ session, delegations, files, inos }: Granted, records: readonly DelegationRecord[]): void {
    if (this.#closed) return;
    const held = new Set<number>();
    for (const record of records) if (this.delegations.leasesRecalled(record)) held.add(record.ino);
    this.#c.sessions.get(session)?.link?.granted({
      delegations: delegations.filter(({ ino }) => held.has(ino)),
      files: files.filter(({ ino }) => held.has(ino)),
      inos,
      lastInos: this.#reserved.last(session),
      sharedMs: Math.max(0, ...records.map(({ ino }) => this.policy.contendedMs(ino))) || undefined,
      filesLentIn: this.#files.directoriesOf(session),
    });
    this.downgrades.of(session)?.granted([...held]);
  }

  #ended(inos: readonly number[]): void {
    for (const ino of inos) {
      const holder = this.delegations.ended(ino);
      if (holder === undefined) continue;
      this.implicit.removeRoot(ino);
      this.downgrades.of(holder)?.ended(ino);
      this.#files.ended(holder, ino);
    }
    this.#recallReturnedFiles(inos);
  }

  /**
   * A file whose own delegation has ended belongs to that of its directory. Its former holder must
   * lose its lease, because the holder of the directory changes the file without a recall.
   */
  #recallReturnedFiles(inos: readonly number[]): void {
    const { leases } = this.#c;
    const byHolder = new SetMap<number | undefined, number>();
    for (const file of inos) {
      const directory = leases.directoryOf(file);
      if (directory === undefined) continue;
      const holder = this.delegations.holderOf(directory);
      // Until all grants are inherited, the directory may have a holder that is not known.
      if (holder !== undefined || !this.delegations.isServing) byHolder.add(holder, file);
    }
    for (const [holder, [...files]] of byHolder) leases.recallUnchanged(files, holder);
  }

  /** A batch of the session has made the inode. */
  #usedIno(session: number, ino: number): void {
    this.#reserved.used(session, ino);
    const last = this.#reserved.last(session);
    if (last !== undefined && last.end - ino <= RESERVED_INOS_MIN) this.admission.reserveInos(session);
  }
}
