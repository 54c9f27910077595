import { LEVEL, levelOf } from '../../../../core/namespace/level.ts';
import { readCluster } from '../../../../core/namespace/read.ts';
import type { Clock } from '../../../../ports/clock.ts';
import type { Logger } from '../../../../ports/logger.ts';
import type { Replica } from '../../replica.ts';

/** How often the level of a cluster is read while it is too low. */
const LEVEL_CHECK_MS = 1_000;

interface Components {
  readonly timers: Pick<Clock, 'nowMs'>;
  readonly logger: Logger;
  readonly replica: Pick<Replica, 'state'>;
}

/** Knows without a read whether the cluster level allows delegations of files, and shared files. */
export class FileLevel {
  isReached = false;
  readonly #c: Components;
  #dueMs = Number.NEGATIVE_INFINITY;

  constructor(components: Components) {
    this.#c = components;
  }

  /** Begins to read the level, unless it is reached. A level never falls. */
  refresh(): void {
    const { timers, logger, replica } = this.#c;
    if (this.isReached || timers.nowMs() < this.#dueMs) return;
    this.#dueMs = timers.nowMs() + LEVEL_CHECK_MS;
    readCluster(replica.state).then(
      (cluster) => {
        this.isReached ||= levelOf(cluster) >= LEVEL.epochs;
      },
      (error: unknown) => logger.debug({ err: error }, 'the cluster level could not be read'),
    );
  }
}
