import type { BlockService } from '../../ports/block-service.ts';
import type { Timers } from '../../ports/clock.ts';
import type { Logger } from '../../ports/logger.ts';
import type { MetaService } from '../../ports/meta-service.ts';

export interface VfsComponents {
  readonly meta: MetaService;
  readonly blocks: BlockService;
  readonly timers: Timers;
  readonly logger: Logger;
  /** The process of a calling thread, and its ancestors. */
  readonly lineageOf?: (thread: number) => readonly number[];
}
