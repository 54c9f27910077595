import { counter, type MetricFamily } from '../../ports/metrics.ts';
import type { CoherenceCounters } from '../../server/meta/leader/coherence/counters.ts';

const METRICS: Readonly<Record<keyof CoherenceCounters, readonly [name: string, help: string]>> = {
  directoryDelegations: ['ringfs_meta_directory_delegations_total', 'Directories delegated'],
  fileDelegations: ['ringfs_meta_file_delegations_total', 'Files delegated'],
  refusedGrants: ['ringfs_meta_refused_grants_total', 'Grants that the safety checks refused'],
  delegationRecalls: ['ringfs_meta_delegation_recalls_total', 'Delegations recalled'],
  revocations: ['ringfs_meta_revocations_total', 'Delegations not given back in time'],
  downgrades: ['ringfs_meta_downgrades_total', 'Directories and files downgraded for readers'],
  upgrades: ['ringfs_meta_upgrades_total', 'Directories and files upgraded for their holders'],
  sharedFiles: ['ringfs_meta_shared_files_total', 'Directories whose files stayed shared'],
  timeSlices: ['ringfs_meta_time_slices_total', 'Time slices given to busy writers'],
};

export const coherenceMetrics = (counters: Readonly<CoherenceCounters>): MetricFamily[] =>
  Object.entries(METRICS).map(([key, [name, help]]) =>
    counter(name, `${help} during this leadership`, counters[key as keyof CoherenceCounters]),
  );
