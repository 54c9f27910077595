/** The kinds of steps of the operator, each with its weight in the draw of the next step. */
export const STEP_WEIGHTS = {
  /** One metadata server of three gets an empty disk or an old image. */
  memberDisks: 1,
  /** All metadata servers get empty disks, or old images. */
  emptyDisks: 1,
  oldImages: 1,
  /** A block node gets an empty disk or an old image. */
  nodeDisks: 0.7,
  restores: 1.5,
  recoveries: 1.5,
  pauses: 1,
  fullDisks: 1,
};

export const DEFAULTS = {
  /** A run has one step, and each further one with the probability `goesOn`. */
  steps: 2,
  goesOn: 0.4,
  mounts: 2,
  ...STEP_WEIGHTS,
  /** Share of the runs with one metadata server. The others have three. */
  alone: 0.35,
  /**
   * Share of the runs that begin with the last release, and upgrade before the first step.
   */
  upgrades: 0.2,
  /** Probability that a server crashes while the operator lets the mounts work. */
  crashes: 0.15,
  /** Probability that a mount sleeps through a step. */
  sleepers: 0.3,
  /** 1: the lost majority may come back before all mounts have followed. Some runs fail then. */
  blindSpots: 0,
  /** 1: the cluster keeps history, and each audit reads the moments of the earlier ones. */
  history: 0,
  /** The network, as in test/sim/cluster. */
  loss: 0.005,
  duplication: 0.005,
  delayMs: 3,
  straggling: 0.002,
  snapshotLoss: 0.02,
};

export type OperatorOptions = Readonly<typeof DEFAULTS>;
export type StepKind = keyof typeof STEP_WEIGHTS;

export const noCounts = () => ({
  memberDisks: 0,
  emptyDisks: 0,
  oldImages: 0,
  nodeDisks: 0,
  restores: 0,
  recoveries: 0,
  pauses: 0,
  fullDisks: 0,
  upgrades: 0,
  rollBacks: 0,
  forcedUpgrades: 0,
  refusedStarts: 0,
  repeatedRestores: 0,
  undoneRestores: 0,
  returnedMajorities: 0,
  brakes: 0,
  crashes: 0,
  pastReads: 0,
  records: 0,
  givenUp: 0,
  replayed: 0,
  conflictCopies: 0,
  staleHandles: 0,
  noSpace: 0,
  deletedCopies: 0,
  messagesSent: 0,
  messagesLost: 0,
  messagesDuplicated: 0,
  simulatedMs: 0,
});
