/** Moments at which a test can crash or delay the process. */
export const FAILPOINTS = [
  'bootstrap-decided',
  'bootstrap-recorded',
  'before-persist',
  'after-persist',
  'before-send',
  'before-apply',
  'after-apply',
  'snapshot-save',
  'snapshot-install',
  'snapshot-switched',
  'compaction',
  'compacted',
  'membership-change',
] as const;

export type FailpointName = (typeof FAILPOINTS)[number];

/** Called at each of these moments. */
export type Failpoint = (name: FailpointName) => void;

export const noFailpoint: Failpoint = () => undefined;
