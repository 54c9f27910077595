import type { Timers } from '../../../../ports/clock.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import type { DelegationTable } from './delegation-table.ts';
import type { GrantAdmission } from './grant-admission.ts';
import type { DirectoryRecalls } from './leases/directory-recalls.ts';
import type { LeaderView } from './policy/policy.ts';
import type { TimeSlices } from './time-slices.ts';

interface Components {
  readonly timers: Timers;
  readonly sessions: SessionTable;
  /** Some of these parts need the policy, so they are made after it. */
  readonly coherence: {
    readonly recalls: DirectoryRecalls;
    readonly admission: GrantAdmission;
    readonly delegations: DelegationTable;
    readonly slices: TimeSlices;
  };
}

export const policyView = ({ timers, sessions, coherence }: Components): LeaderView => ({
  timers,
  takesDelegations: (session) => coherence.admission.accepts(session),
  takesSlices: (session) => sessions.get(session)?.takesTurns === true,
  holderOf: (ino) => coherence.delegations.holderOf(ino),
  isFree: (ino) => coherence.delegations.isFree(ino),
  isAwaited: (unit) => coherence.slices.isAwaited(unit),
  sharedFiles: (directory, session, most) => coherence.recalls.sharedFiles(directory, session, most).length,
});
