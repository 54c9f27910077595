/** The options of a run. Rates are per simulated second, for all servers together. */
export const DEFAULTS = {
  /** Simulated seconds with faults. */
  seconds: 30,
  servers: 3,
  /** 0: a start reads no rows but the sentinels, as with a large state. */
  readsAtStart: 1,
  /** 1: stores are spoiled even if no majority stays sound. Then the cluster may stop for good. */
  reckless: 0,

  delayMs: 8,
  loss: 0.02,
  duplication: 0.01,
  straggling: 0.005,
  snapshotLoss: 0.03,
  /** A server is cut off from one or all others, for up to 6 s. */
  cuts: 0.3,
  /** Half of them are power failures. */
  crashes: 0.15,
  transfers: 0.15,
  /** The log or the rows of a server are damaged, while it is stopped or while it runs. */
  damages: 0.3,
  /** Share of the granted votes after which the voter's log is damaged. */
  damagedVoters: 0.2,
  /** A server gets an empty disk, and rejoins. */
  wipes: 0.15,
  /** A server gets a former disk back. */
  oldDisks: 0.4,
  /** A disk is read-only, or hangs, for up to 8 s. */
  diskFaults: 0.07,
};

export type RepairOptions = Readonly<typeof DEFAULTS>;

export const FAULTS = [
  ...['loss', 'duplication', 'straggling', 'snapshotLoss', 'cuts', 'crashes', 'transfers'],
  ...['damages', 'damagedVoters', 'wipes', 'oldDisks', 'diskFaults'],
] as readonly (keyof RepairOptions)[];

export const PROFILES: Readonly<Record<string, Partial<RepairOptions>>> = {
  repair: {},
  'repair-five': { servers: 5, damages: 0.6, wipes: 0.3, oldDisks: 0.8, cuts: 0.5 },
  'repair-large': { readsAtStart: 0, damages: 0.6, wipes: 0, oldDisks: 0 },
  'repair-reckless': { reckless: 1, seconds: 15 },
};

export function noCounts() {
  return {
    ...{ commits: 0, crashes: 0, damages: 0, wipes: 0, oldDisks: 0, diskFaults: 0 },
    ...{ salvages: 0, renewals: 0, shutOut: 0, simulatedMs: 0 },
    ...{ messagesSent: 0, messagesLost: 0, messagesDuplicated: 0 },
  };
}
