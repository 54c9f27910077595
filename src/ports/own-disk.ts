import type { DiskHealth, DiskUse } from '../gen/ringfs/v1/health.ts';
import type { DiskFailure } from './disk-probe.ts';

/** `silent`: no write has ended for a short while. The disk still counts as working. */
export type DiskCondition = 'working' | 'silent' | 'hung' | 'failed';

/** One disk of this server, as its watch sees it. No getter touches the disk. */
export interface OwnDisk {
  readonly condition: DiskCondition;
  /** Undefined unless the condition is `failed`. */
  readonly failure: DiskFailure | undefined;
  /**
   * Grows when the disk works again after a failure, or was mounted again. Open files may be dead.
   */
  readonly generation: number;
  /** For the status of this server. Undefined unless the disk has failed or hangs. */
  readonly problem: string | undefined;
  health(use: DiskUse): DiskHealth;
  /**
   * Calls `listener` when the condition, the failure or the generation changes. Returns its
   * removal.
   */
  onChange(listener: () => void): () => void;
  /** Probes the disk soon. Resolves with whether it works. It waits for a hung disk. */
  check(): Promise<boolean>;
  /**
   * Resolves once a probe that began after this call has succeeded. Throws the reason of `signal`.
   */
  untilWorking(signal: AbortSignal): Promise<void>;
  /**
   * Takes a change of a store on this disk. If it `hasWritten`, its end shows that the disk makes
   * progress.
   */
  track<T>(change: Promise<T>, hasWritten: (result: T) => boolean): Promise<T>;
}
