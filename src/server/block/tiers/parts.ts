import type { Random } from '../../../base/random.ts';
import type { TierWork } from '../../../gen/ringfs/v1/tiers.ts';
import type { Timers } from '../../../ports/clock.ts';
import type { Logger } from '../../../ports/logger.ts';
import type { JobPace } from '../../../ports/long-job.ts';
import type { ObjectStore } from '../../../ports/object-store.ts';
import type { LocalBlocks } from '../local-blocks.ts';
import type { ScrubOptions } from '../scrub.ts';
import type { CodedForms } from './coded-forms.ts';
import type { FormRows } from './form-rows.ts';
import type { Forms } from './forms.ts';
import type { LocalFragments } from './local-fragments.ts';
import type { RingCopies } from './ring-copies.ts';
import type { TierView } from './tier-view.ts';

export interface TierOptions {
  /** Time for which the fragments of an absent node are expected back. */
  readonly rebuildDelayMs?: number | undefined;
  readonly scrub: ScrubOptions;
  /** Default: COLD_BLOCK_BYTES_MIN. */
  readonly coldBytesMin?: number | undefined;
}

/** What the chores of tiers share. */
export interface TierParts {
  readonly nodeId: string;
  readonly options: TierOptions;
  /** Has the fragments of this node. */
  readonly files: ObjectStore;
  readonly fragments: LocalFragments;
  readonly random: Random;
  readonly view: TierView;
  readonly rows: FormRows;
  readonly forms: Forms;
  readonly coded: CodedForms;
  readonly copies: RingCopies;
  readonly local: LocalBlocks;
  readonly rateLimiter: JobPace;
  readonly scrubPace: JobPace;
  readonly counts: Pick<TierWork, 'converted' | 'convertedBytes' | 'rebuilt' | 'drained' | 'deleted'>;
  readonly timers: Timers;
  readonly logger: Logger;
  readonly signal: AbortSignal;
}
