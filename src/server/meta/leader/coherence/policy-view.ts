import { EMPTY_BYTES } from '../../../../base/bytes.ts';
import { S_IFDIR } from '../../../../base/posix.ts';
import { readdir } from '../../../../core/namespace/read.ts';
import type { Timers } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import type { Replica } from '../../replica/replica.ts';
import type { SessionTable } from '../sessions/sessions.ts';
import type { CoherenceCounters } from './counters.ts';
import type { DelegationTable } from './delegation-table.ts';
import type { GrantAdmission } from './grant-admission.ts';
import type { DirectoryRecalls } from './leases/directory-recalls.ts';
import type { LeaderView } from './policy/policy.ts';
import type { TimeSlices } from './time-slices.ts';

interface Components {
  readonly timers: Timers;
  readonly logger: Logger;
  readonly replica: Replica;
  readonly sessions: SessionTable;
  /** Some of these parts need the policy, so they are made after it. */
  readonly coherence: {
    readonly counters: CoherenceCounters;
    readonly recalls: DirectoryRecalls;
    readonly admission: GrantAdmission;
    readonly delegations: DelegationTable;
    readonly slices: TimeSlices;
  };
}

export const policyView = ({ timers, logger, replica, sessions, coherence }: Components): LeaderView => ({
  timers,
  counters: coherence.counters,
  takesDelegations: (session) => coherence.admission.accepts(session),
  takesSlices: (session) => sessions.get(session)?.takesTurns === true,
  rootOf: (session) => sessions.get(session)?.root,
  holderOf: (ino) => coherence.delegations.holderOf(ino),
  isFree: (ino) => coherence.delegations.isFree(ino),
  isAwaited: (unit) => coherence.slices.isAwaited(unit),
  sharedFiles: (directory, session, most) => coherence.recalls.sharedFiles(directory, session, most).length,
  subdirectories: async (directory, entriesMax) => {
    try {
      const { entries, end } = await readdir(replica.state, directory, EMPTY_BYTES, entriesMax, false);
      return end ? entries.filter(({ type }) => type === S_IFDIR).map(({ ino }) => ino) : [];
    } catch (error) {
      logger.debug({ err: error, ino: directory }, 'a directory could not be listed for the policy');
      return [];
    }
  },
});
