import { isRecalled, type Transition } from '../../../../core/coherence/protocol.ts';

/** How often each mechanism has acted in one term. See docs/reference/metrics.md#coherence. */
export class CoherenceCounters {
  directoryDelegations = 0;
  fileDelegations = 0;
  refusedGrants = 0;
  delegationRecalls = 0;
  revocations = 0;
  downgrades = 0;
  upgrades = 0;
  sharedFiles = 0;
  timeSlices = 0;
}

export function countTransition(counters: CoherenceCounters, { from, to, isFile }: Transition): void {
  if (to === 'Granting') counters[isFile ? 'fileDelegations' : 'directoryDelegations']++;
  else if (to === 'Revoking') counters.revocations++;
  else if (to === 'Shared') counters.downgrades++;
  else if (to === 'FilesShared') counters.sharedFiles++;
  else if (from === 'Upgrading') counters.upgrades++;
  else if (isRecalled(to) && !isRecalled(from)) counters.delegationRecalls++;
}
