import type { SlowRule } from './slow.ts';

/** The bounds of the model. docs/internals/health.md has the reasons for their sizes. */
export interface HealthPolicy {
  /** A server is slow only if its delay is this many times the typical one. */
  readonly ratio: number;
  /** A delay counts only if it is this many times the lag of the server's event loop. */
  readonly lagRatio: number;
  /** Each commit waits for the leader's disk, so that one counts as hung early. */
  readonly leaderHungMs: number;
  /** The same for the metadata disk of a follower. */
  readonly followerHungMs: number;
  readonly slowDiskMs: number;
  /** For 256 KiB. */
  readonly slowTransferMs: number;
  readonly slowProcessMs: number;
  /** A server is blamed on the word of others only if at least this many agree. */
  readonly witnessesMin: number;
  /** A fault ends after so long without a sign. Each relapse doubles the time. */
  readonly holdMs: number;
  readonly holdMsMax: number;
  /** A fault that returns within this time after its end is a relapse. */
  readonly relapseMs: number;
}

export const HEALTH_POLICY: HealthPolicy = {
  ratio: 8,
  lagRatio: 10,
  leaderHungMs: 2_000,
  followerHungMs: 5_000,
  slowDiskMs: 100,
  slowTransferMs: 100,
  slowProcessMs: 400,
  witnessesMin: 2,
  holdMs: 10_000,
  holdMsMax: 320_000,
  relapseMs: 600_000,
};

export const ruleOf = ({ ratio }: HealthPolicy, floorMs: number): SlowRule => ({ floorMs, ratio });
